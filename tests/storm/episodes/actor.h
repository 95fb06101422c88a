/* SPDX-License-Identifier: Apache-2.0 */
/* actor: a thread that plays one part of each episode, from its wait for the key to its end. */
#ifndef PAXSHM_TESTS_STORM_EPISODES_ACTOR_H
#define PAXSHM_TESTS_STORM_EPISODES_ACTOR_H

/* Starts process number `process` of the stage, which posts `done` when its sessions are open. */
void actors_spawn(unsigned process);

#endif
