/* SPDX-License-Identifier: Apache-2.0 */
/*
 * foreground: the process that the caller started. It belongs to the terminal's job, receives the signals and ends
 * as the command ended. Its child, the guard, has the session, waits for the lock and is the command's parent.
 * Ctrl-Z does not stop the guard, so the command stays guarded when the foreground process is stopped or killed.
 *
 *   foreground  --fork-->  guard  --fork-->  command
 *   group A                its own           group A
 *
 * While the guard waits for the lock, signals act on the foreground process as usual, and the guard ends with it.
 * From foreground_begin() on, signals are passed on to the command, and guard and command outlive the foreground
 * process.
 *
 * A command that is `apart` (paxctl run) has a session of its own. Its foreground process gets the terminal's
 * signals for it, and Ctrl-Z stops the foreground process alone. If the guard is killed, the kernel kills the
 * command and its process group, and the foreground process ends what is left of its process tree, before it ends
 * itself. It also ends the process tree of any command whose guard is killed, or misses its deadline.
 *
 * Used by: paxctl lock and paxctl run.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_FOREGROUND_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_FOREGROUND_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* The guard's view of the foreground process. */
struct foreground {
	const char *key; /* for a message; set by the caller, as are `apart` and `closes` */
	bool apart;
	int closes;  /* a descriptor that is the guard's alone; 0: none */
	int life[2]; /* apart: a pipe. Only the guard can write to it, so its end shows that the guard is dead */
	int fd;      /* -1: the foreground process is dead */
	pid_t pid;
	pid_t guard;              /* known in the foreground process only */
	pid_t proc_pid;           /* its number in /proc: proc_pids.h */
	pid_t group;              /* 0: it began outside this PID namespace, so the command gets a session of its own */
	sigset_t mask;            /* the foreground process's signal mask, which the command inherits */
	bool asked;               /* BEGIN was sent and is not answered yet */
	_Atomic uint64_t *due_ms; /* shared by both processes: foreground_expect() */
	uint64_t signals;         /* that the foreground process has reported so far: bit number % 64 */
	bool from_terminal;       /* the last of them was meant for the terminal's whole job */
	unsigned unanswered;      /* calls of foreground_ask() */
};

/* Forks the guard and returns 0 there. The caller becomes the foreground process, and returns only if it cannot fork
 * (-errno). Until foreground_begin() each of the two ends when the other is killed. */
int foreground_leave(struct foreground *f);

/* Makes the foreground process pass signals on. The command must be in the foreground process's group already,
 * because the foreground process ignores the terminal's signals from then on. True: all signals are blocked in the
 * guard. False: the foreground process is stopped (Ctrl-Z, SIGSTOP). */
bool foreground_begin(struct foreground *f);
/* Waits until a stopped foreground process continues. */
void foreground_await(struct foreground *f);
/* Undoes foreground_begin(): there is no command, and will be none until the next foreground_begin(). */
void foreground_rest(struct foreground *f);
/* From now on the foreground process kills guard and process tree at `due_ms` (as guard_now_ms()), unless this is
 * called again before. UINT64_MAX: it kills the tree only if the guard dies. 0: no command is guarded. */
void foreground_expect(struct foreground *f, uint64_t due_ms);
/* Makes the foreground process keep its code in memory (resident.h). */
void foreground_reside(const struct foreground *f);
bool foreground_is_stopped(const struct foreground *f);
/* Apart: from now on the kernel kills this process group when the guard dies, even if the foreground process is
 * stopped. 0 or -errno. */
int foreground_watch_group(const struct foreground *f, pid_t group);

/* The next signal for the command, or 0. Sets from_terminal, and sets fd to -1 if the foreground process is dead. */
int foreground_signal(struct foreground *f);
/* Whether the foreground process has reported this signal. */
bool foreground_got(const struct foreground *f, int sig);
/* Whether it has reported SIGTERM, SIGINT or SIGQUIT. */
bool foreground_asked_to_end(const struct foreground *f);
/* The same, or SIGHUP except under nohup(1): a command that has exited with 0 may not have finished its work. */
bool foreground_cut_short(const struct foreground *f);
/* Whether it has reported SIGTSTP, SIGTTIN or SIGTTOU, and no SIGCONT since. */
bool foreground_asked_to_stop(const struct foreground *f);
/* Asks it to report all signals that it has got. foreground_signal() has returned them when `unanswered` is 0. */
void foreground_ask(struct foreground *f);
/* Asks, and waits for these signals. They are not passed on. A foreground process that is stopped is not waited for. */
void foreground_flush(struct foreground *f);
/* Stops the foreground process after the command, so that the shell sees a stopped job. SIGCONT continues the
 * foreground process, which passes it on. Not by a message: the foreground process might read it only after that
 * SIGCONT. */
void foreground_stop(struct foreground *f);
/* Undoes that. This SIGCONT is not passed on. */
void foreground_continue(struct foreground *f);

/* SIGTSTP, SIGTTIN or SIGTTOU. */
bool is_job_stop(int sig);
/* SIGTERM, SIGINT or SIGQUIT. */
bool is_request_to_end(int sig);

/* Ends this process as `status` of waitpid() says: with the same exit status, or by the same signal. */
_Noreturn void exit_like(int status);

#endif
