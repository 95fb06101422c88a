/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tests/tools/paxctl/timeline/writers.h"

#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/process/fork.h"
#include "lib/process/process_stat.h"
#include "tools/common/process_tree.h"

__typeof__(poll) __real_poll;
__typeof__(kill) __real_kill, __wrap_kill;
__typeof__(exec_command) __wrap_exec_command;

enum { COMMAND, CHILD, WRITERS_MAX };
enum { REQUEST = '?', RENAME = 'r', ANSWER = 'a', HANDLED = 'h' };

static struct writer_process {
	pid_t pid;        /* 0: it has not sent its pid yet */
	int ours, its;    /* the ends of its socket */
	bool owes_answer; /* it was stopped when it was last asked */
	bool has_ended;
} writers[WRITERS_MAX];
static unsigned n_writers;
static void (*record)(const char *word);

/* ---- in a writer ---- */

static int own_socket;

static void handle_sigterm(int sig)
{
	(void)sig;
	(void)!write(own_socket, &(char){ HANDLED }, 1);
}

static _Noreturn void become_writers(void)
{
	for (unsigned i = 0; i < n_writers; i++)
		close(writers[i].ours);
	own_socket = writers[n_writers > CHILD && fork() == 0 ? CHILD : COMMAND].its;
	pid_t pid = getpid();
	char request;

	signal(SIGTERM, handle_sigterm);
	fork_unblock_signals();
	(void)!write(own_socket, &pid, sizeof(pid));
	while (read(own_socket, &request, 1) == 1)
		if (request == RENAME)
			prctl(PR_SET_NAME, "srun");
		else
			(void)!write(own_socket, &(char){ ANSWER }, 1);
	_exit(0);
}

void __wrap_exec_command(const char *tool, char *const argv[])
{
	(void)tool, (void)argv;
	(void)!write(STDOUT_FILENO, "output", sizeof("output") - 1);
	become_writers();
}

/* ---- in the supervisor ---- */

void writers_init(bool has_child, void (*record_word)(const char *word))
{
	n_writers = has_child ? 2 : 1;
	record = record_word;
	for (unsigned i = 0; i < n_writers; i++) {
		int ends[2];

		if (socketpair(AF_UNIX, SOCK_STREAM, 0, ends) < 0)
			abort();
		writers[i] = (struct writer_process){ .ours = ends[0], .its = ends[1] };
	}
}

static void await_pids(void)
{
	for (struct writer_process *w = writers; w < writers + n_writers; w++)
		if (!w->pid && read(w->ours, &w->pid, sizeof(w->pid)) != sizeof(w->pid))
			abort();
}

pid_t writers_start(void)
{
	pid_t pid = fork_child(SIGKILL);

	if (pid < 0)
		abort();
	if (pid == 0)
		become_writers();
	await_pids();
	return pid;
}

static bool is_alive(const struct writer_process *w)
{
	struct process_stat st;

	return !w->has_ended && process_stat_alive(w->pid, &st);
}

static void take_writes(struct writer_process *w)
{
	char byte;

	while (recv(w->ours, &byte, 1, MSG_DONTWAIT) == 1) {
		w->owes_answer &= byte != ANSWER;
		record(byte == HANDLED && w == &writers[COMMAND] ? "term" : "work");
	}
}

/* The request is sent after any signal, so the writer acts on that signal before it can answer. */
static void ask(struct writer_process *w)
{
	if (w->has_ended)
		return;
	if (!w->owes_answer)
		(void)!send(w->ours, &(char){ REQUEST }, 1, MSG_NOSIGNAL);
	for (w->owes_answer = true;; __real_poll(&(struct pollfd){ .fd = w->ours, .events = POLLIN }, 1, 1)) {
		bool runs = is_alive(w) && !process_is_stopped(w->pid);

		take_writes(w);
		if (!w->owes_answer || !runs)
			return;
	}
}

void writers_ask(void)
{
	await_pids();
	for (unsigned i = 0; i < n_writers; i++)
		ask(&writers[i]);
}

static void await_end(struct writer_process *w)
{
	if (w->has_ended)
		return;
	while (is_alive(w))
		__real_poll(NULL, 0, 1);
	w->has_ended = true;
	if (writers[COMMAND].has_ended && writers[n_writers - 1].has_ended)
		record("dead");
}

/* The only process group that gets signals is that of the writers. A signal to pid 0 would reach the test itself. */
int __wrap_kill(pid_t pid, int sig)
{
	if (pid == 0) {
		record("(it signals its own process group)");
		return 0;
	}
	await_pids();
	int rc = __real_kill(pid, sig);

	for (struct writer_process *w = writers; rc == 0 && w < writers + n_writers; w++) {
		if (pid > 0 && pid != w->pid)
			continue;
		if (sig == SIGKILL)
			await_end(w);
		else
			ask(w);
	}
	return rc;
}

void writers_signal_command(int sig)
{
	__wrap_kill(writers[COMMAND].pid, sig);
}

void writers_become_launchers(void)
{
	for (unsigned i = 0; i < n_writers; i++)
		(void)!send(writers[i].ours, &(char){ RENAME }, 1, MSG_NOSIGNAL);
}

void writers_kill_all(void)
{
	for (unsigned i = 0; i < n_writers; i++)
		if (is_alive(&writers[i]))
			__real_kill(writers[i].pid, SIGKILL);
}
