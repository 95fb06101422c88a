/* SPDX-License-Identifier: Apache-2.0 */
/* find_program: where a program is: one of paxshm's own, or a user's command. Safe in threaded programs. */
#ifndef PAXSHM_LIB_PROCESS_FIND_PROGRAM_H
#define PAXSHM_LIB_PROCESS_FIND_PROGRAM_H

#include <linux/limits.h>

/*
 * Returns what to execute for `name`, which is a program of paxshm. The first of these counts:
 *
 *   1. the variable PAXSHM_<NAME>, for paxshmd and paxctl;
 *   2. `given`, unless it is NULL or empty;
 *   3. the program that was built or installed with this code, because one in PATH may be older;
 *   4. `name` itself, which spawn() and exec_program() look up in PATH.
 *
 * A set-user-ID program trusts neither the variable nor PATH, and gets /usr/bin/NAME as the last choice. The result may
 * point into `room`.
 */
const char *find_own_program(const char *name, const char *given, char room[PATH_MAX]);

/* Looks for `file` as execvp(3) does. Returns 0 if this process may execute it, and then stores its path in `ret`,
 * which may be NULL. Else returns the -errno with which execvp() would fail. */
int find_command(const char *file, char *ret);

#endif
