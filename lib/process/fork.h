/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fork: children that run the caller's code, for good or until they execute a program. For the tools; the library
 * must not fork, because the program's other threads may hold any lock (spawn.h).
 */
#ifndef PAXSHM_LIB_PROCESS_FORK_H
#define PAXSHM_LIB_PROCESS_FORK_H

#include "lib/process/spawn.h"

/* These exit statuses are the same as a shell's. */
enum {
	EXIT_NOT_RUN = 126, /* the command exists and cannot be executed */
	EXIT_NOT_FOUND = 127,
};

#define FORK_SURVIVES 0 /* in place of a signal: the child may outlive its parent */

/* Returns the child's pid, 0 in the child, or -errno. The child gets `death_signal` when the calling thread ends, also
 * after exec, unless that gives it another user's rights. */
pid_t fork_child(int death_signal);

/* The same, with a socket of `type` between the two. Each process gets its own end, close-on-exec, in *ret_fd. */
pid_t fork_with_socket(int death_signal, int type, int *ret_fd);

/* ---- in the child ---- */

/* Asks for `death_signal` from now on, as fork_child() does. Returns false if `parent` has ended already. */
bool fork_end_with(pid_t parent, int death_signal);

/* Makes fds[i] descriptor i, in any order of numbers, and closes all others. Each may be FD_NULL. Those above 2 are
 * close-on-exec. Overwrites `fds`. After a failure it prints the cause, sets errno, and returns false. */
#define FORK_FDS_FAILURE "a helper process cannot open /dev/null or copy its descriptors: %s"
bool fork_keep_fds(int *fds, int n);

/* The same for the three standard descriptors. All others stay open. */
bool fork_set_stdio(int in, int out, int err);

void fork_unblock_signals(void);

/* Executes `file`, which is looked up in PATH unless it has a slash. Returns -errno. */
int exec_program(const char *file, const char *const argv[]);

/* Executes a user's command. If that fails, ends the process with exec_refuse(). */
[[noreturn]] void exec_command(const char *tool, char *const argv[]);

/* Prints "TOOL: FILE: reason" for the -errno `rc`. Returns EXIT_NOT_FOUND or EXIT_NOT_RUN. For a file that exists,
 * ENOENT means that its interpreter is missing. */
int exec_refuse(const char *tool, const char *file, int rc);

#endif
