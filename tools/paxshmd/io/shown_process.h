/* SPDX-License-Identifier: Apache-2.0 */
/*
 * shown_process: which process other programs see as the holder of a session's locks: the one that the session adopted
 * last and that still runs, else the one that opened it. `paxctl lock` adopts its command, to show it.
 *
 * A process is adopted before it executes its program, and no event tells when it does. So its name is read again: soon
 * at first, then less and less often.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_SHOWN_PROCESS_H
#define PAXSHM_TOOLS_PAXSHMD_IO_SHOWN_PROCESS_H

#include <stdint.h>

struct reactor;

/* Chooses the process to show, after the processes of a session have changed. */
void shown_process_update(struct reactor *r, uint32_t slot);

/* The same for a session of an earlier agent, at the next tick, if the tables may show the wrong one. */
void shown_process_restore(struct reactor *r, uint32_t slot);

/* Reads the process names that are due. It is called once a turn, and returns when the next read is due. */
uint64_t shown_process_tick(struct reactor *r);

#endif
