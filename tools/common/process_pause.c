/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/common/process_pause.h"

#include <dirent.h>
#include <fnmatch.h>
#include <signal.h>

#include "lib/process/children.h"
#include "lib/process/proc_pids.h"
#include "lib/process/process_role.h"
#include "tools/common/first_process.h"
#include "tools/common/launchers.h"

#define SHELL_STOP_MS 100u /* the longest wait for a shell to stop */
#define POOL_THREADS 4u    /* multiprocessing.Pool adds three threads to its owner */

struct walk {
	struct paused_list *paused;
	const struct process_root *root; /* NULL: this process */
	pid_t root_group;
	bool has_member;
};

/* Returns whether a line of a thread's status file shows it as stopped. A pending SIGSTOP counts, too. It stays pending
 * while a process waits in the kernel, for instance in vfork(2). */
static bool shows_stop(const char *line)
{
	if (strncmp(line, "ShdPnd:", strlen("ShdPnd:")) == 0) {
		unsigned long long pending = strtoull(line + strlen("ShdPnd:"), NULL, 16);

		return pending & (1ull << (SIGSTOP - 1));
	}
	return strncmp(line, "State:\tT", strlen("State:\tT")) == 0;
}

static bool thread_is_stopped(pid_t pid, const char *thread)
{
	char path[320], line[128];
	bool stopped = false;

	snprintf(path, sizeof(path), "/proc/%d/task/%s/status", (int)pid, thread);
	FILE *file = small_file_fopen(path);
	if (!file)
		return false;
	while (!stopped && fgets(line, sizeof(line), file))
		stopped = shows_stop(line);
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

/* Sends SIGSTOP or SIGKILL, for which kill(2) is not enough if the process is the first of this PID namespace. */
static void force_signal(pid_t pid, int sig)
{
	if (descendant_pid(pid) == FIRST_PROCESS)
		first_process_signal(sig);
	else
		descendant_signal(pid, sig);
}

/* ---- pausing ---- */

static struct paused_process *find(struct paused_list *paused, pid_t pid, const struct process_stat *st)
{
	for (size_t i = 0; i < paused->len; i++)
		if (paused->at[i].pid == pid && paused->at[i].start == st->start)
			return &paused->at[i];
	return NULL;
}

/* Waits until the parent of `child` has stopped, if that is a shell with job control, which has its command in another
 * process group. If such a shell still ran when its command stops, it would go on to its next command. */
static void await_shell(struct paused_list *paused, const struct process_stat *child)
{
	struct process_stat st;

	for (unsigned ms = 0; ms < SHELL_STOP_MS && process_stat(child->parent, &st); ms++) {
		const struct paused_process *shell = find(paused, child->parent, &st);
		bool was_sent_stop = shell && shell->was_running;
		bool has_job_control = st.group != child->group;
		bool still_runs = strchr("RS", st.state);

		if (!was_sent_stop || !has_job_control || !still_runs)
			return;
		usleep(1000);
	}
}

/* Puts a process on the list unless it is there, and marks it as seen. Returns NULL if the list is full. */
static struct paused_process *note(struct paused_list *paused, pid_t pid, const struct process_stat *st)
{
	struct paused_process *p = find(paused, pid, st);

	if (!p && paused->len == PAUSED_MAX)
		return NULL;
	if (!p) {
		paused->at[paused->len] = (struct paused_process){ .start = st->start, .pid = pid };
		p = &paused->at[paused->len++];
	}
	p->is_seen = true;
	return p;
}

/* Returns whether a process gets SIGSTOP, and is not only listed. A debugger would take that signal for a crash. */
static bool needs_stop(const struct walk *w, pid_t pid, const struct process_stat *st)
{
	if (st->state == 'T' || process_is_stopped(pid))
		return false;
	if (!w->root)
		return true;
	return !w->root->runs_on && !is_traced(pid);
}

static void pause_one(const struct walk *w, pid_t pid, const struct process_stat *st, bool is_member)
{
	struct paused_list *paused = w->paused;
	struct paused_process *p = note(paused, pid, st);

	if (!p) { /* Nobody would continue a process that is not on the list, so a member is killed instead. */
		descendant_signal(pid, is_member ? SIGKILL : 0);
		return;
	}
	if (p->is_ending)
		return;
	p->is_member |= is_member;
	p->is_root |= w->root && pid == w->root->pid;
	if (w->root && w->root->is_abandoned)
		p->was_running = paused->has_stopped = true;
	if (!needs_stop(w, pid, st))
		return;
	await_shell(paused, st);
	p->was_running = paused->has_stopped = true;
	force_signal(pid, SIGSTOP);
}

/* An agent that the program has started must go on, because it may still renew the lease. */
static enum process_part part_for(const struct process_root *root, pid_t pid, const struct process_stat *st)
{
	if (strcmp(st->name, "paxshmd") == 0 || strcmp(st->name, ROLE_FENCE) == 0)
		return PROCESS_OUTSIDER;
	return root->part_of ? root->part_of(pid, st) : PROCESS_MEMBER;
}

static enum process_part part_of(const struct walk *w, pid_t pid, const struct process_stat *st)
{
	if (!w->root)
		return process_is_independent(st) ? PROCESS_OUTSIDER : PROCESS_MEMBER;
	bool is_older_job = st->start < w->root->since && st->group != w->root_group;

	if (pid != w->root->pid && (process_is_independent(st) || is_older_job))
		return PROCESS_OUTSIDER;
	return part_for(w->root, pid, st);
}

/* A process is stopped before its children are listed, so that it cannot add one. */
static void pause_subtree(pid_t pid, void *context)
{
	struct walk *w = context;
	struct process_stat st;

	if (!process_stat_alive(pid, &st))
		return;
	enum process_part part = part_of(w, pid, &st);

	if (part == PROCESS_MEMBER) {
		w->has_member = true;
		pause_one(w, pid, &st, true);
	}
	if (part != PROCESS_OUTSIDER)
		children_visit(pid, pause_subtree, w);
}

/* Returns whether the parent is a shell with job control that has this job in the foreground. Without a terminal
 * nothing shows whether the shell waits for the job, so that is assumed. */
static bool waits_with_job_control(const struct process_stat *shell, const struct process_stat *job)
{
	bool is_shell = fnmatch("*sh", shell->name, 0) == 0;
	bool has_job_control = shell->session == job->session && shell->group != job->group;
	bool may_be_in_foreground = !job->terminal || job->foreground == job->group;

	return is_shell && has_job_control && may_be_in_foreground;
}

/* Lists the process if it is a wrapper such as sudo. These programs stop themselves when their child stops, so they
 * must be continued with it. */
static void note_wrapper(const struct walk *w, pid_t pid)
{
	struct process_stat st;

	if (!process_stat(pid, &st) || fnmatch("@(script|nsenter|su|runuser|sudo)", st.name, FNM_EXTMATCH) != 0)
		return;
	if (part_for(w->root, pid, &st) != PROCESS_MEMBER)
		return;
	struct paused_process *p = note(w->paused, pid, &st);

	if (p)
		p->was_running |= st.state != 'T' || w->root->is_abandoned;
}

/* Pauses the shell that waits for the root, if there is one, and lists a wrapper above the two. */
static void pause_ancestors(const struct walk *w, const struct process_stat *root)
{
	struct process_stat parent;
	bool has_shell = process_stat(root->parent, &parent) && waits_with_job_control(&parent, root) &&
			 part_for(w->root, root->parent, &parent) == PROCESS_MEMBER;

	if (has_shell) {
		note_wrapper(w, parent.parent);
		pause_one(w, root->parent, &parent, false);
	} else {
		note_wrapper(w, root->parent);
	}
}

bool process_pause(struct paused_list *paused, const struct process_root *root)
{
	struct process_stat st;

	if (!process_stat_alive(root->pid, &st) || st.start != root->start)
		return false;
	struct walk w = { .paused = paused, .root = root, .root_group = st.group };

	if (part_for(root, root->pid, &st) == PROCESS_MEMBER)
		pause_ancestors(&w, &st);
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

	for (size_t i = paused->len; i--;) /* The list has parents first, and they must be continued last. */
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

static FILE *open_maps_of_python(pid_t pid)
{
	char path[32], program[PATH_MAX];

	snprintf(path, sizeof(path), "/proc/%d/maps", (int)pid);
	if (!strstr(basename(launcher_program(pid, program)), "python"))
		return NULL;
	return small_file_fopen(path);
}

/* Returns the inode of the next POSIX semaphore, or 0. Its name may differ between processes. */
static unsigned long next_semaphore(FILE *maps)
{
	char line[PATH_MAX];
	unsigned long inode;

	while (maps && fgets(line, sizeof(line), maps))
		if (strstr(line, " /dev/shm/sem.") && sscanf(line, "%*s %*s %*s %*s %lu", &inode) == 1)
			return inode;
	return 0;
}

static bool has_semaphore(FILE *maps, unsigned long inode)
{
	unsigned long found;

	do
		found = next_semaphore(maps);
	while (found && found != inode);
	fseek(maps, 0, SEEK_SET);
	return found == inode;
}

/* Returns whether two Python processes map the same semaphore, as those do that share a queue of multiprocessing. It is
 * not enough that both have one, because unrelated programs have their own, for instance through tqdm. */
static bool share_a_semaphore(pid_t worker, pid_t owner)
{
	FILE *workers = open_maps_of_python(worker);
	FILE *owners = open_maps_of_python(owner);
	bool shares = false;

	while (owners && !shares) {
		unsigned long inode = next_semaphore(workers);

		if (!inode)
			break;
		shares = has_semaphore(owners, inode);
	}
	if (workers)
		fclose(workers);
	if (owners)
		fclose(owners);
	return shares;
}

/* If the process is a worker of multiprocessing.Pool, sends SIGTERM to the pool's owner. That is the worker's parent,
 * or its grandparent if there is a fork server. */
static void terminate_pool_owner(pid_t worker, struct process_stat st)
{
	for (unsigned up = 0; up < 2; up++) {
		pid_t pid = st.parent;

		if (process_stat(pid, &st) && st.threads >= POOL_THREADS && process_user(pid) == process_user(worker) &&
		    share_a_semaphore(worker, pid)) {
			descendant_signal(pid, SIGTERM);
			return;
		}
	}
}

bool process_has_paused_launcher(const struct paused_list *paused)
{
	struct process_stat st;

	for (const struct paused_process *p = paused->at; p < paused->at + paused->len; p++)
		if (p->is_member && is_alive(p, &st) && launcher_is(p->pid))
			return true;
	return false;
}

void process_kill_paused(struct paused_list *paused, enum launcher_fate launchers)
{
	struct process_stat st;

	for (struct paused_process *p = paused->at; p < paused->at + paused->len; p++) {
		if (!p->is_member || p->is_ending || !is_alive(p, &st))
			continue;
		if (p->is_root)
			terminate_pool_owner(p->pid, st);
		if (launchers == LAUNCHERS_ARE_KILLED || !launcher_is(p->pid))
			force_signal(p->pid, SIGKILL);
	}
	if (launchers == LAUNCHERS_ARE_KILLED)
		return;
	/* The launchers come last, because they may continue their local ranks. */
	for (struct paused_process *p = paused->at; p < paused->at + paused->len; p++) {
		if (!p->is_member || p->is_ending || !is_alive(p, &st) || !launcher_is(p->pid))
			continue;
		descendant_signal(p->pid, SIGTERM);
		descendant_signal(p->pid, SIGCONT);
		p->is_ending = true;
	}
}
