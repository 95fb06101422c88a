/* SPDX-License-Identifier: Apache-2.0 */
/*
 * starter_demand: an agent that the programs of a pool share runs no starter until one of them uses a name. A task that
 * only locks thus has two processes less, and nobody can start a program in it from outside.
 *
 * A program asks for the starter by connecting to the socket JOB_SHARING_STARTER. `paxshmd --job` closes that socket
 * and its connections when the starter has its name, or will not get it soon.
 *
 * Used by: name.c, and through paxshm_await_starter() by paxctl.
 */
#ifndef PAXSHM_LIB_NAMES_STARTER_DEMAND_H
#define PAXSHM_LIB_NAMES_STARTER_DEMAND_H

#include "lib/session/session.h"

/* Asks for the starter, once in each session, and does not wait for it. */
void starter_demand(struct paxshm_session *s);

#endif
