/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/process/children.h"

#include <dirent.h>
#include <signal.h>

#include "lib/process/proc_pids.h"
#include "lib/process/process_stat.h"

/* Reads the kernel's list of the children of each thread. */
static void visit_listed(pid_t parent, children_visit_fn *visit, void *context)
{
	char path[320], word[16];
	struct dirent *entry;

	snprintf(path, sizeof(path), "/proc/%d/task", (int)parent);
	DIR *threads = small_file_opendir(path);
	while (threads && (entry = readdir(threads))) {
		snprintf(path, sizeof(path), "/proc/%d/task/%s/children", (int)parent, entry->d_name);
		FILE *list = entry->d_name[0] == '.' ? NULL : small_file_fopen(path);
		while (list && fscanf(list, "%15s", word) == 1)
			visit((pid_t)strtol(word, NULL, 10), context);
		if (list)
			fclose(list);
	}
	if (threads)
		closedir(threads);
}

/* For kernels without those lists. Slow: reads the parent of every process. */
static void visit_found(pid_t parent, children_visit_fn *visit, void *context)
{
	DIR *proc = small_file_opendir("/proc/.");
	struct dirent *entry;

	while (proc && (entry = readdir(proc))) {
		pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);
		struct process_stat st;

		if (pid > 0 && process_stat(pid, &st) && st.parent == parent)
			visit(pid, context);
	}
	if (proc)
		closedir(proc);
}

void children_visit(pid_t parent, children_visit_fn *visit, void *context)
{
	char none[1];

	if (!parent)
		return;
	if (small_file_read("/proc/thread-self/children", none, sizeof(none)) == 0)
		visit_listed(parent, visit, context);
	else
		visit_found(parent, visit, context);
}

pid_t descendant_pid(pid_t in_proc)
{
	static unsigned levels; /* namespaces from that of /proc to this one; 0: not known */
	pid_t pids[PID_LEVELS];

	if (!levels)
		levels = proc_pids(proc_self(), pids);
	if (levels <= 1 && proc_self() == getpid())
		return in_proc;
	return levels && proc_pids(in_proc, pids) >= levels ? pids[levels - 1] : 0;
}

static bool is_in_our_namespace(pid_t in_proc)
{
	char path[32], ours[32] = "", its[32] = "";

	snprintf(path, sizeof(path), "/proc/%d/ns/pid", (int)in_proc);
	return small_file_readlink(path, its, sizeof(its) - 1) > 0 &&
	       small_file_readlink("/proc/self/ns/pid", ours, sizeof(ours) - 1) > 0 && strcmp(its, ours) == 0;
}

pid_t proc_pid_of(pid_t pid)
{
	if (proc_is_ours())
		return pid;
	DIR *proc = small_file_opendir("/proc/.");
	pid_t found = 0;

	for (struct dirent *entry; !found && proc && (entry = readdir(proc));) {
		pid_t in_proc = (pid_t)strtol(entry->d_name, NULL, 10);

		found = is_in_our_namespace(in_proc) && descendant_pid(in_proc) == pid ? in_proc : 0;
	}
	if (proc)
		closedir(proc);
	return found;
}

void descendant_signal(pid_t in_proc, int sig)
{
	pid_t pid = descendant_pid(in_proc);

	if (pid)
		kill(pid, sig);
}

static void signal_child(pid_t in_proc, void *sig)
{
	descendant_signal(in_proc, *(const int *)sig);
}

void children_signal(int sig)
{
	children_visit(proc_self(), signal_child, &sig);
}
