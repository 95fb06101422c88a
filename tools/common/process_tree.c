/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/common/process_tree.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/clock.h"
#include "lib/process/proc_pids.h"
#include "lib/process/process_role.h"

/* The tree begins with the process `first`, and no older process belongs to it. */
static struct birth {
	unsigned long long tick;
	pid_t pid; /* The pid orders the processes that started in the same clock tick. */
} first;

enum process_tree_fate process_tree_fate(const struct command_end *end)
{
	bool failed = end->status != 0;

	if (WIFSIGNALED(end->status) || end->asked_to_end)
		return PROCESS_TREE_ENDS;
	if (failed && (end->under_name || end->hung_up))
		return PROCESS_TREE_ENDS;
	return end->under_name ? PROCESS_TREE_CONTINUES : PROCESS_TREE_DETACHES;
}

void process_tree_init(void)
{
	prctl(PR_SET_CHILD_SUBREAPER, 1);
}

static bool is_older(pid_t pid, const struct process_stat *st)
{
	return st->start < first.tick || (st->start == first.tick && pid < first.pid);
}

static void note_newest(pid_t pid, void *)
{
	struct process_stat st;

	if (process_stat(pid, &st) && !is_older(pid, &st))
		first = (struct birth){ st.start, pid };
}

void process_tree_begin_with_newest(void)
{
	children_visit(proc_self(), note_newest, NULL);
}

static bool is_independent(pid_t pid, const struct process_stat *st)
{
	return process_is_independent(st) || is_older(pid, st);
}

struct pid_list {
	pid_t *pids;
	size_t len, capacity;
};

/* Returns false if memory runs out. */
static bool list_add(struct pid_list *list, pid_t pid)
{
	if (list->len == list->capacity) {
		size_t capacity = 2 * list->capacity + 64;
		pid_t *pids = realloc(list->pids, capacity * sizeof(*pids));

		if (!pids)
			return false;
		list->pids = pids;
		list->capacity = capacity;
	}
	list->pids[list->len++] = pid;
	return true;
}

struct walk {
	struct pid_list members;
	children_visit_fn *visit;
	void *context;
};

static bool is_outside(pid_t pid)
{
	struct process_stat st;

	return process_stat(pid, &st) && is_independent(pid, &st);
}

static void add_member(pid_t pid, void *context)
{
	struct walk *w = context;

	if (is_outside(pid))
		return;
	/* Without memory the process is visited at once. A later walk finds its children, when this process has
	 * inherited them. */
	if (!list_add(&w->members, pid))
		w->visit(pid, w->context);
}

/* The whole tree is listed before the first visit, because a visit may kill a process, whose children then get another
 * parent. Parents are visited first, because a script would otherwise start its next command when its child dies. */
void process_tree_visit(children_visit_fn *visit, void *context)
{
	struct walk w = { .visit = visit, .context = context };

	children_visit(proc_self(), add_member, &w);
	for (size_t i = 0; i < w.members.len; i++)
		children_visit(w.members.pids[i], add_member, &w);
	for (size_t i = 0; i < w.members.len; i++)
		visit(w.members.pids[i], context);
	free(w.members.pids);
}

/* ---- signals ---- */

static void signal_member(pid_t pid, void *context)
{
	int sig = *(const int *)context;

	descendant_signal(pid, sig);
	if (sig != SIGKILL)
		descendant_signal(pid, SIGCONT);
}

void process_tree_signal(int sig)
{
	process_tree_visit(signal_member, &sig);
}

/* ---- what is left ---- */

struct census {
	unsigned members, independent;
	pid_t first, first_zombie;
};

static void count_child(pid_t pid, void *context)
{
	struct census *c = context;
	struct process_stat st;
	bool known = process_stat(pid, &st);

	if (known && is_independent(pid, &st)) {
		c->independent++;
		return;
	}
	pid_t *oldest = known && st.state == 'Z' ? &c->first_zombie : &c->first;

	c->members++;
	if (!*oldest)
		*oldest = pid;
}

static struct census count_children(void)
{
	struct census c = { 0 };

	children_visit(proc_self(), count_child, &c);
	return c;
}

/* It is enough to check the direct children: every process of the tree descends from one of them, and only this process
 * reaps them. */
bool process_tree_is_empty(void)
{
	siginfo_t info;

	if (waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) < 0)
		return true;
	struct census c = count_children();

	return c.members == 0 && c.independent > 0; /* both are 0 if /proc could not be read */
}

/* Returns the first child that is a member of the tree. It falls back to a zombie, because /proc also shows a running
 * process as one if its main thread has exited. */
static pid_t first_member(void)
{
	struct census c = count_children();

	return c.first ? c.first : c.first_zombie;
}

pid_t process_tree_first(void)
{
	return descendant_pid(first_member());
}

bool process_tree_is_stopped(void)
{
	return process_is_stopped(first_member());
}

void process_tree_kill(void)
{
	for (unsigned pause_us = 1000;; pause_us = MIN(2 * pause_us, 500000u)) {
		process_tree_signal(SIGKILL);
		while (waitpid(-1, NULL, WNOHANG) > 0)
			;
		if (process_tree_is_empty())
			return;
		usleep(pause_us);
	}
}
