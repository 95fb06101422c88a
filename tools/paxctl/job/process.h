/* SPDX-License-Identifier: Apache-2.0 */
/*
 * process: the signals and the descriptor limit of paxctl job, and children that have those of its caller instead.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_JOB_PROCESS_H
#define PAXSHM_TOOLS_PAXCTL_JOB_PROCESS_H

#include <stdbool.h>
#include <sys/types.h>

struct received_signal {
	int number;
	bool from_terminal; /* the terminal has sent it to the whole process group, and so to the command */
	bool is_ignored;    /* a warning signal, or one that the caller ignores, as nohup does */
};

/* Blocks SIGCHLD and the signals that would end this process. Returns a descriptor that is readable when one of them
 * is pending, or -errno. */
int process_init(void);
/* Takes the next pending signal. False: there is none. */
bool process_next_signal(struct received_signal *ret);

/* Raises the limit of open files. False: the hard limit is lower than `count`. */
bool process_allow_descriptors(unsigned count);

/* Both return a pid or -errno. `channel` is a launcher's input and output. It ignores the warning signals, and runs in
 * a session of its own, out of reach of the terminal. But if it `is_agent` itself, it goes only as far as
 * batch_detach(), and may lead no process group. */
pid_t process_start_launcher(const char *command, bool is_agent, int channel, int log);
pid_t process_start_command(char **argv);

#endif
