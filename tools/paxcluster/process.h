/* SPDX-License-Identifier: Apache-2.0 */
/*
 * process: processes that were started earlier, perhaps by another paxcluster. A process is its pid and
 * its start time; both are checked before a signal is sent through a pidfd, so a later process with the
 * same pid gets none.
 *
 * Used by: the files of this directory.
 */
#ifndef PAXSHM_TOOLS_PAXCLUSTER_PROCESS_H
#define PAXSHM_TOOLS_PAXCLUSTER_PROCESS_H

#include <stdio.h>
#include <sys/types.h>

struct process {
	pid_t pid;                /* 0: none */
	unsigned long long start; /* clock ticks since boot */
};

/* The process that has this pid now, or none. */
struct process process_of(pid_t pid);
/* Like process_of(), for an unreaped child of this process. It also finds a child that has exited. */
struct process process_of_child(pid_t pid);
bool process_alive(const struct process *p);
/* Its state as /proc/PID/stat has it: 'R', 'S', 'T' (stopped), …; 0: it is gone. */
char process_state(const struct process *p);
/* Sends a signal. Returns false if the process is gone or the signal could not be sent. */
bool process_signal(const struct process *p, int sig);
/* Waits for the process to exit. Returns false on a timeout. */
bool process_wait_gone(const struct process *p, int timeout_ms);

/* Children of a process, up to max of them. */
unsigned process_children(pid_t parent, struct process *ret, unsigned max);
/* Whether its command line has this long option, with or without a value. */
bool process_has_option(const struct process *p, const char *option);

/* Flushes a file. Returns 0, or -errno if any write to it has failed. */
int file_flush(FILE *file);
int file_close(FILE *file); /* the same, and closes it */

/* Stores a process in a file of one line. process_load() returns no process if the file is missing. */
int process_save(const struct process *p, const char *path);
struct process process_load(const char *path);

#endif
