/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/common/process_pause.h"

#include <dirent.h>
#include <fnmatch.h>
#include <signal.h>

#include "lib/process/children.h"
#include "lib/process/proc_pids.h"
#include "lib/process/process_role.h"
#include "tools/common/launchers.h"

#define SHELL_STOP_MS 100u /* the longest wait for a shell to stop */
#define POOL_THREADS 4u    /* multiprocessing.Pool adds three threads to its owner */

struct walk {
	struct paused_list *paused;
	const struct process_root *root; /* NULL: this process */
	pid_t root_group;
	bool has_member;
};

/* A pending SIGSTOP counts as stopped. It stays pending while a process waits in the kernel, for instance in
 * vfork(2). */
static bool thread_is_stopped(pid_t pid, const char *thread)
{
	char path[320], line[128];
	bool stopped = false;

	snprintf(path, sizeof(path), "/proc/%d/task/%s/status", (int)pid, thread);
	FILE *file = small_file_fopen(path);
	if (!file)
		return false;
	while (!stopped && fgets(line, sizeof(line), file))
		if (strncmp(line, "ShdPnd:", strlen("ShdPnd:")) == 0)
			stopped = strtoull(line + strlen("ShdPnd:"), NULL, 16) >> (SIGSTOP - 1) & 1;
		else
			stopped = strncmp(line, "State:\tT", strlen("State:\tT")) == 0;
	fclose(file);
	return stopped;
}

/* One stopped thread is enough: the others stop when they leave the kernel. */
bool process_is_stopped(pid_t pid)
{
	char path[32];
	struct dirent *entry;
	bool stopped = false;

	snprintf(path, sizeof(path), "/proc/%d/task", (int)pid);
	DIR *threads = small_file_opendir(path);
	if (!threads)
		return false;
	while (!stopped && (entry = readdir(threads)))
		stopped = entry->d_name[0] != '.' && thread_is_stopped(pid, entry->d_name);
	closedir(threads);
	return stopped;
}

static bool is_traced(pid_t pid)
{
	char path[32], tracer[16] = "";

	snprintf(path, sizeof(path), "/proc/%d/status", (int)pid);
	small_file_value(path, "TracerPid:", tracer, sizeof(tracer));
	return strtol(tracer, NULL, 10) != 0;
}

/* ---- pausing ---- */

static struct paused_process *find(struct paused_list *paused, pid_t pid, const struct process_stat *st)
{
	for (size_t i = 0; i < paused->len; i++)
		if (paused->at[i].pid == pid && paused->at[i].start == st->start)
			return &paused->at[i];
	return NULL;
}

/* A shell with job control has its command in another process group. If it still runs when that command stops, it goes
 * on to its next one. */
static void await_shell(struct paused_list *paused, const struct process_stat *child)
{
	struct process_stat st;

	for (unsigned ms = 0; ms < SHELL_STOP_MS && process_stat(child->parent, &st); ms++) {
		const struct paused_process *shell = find(paused, child->parent, &st);

		if (!shell || !shell->was_running || st.group == child->group || !strchr("RS", st.state))
			return;
		usleep(1000);
	}
}

static void pause_one(const struct walk *w, pid_t pid, const struct process_stat *st, bool is_member)
{
	struct paused_list *paused = w->paused;
	struct paused_process *p = find(paused, pid, st);

	if (!p && paused->len == PAUSED_MAX) {
		descendant_signal(pid, is_member ? SIGKILL : 0);
		return;
	}
	if (!p) {
		paused->at[paused->len] = (struct paused_process){ .start = st->start, .pid = pid };
		p = &paused->at[paused->len++];
	}
	p->is_seen = true;
	p->is_member |= is_member;
	p->is_root |= w->root && pid == w->root->pid;
	if (st->state == 'T' || process_is_stopped(pid) || (w->root && is_traced(pid)))
		return;
	await_shell(paused, st);
	p->was_running = paused->has_stopped = true;
	descendant_signal(pid, SIGSTOP);
}

static enum process_part part_of(const struct walk *w, pid_t pid, const struct process_stat *st)
{
	if (!w->root)
		return process_is_independent(st) ? PROCESS_OUTSIDER : PROCESS_MEMBER;
	if (pid != w->root->pid &&
	    (process_is_independent(st) || (st->start < w->root->since && st->group != w->root_group)))
		return PROCESS_OUTSIDER;
	return w->root->part_of(pid, st);
}

