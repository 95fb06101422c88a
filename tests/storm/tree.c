/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tests/storm/tree.h"

#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/process/process_stat.h"
#include "tests/cluster/rigs/rig.h"

/* The command's pid and exit status, which its reaper process (tree.h) shares with the test. */
struct tree_report {
	struct process command;
	int status;
	atomic_bool has_begun, has_ended; /* set once `command` and `status`, respectively, are valid */
};

/* ---- in the reaper ---- */

/* Kills all descendants. The children of a killed process become ours, and are killed in the next round. */
static void kill_descendants(void)
{
	struct process children[64];

	do {
		for (unsigned n = rig_children(getpid(), children, ARRAY_LEN(children)); n; n--)
			process_signal(&children[n - 1], SIGKILL);
	} while (wait(NULL) > 0);
}

/* Reaps all children that have exited. Returns false if no child is left. */
static bool reap(struct tree_report *report)
{
	int status;
	pid_t pid;

	while ((pid = waitpid(-1, &status, WNOHANG)) > 0)
		if (pid == report->command.pid && !report->has_ended) {
			report->status = status;
			report->has_ended = true;
		}
	return pid == 0;
}

static _Noreturn void be_reaper(struct tree_report *report, const char *log, const char *const argv[])
{
	sigset_t awaited, before;

	sigemptyset(&awaited);
	sigaddset(&awaited, SIGTERM);
	sigaddset(&awaited, SIGCHLD);
	sigprocmask(SIG_BLOCK, &awaited, &before);
	setsid(); /* leave the test's process group, to survive its signals and clean up */
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	pid_t pid = fork();

	if (pid == 0) {
		sigprocmask(SIG_SETMASK, &before, NULL);
		account_exec(log, argv);
	}
	report->command = process_of_child(pid);
	report->has_begun = true;
	while (reap(report))
		if (sigwaitinfo(&awaited, NULL) == SIGTERM)
			kill_descendants();
	_exit(0);
}

/* ---- in the test ---- */

void tree_start(struct tree *t, struct account who, const char *log, const char *const argv[])
{
	cr_assert(tree_is_empty(t));
	if (t->report)
		munmap(t->report, sizeof(*t->report));
	t->report = mmap(NULL, sizeof(*t->report), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	cr_assert_neq(t->report, MAP_FAILED);
	pid_t pid = account_fork(who, 0, SIGTERM);

	if (pid == 0)
		be_reaper(t->report, log, argv);
	t->reaper = process_of_child(pid);
	RIG_WAIT(t->report->has_begun, "%s is started", argv[0]);
}

struct process tree_command(const struct tree *t)
{
	return t->report && process_alive(&t->report->command) ? t->report->command : (struct process){ 0 };
}

int tree_wait(const struct tree *t)
{
	RIG_WAIT(t->report->has_ended, "process %d ends", (int)t->report->command.pid);
	return t->report->status;
}

bool tree_is_empty(struct tree *t)
{
	if (t->reaper.pid && waitpid(t->reaper.pid, NULL, WNOHANG) > 0)
		t->reaper = (struct process){ 0 };
	return !t->reaper.pid;
}

bool tree_has(const struct tree *t, pid_t pid)
{
	struct process_stat st;

	for (; t->reaper.pid && pid > 1 && process_stat(pid, &st); pid = st.parent)
		if (st.parent == t->reaper.pid)
			return true;
	return false;
}

void tree_print(const struct tree *t)
{
	struct process all[64] = { t->reaper };
	struct process_stat st;

	for (unsigned i = 0, n = t->reaper.pid != 0; i < n; i++) {
		n += process_children(all[i].pid, all + n, ARRAY_LEN(all) - n);
		if (i && process_stat(all[i].pid, &st))
			fprintf(stderr, "storm:   %d %c %s, child of %d\n", (int)all[i].pid, st.state, st.name,
				(int)st.parent);
	}
}

void tree_kill(struct tree *t)
{
	process_signal(&t->reaper, SIGTERM);
	RIG_WAIT(tree_is_empty(t), "the processes below %d end", (int)t->reaper.pid);
}
