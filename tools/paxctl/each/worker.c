/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/each/worker.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/clock.h"
#include "lib/base/print.h"
#include "lib/private.h"
#include "tools/paxctl/each/progress.h"
#include "tools/paxctl/each/report.h"
#include "tools/paxctl/each/slot.h"
#include "tools/paxctl/supervise/foreground.h"

#define PROGRESS_NS (NS_PER_S / 2)

struct worker {
	paxshm_each *each;
	pid_t slots[SLOTS_MAX]; /* Each is 0 after it has ended. */
	unsigned n_slots, n_running;
	sigset_t awaited, mask; /* `mask` is the caller's. */
	int status;             /* This is the greatest exit status of a slot. */
	int signal;             /* The worker ends by this one, unless it is 0. */
};

/* ---- signals ---- */

/* A scheduler warns of the time limit with these. Elsewhere paxctl ignores them (signals.h). */
static bool is_warning(int sig)
{
	return sig == SIGUSR1 || sig == SIGUSR2 || sig == SIGXCPU;
}

static bool is_not_ignored(int sig)
{
	struct sigaction action;

	return sigaction(sig, nullptr, &action) == 0 && action.sa_handler != SIG_IGN;
}

static void block_signals(struct worker *w)
{
	static const int stopping[] = { SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGALRM, SIGUSR1, SIGUSR2, SIGXCPU };

	sigemptyset(&w->awaited);
	sigaddset(&w->awaited, SIGCHLD);
	for (size_t i = 0; i < ARRAY_LEN(stopping); i++)
		if (is_warning(stopping[i]) || is_not_ignored(stopping[i]))
			sigaddset(&w->awaited, stopping[i]);
	sigprocmask(SIG_BLOCK, &w->awaited, &w->mask);
}

/* Stops the worker after a signal, and passes that on to the slots. Ctrl-C and Ctrl-\ are not passed on, because the
 * terminal has sent them to the slots, too. */
static void stop(struct worker *w, const siginfo_t *info)
{
	int sig = info->si_signo;
	bool has_reached_slots = info->si_code == SI_KERNEL && (sig == SIGINT || sig == SIGQUIT);

	paxshm_each_stop(w->each);
	if (!is_warning(sig))
		w->signal = sig;
	for (unsigned i = 0; i < w->n_slots && !has_reached_slots; i++)
		if (w->slots[i])
			kill(w->slots[i], sig);
}

/* ---- slots ---- */

static void start_slots(struct worker *w, struct each_options *options, atomic_flag *has_explained)
{
	fflush(nullptr);
	while (w->n_slots < options->n_slots) {
		pid_t pid = fork_child(SIGKILL);

		if (pid == 0) {
			sigprocmask(SIG_SETMASK, &w->mask, nullptr);
			slot_main(w->each, options, has_explained);
		}
		if (pid < 0) {
			w->status = fail("cannot fork", pid);
			return;
		}
		w->slots[w->n_slots++] = pid;
		w->n_running++;
	}
}

/* Each slot is reaped by its pid, because this process may have other children, such as the pool's agent. */
static void reap_slots(struct worker *w)
{
	int status;

	for (unsigned i = 0; i < w->n_slots; i++) {
		if (!w->slots[i] || waitpid(w->slots[i], &status, WNOHANG) <= 0)
			continue;
		w->slots[i] = 0;
		w->n_running--;
		status = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
		w->status = MAX(w->status, status);
	}
}

static void await_slots(struct worker *w)
{
	const struct timespec period = timespec_of(PROGRESS_NS);
	bool shows_progress = progress_is_possible();
	siginfo_t info;

	while (w->n_running) {
		if (shows_progress)
			progress_show(paxshm_each_progress(w->each));
		int sig = sigtimedwait(&w->awaited, &info, shows_progress ? &period : nullptr);

		if (sig == SIGCHLD)
			reap_slots(w);
		else if (sig > 0)
			stop(w, &info);
	}
	progress_erase();
}

/* Commands read /dev/null, or the first one would swallow the input of all. */
static void run_slots(struct worker *w, struct each_options *options)
{
	atomic_flag *has_explained =
		mmap(nullptr, sizeof(*has_explained), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

	if (has_explained == MAP_FAILED || !fork_set_stdio(FD_NULL, STDOUT_FILENO, STDERR_FILENO)) {
		w->status = fail("cannot start the commands", -errno);
		return;
	}
	block_signals(w);
	start_slots(w, options, has_explained);
	await_slots(w);
}

/* This process writes no output, so the fence may leave it alone. */
int worker_run(paxshm_each *each, struct each_options *options)
{
	struct lock_options *lock = &options->lock;
	struct worker w = { .each = each };

	join_pool_first(lock->common, 0, &lock->how.deadline_ns);
	paxshm_session *s = open_to_acquire(lock->common, PAXSHM_KEEP_RUNNING, &lock->how);

	paxshm_declare(s, SESSION_KEEPS_RUNNING, 0);
	paxshm_each_attach(each, s);
	int rc = paxshm_each_prepare(each);

	if (rc == 1)
		run_slots(&w, options);
	else
		w.status = report_end(each, options, rc, true);
	(void)paxshm_each_close(each);
	paxshm_close(s);
	if (w.signal)
		exit_like(W_EXITCODE(0, w.signal));
	return w.status;
}
