/* SPDX-License-Identifier: Apache-2.0 */
/*
 * program_guards: tells whether the process of a session belongs to the program of a `paxctl lock` or `paxctl run`,
 * that is, whether the guard of that program is among its ancestors (shm/session/session_role.h). The agent asks when a
 * message for a lock or a name finds no receiver in the command itself. It asks about all ancestors when a reader
 * would queue behind a writer.
 *
 * A guard is a subreaper, so it stays an ancestor as long as it lives. Therefore /proc is read once for each session.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_PROGRAM_GUARDS_H
#define PAXSHM_TOOLS_PAXSHMD_IO_PROGRAM_GUARDS_H

#include <stdint.h>

/* Implements agent_config.runs_under: returns whether the session `slot` runs under the guard that has the session
 * `holder`. */
bool program_guards_runs_under(void *reactor, uint32_t slot, uint64_t opened, uint32_t holder);
/* Implements agent_config.descends_from. A wrong answer, as after the reuse of a pid, only changes who is next. */
bool program_guards_descends_from(void *reactor, uint32_t slot, uint64_t opened, uint32_t holder);

#endif
