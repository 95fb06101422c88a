/* SPDX-License-Identifier: Apache-2.0 */
/*
 * process: handles the signals and the descriptor limit of paxctl job, and starts its children with the signal mask and
 * the limit that paxctl itself inherited.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_JOB_PROCESS_H
#define PAXSHM_TOOLS_PAXCTL_JOB_PROCESS_H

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

/* Both return a pid or -errno. `channel` is a launcher's standard input and output, and `log` its standard error. A
 * launcher ignores the warning signals, and runs in its own session, out of reach of the terminal. If `is_agent` says
 * that the command is the agent itself, it detaches only as far as batch_detach() does, and so may lead no process
 * group. */
pid_t process_start_launcher(const char *command, bool is_agent, int channel, int log);
pid_t process_start_command(char **argv);

#endif