/* A process is stopped before its children are listed, so that it cannot add one. */
static void pause_subtree(pid_t pid, void *context)
{
	struct walk *w = context;
	struct process_stat st;
	enum process_part part = process_stat_alive(pid, &st) ? part_of(w, pid, &st) : PROCESS_OUTSIDER;

	if (part == PROCESS_MEMBER) {
		w->has_member = true;
		pause_one(w, pid, &st, true);
	}
	if (part != PROCESS_OUTSIDER)
		children_visit(pid, pause_subtree, w);
}

/* Without a terminal, nothing shows whether the shell waits for this job. */
static bool waits_with_job_control(const struct process_stat *shell, const struct process_stat *job)
{
	return fnmatch("*sh", shell->name, 0) == 0 && shell->session == job->session && shell->group != job->group &&
	       (!job->terminal || job->foreground == job->group);
}

bool process_pause(struct paused_list *paused, const struct process_root *root)
{
	struct process_stat st, parent;

	if (!process_stat_alive(root->pid, &st) || st.start != root->start)
		return false;
	struct walk w = { paused, root, st.group, false };

	if (root->part_of(root->pid, &st) == PROCESS_MEMBER && process_stat(st.parent, &parent) &&
	    waits_with_job_control(&parent, &st) && root->part_of(st.parent, &parent) == PROCESS_MEMBER)
		pause_one(&w, st.parent, &parent, false);
	pause_subtree(root->pid, &w);
	return w.has_member;
}

void process_pause_own(struct paused_list *paused)
{
	children_visit(proc_self(), pause_subtree, &(struct walk){ .paused = paused });
}

/* ---- continuing and killing ---- */

static bool is_alive(const struct paused_process *p, struct process_stat *ret)
{
	return process_stat_alive(p->pid, ret) && ret->start == p->start;
}

void process_continue_unseen(struct paused_list *paused)
{
	struct process_stat st;
	size_t kept = 0;

	for (size_t i = paused->len; i--;)
		if (!paused->at[i].is_seen && paused->at[i].was_running && is_alive(&paused->at[i], &st))
			descendant_signal(paused->at[i].pid, SIGCONT);
	for (size_t i = 0; i < paused->len; i++)
		if (paused->at[i].is_seen) {
			paused->at[kept] = paused->at[i];
			paused->at[kept++].is_seen = false;
		}
	paused->len = kept;
	paused->has_stopped &= kept > 0;
}

void process_continue_all(struct paused_list *paused)
{
	for (size_t i = 0; i < paused->len; i++)
		paused->at[i].is_seen = false;
	process_continue_unseen(paused);
}

/* The queues of multiprocessing have POSIX semaphores, which are mapped files. */
static bool uses_multiprocessing(pid_t pid)
{
	char path[32], line[PATH_MAX];
	bool has_semaphore = false;

	snprintf(path, sizeof(path), "/proc/%d/maps", (int)pid);
	FILE *maps = strstr(basename(launcher_program(pid, line)), "python") ? small_file_fopen(path) : NULL;

	if (!maps)
		return false;
	while (!has_semaphore && fgets(line, sizeof(line), maps))
		has_semaphore = strstr(line, " /dev/shm/sem.");
	fclose(maps);
	return has_semaphore;
}

/* The owner is the worker's parent, or its grandparent if there is a fork server. */
static void terminate_pool_owner(pid_t worker, struct process_stat st)
{
	for (unsigned up = 0; up < 2; up++) {
		pid_t pid = st.parent;

		if (process_stat(pid, &st) && st.threads >= POOL_THREADS && process_user(pid) == process_user(worker) &&
		    uses_multiprocessing(worker) && uses_multiprocessing(pid)) {
			descendant_signal(pid, SIGTERM);
			return;
		}
	}
}

void process_kill_paused(const struct paused_list *paused)
{
	struct process_stat st;

	for (const struct paused_process *p = paused->at; p < paused->at + paused->len; p++) {
		if (!p->is_member || !is_alive(p, &st))
			continue;
		if (p->is_root)
			terminate_pool_owner(p->pid, st);
		descendant_signal(p->pid, SIGKILL);
	}
}
