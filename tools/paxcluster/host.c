/* SPDX-License-Identifier: Apache-2.0 */
/* Hosts of a cluster: their keepers and agents, started, watched and ended. */
#define _GNU_SOURCE
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "lib/base/print.h"
#include "lib/base/small_file.h"
#include "lib/convention/starter_name.h"
#include "lib/process/process_role.h"
#include "tools/paxcluster/cluster.h"
#include "tools/paxcluster/launch.h"
#include "tools/paxcluster/say.h"

#define ASK_MS 10000 /* from SIGTERM to SIGKILL */
#define INSIST_MS 5000
#define LOOK_MS 20 /* the polling interval */
#define STARTER_MS 5000
#define CHILDREN (CLUSTER_SPACES + 8) /* of a keeper */
#define LOG_LINES 10u                 /* how much of the log is shown if an agent does not start */

struct process cluster_keeper(const struct cluster *c, unsigned n)
{
	struct process keeper = process_load(cluster_path(c, n, "keeper"));

	return process_alive(&keeper) ? keeper : (struct process){ 0 };
}

static bool has_role(const struct process *p, const char *role)
{
	struct process_stat st;

	return process_stat(p->pid, &st) && !strcmp(st.name, role);
}

/* A keeper's children are its agent, its fence and, for an ordinary user, the guard of its starter. */
static struct process keeper_child(const struct cluster *c, unsigned n, bool is_starter_guard)
{
	struct process keeper = cluster_keeper(c, n), children[CHILDREN];
	unsigned n_children = keeper.pid ? process_children(keeper.pid, children, CHILDREN) : 0;

	for (unsigned i = 0; i < n_children; i++)
		if (is_starter_guard ? has_role(&children[i], ROLE_STARTER_GUARD)
				     : process_has_option(&children[i], "--agent"))
			return children[i];
	return (struct process){ 0 };
}

struct process cluster_agent(const struct cluster *c, unsigned n)
{
	return keeper_child(c, n, false);
}

/* Waits for the children of a dead keeper, which exit by themselves: its agent and the keepers of spaces. Kills those
 * that are left after one common time limit. The fence stays for as long as a program needs it. */
static void end_orphans(const struct process *children, unsigned n)
{
	uint64_t deadline = paxshm_deadline_ms(INSIST_MS);

	for (unsigned i = 0; i < n; i++) {
		uint64_t now = paxshm_deadline_ms(0);
		struct process agent;

		if (has_role(&children[i], ROLE_FENCE) ||
		    process_wait_gone(&children[i], now < deadline ? (int)((deadline - now) / 1000000) : 0))
			continue;
		if (process_has_option(&children[i], "--space") && process_children(children[i].pid, &agent, 1))
			process_signal(&agent, SIGKILL);
		process_signal(&children[i], SIGKILL);
	}
}

static void end_keeper(const struct process *keeper, unsigned n)
{
	struct process children[CHILDREN];
	unsigned n_children = process_children(keeper->pid, children, CHILDREN);

	process_signal(keeper, SIGTERM);
	process_signal(keeper, SIGCONT);
	if (!process_wait_gone(keeper, ASK_MS)) {
		print_error("paxcluster: host%u did not exit within %d s and was killed\n", n, ASK_MS / 1000);
		process_signal(keeper, SIGKILL);
		process_wait_gone(keeper, INSIST_MS);
	}
	end_orphans(children, n_children);
}

int host_start(const struct cluster *c, unsigned n, bool bootstrap)
{
	const char *path = cluster_path(c, n, "keeper");
	pid_t pid = launch_keeper(c, n, bootstrap);

	if (pid < 0)
		return pid;
	/* This also finds a keeper that has exited already, which say_ended() needs. */
	struct process keeper = process_of_child(pid);
	int rc = process_save(&keeper, path);
	if (rc < 0) {
		say_unwritten(rc, path);
		end_keeper(&keeper, n); /* without the file, no later command could stop this keeper */
	}
	return rc;
}

void host_stop(const struct cluster *c, unsigned n)
{
	struct process keeper = cluster_keeper(c, n);

	if (keeper.pid)
		end_keeper(&keeper, n);
}

bool host_kill(const struct cluster *c, unsigned n, bool keeper)
{
	struct process p = keeper ? cluster_keeper(c, n) : cluster_agent(c, n), children[CHILDREN];
	unsigned n_children = keeper && p.pid ? process_children(p.pid, children, CHILDREN) : 0;

	if (!process_signal(&p, SIGKILL))
		return false;
	process_wait_gone(&p, INSIST_MS);
	end_orphans(children, n_children);
	return true;
}

/* Observers are stopped first, because a stopping host notifies the leader, and waits while there is no leader. */
void cluster_stop(const struct cluster *c)
{
	for (unsigned n = cluster_size(c); n >= 1; n--)
		host_stop(c, n);
}

/* Opens a read-only session on host n. Returns NULL if no agent answers. */
static paxshm_session *look_at(const struct cluster *c, unsigned n)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	paxshm_session *s;

	options.socket = cluster_path(c, n, "agent.sock");
	options.space = "default";
	options.flags = PAXSHM_LOOK;
	options.agent_timeout_ms = 1000;
	return paxshm_open(&s, &options) < 0 ? NULL : s;
}

bool host_status(const struct cluster *c, unsigned n, struct paxshm_status *ret)
{
	paxshm_session *s = look_at(c, n);

	*ret = (struct paxshm_status)PAXSHM_INIT(*ret);
	if (!s)
		return false;
	bool ok = paxshm_status(s, 0, ret) == 0;
	paxshm_close(s);
	return ok;
}

/* ---- waiting for a quorum ---- */

static void show_log(const struct cluster *c, unsigned n)
{
	char lines[LOG_LINES][1024];
	unsigned count = 0;
	FILE *log = fopen(cluster_path(c, n, "log"), "re");

	while (log && fgets(lines[count % LOG_LINES], sizeof(lines[0]), log))
		count++;
	if (log)
		fclose(log);
	print_error(count ? "paxcluster: the host's log ends with\n" : "paxcluster: the host's log is empty\n");
	for (unsigned i = count > LOG_LINES ? count - LOG_LINES : 0; i < count; i++)
		print_error("  %.*s\n", (int)strcspn(lines[i % LOG_LINES], "\n"), lines[i % LOG_LINES]);
}

/* If paxshmd has refused its command line, as a build without libconfuse does, prints the first line of its log, which
 * has the whole reason. Returns whether it printed. */
static bool say_refused(const struct cluster *c, unsigned n)
{
	char line[1024];

	if (small_file_read(cluster_path(c, n, "log"), line, sizeof(line)) < 0 ||
	    strncmp(line, "paxshmd: ", strlen("paxshmd: ")))
		return false;
	print_error("paxcluster: cannot start host%u: %.*s\n", n, (int)strcspn(line, "\n"), line);
	return true;
}

/* Prints that a host's keeper has ended and, if it was this process's child, how. */
static void say_ended(const struct cluster *c, unsigned n)
{
	struct process keeper = process_load(cluster_path(c, n, "keeper"));
	int status = 0;
	bool known = keeper.pid && waitpid(keeper.pid, &status, WNOHANG) == keeper.pid;

	if (known && WIFEXITED(status) && WEXITSTATUS(status) == EX_USAGE && say_refused(c, n))
		return;
	if (known && WIFSIGNALED(status))
		print_error("paxcluster: host%u was killed by signal %d (%s)\n", n, WTERMSIG(status),
			    strsignal(WTERMSIG(status)));
	else if (known)
		print_error("paxcluster: host%u has ended, with status %d\n", n, WEXITSTATUS(status));
	else
		print_error("paxcluster: host%u has ended\n", n);
	show_log(c, n);
}

static bool all_run(const struct cluster *c)
{
	for (unsigned n = 1; n <= cluster_size(c); n++)
		if (!cluster_keeper(c, n).pid) {
			say_ended(c, n);
			return false;
		}
	return true;
}

volatile sig_atomic_t cluster_interrupted;

static void pause_briefly(void)
{
	nanosleep(&(struct timespec){ .tv_nsec = LOOK_MS * 1000000 }, NULL);
}

/* Waits for the starter of host n, which the user's first command may need. A timeout is no error, because the cluster
 * is useful without starters. */
static void await_starter(const struct cluster *c, unsigned n, const char *host, uint64_t deadline_ns)
{
	struct process guard = geteuid() ? keeper_child(c, n, true) : (struct process){ 0 };
	paxshm_session *s = guard.pid ? look_at(c, n) : NULL;
	char name[STARTER_NAME_BYTES];

	if (!s)
		return;
	starter_name(geteuid(), host, name);
	while (paxshm_alive(s, name, strlen(name)) != 1 && process_alive(&guard) && !cluster_interrupted &&
	       paxshm_deadline_ms(0) < deadline_ns)
		pause_briefly();
	paxshm_close(s);
}

bool cluster_wait(const struct cluster *c, unsigned timeout_ms)
{
	uint64_t deadline = paxshm_deadline_ms(timeout_ms), starters_deadline = 0;

	for (unsigned n = 1; n <= cluster_size(c); n++) {
		struct paxshm_status status;

		while (!host_status(c, n, &status) || !status.quorum || !status.incarnation) {
			if (cluster_interrupted || !all_run(c))
				return false;
			if (paxshm_deadline_ms(0) >= deadline) {
				print_error("paxcluster: host%u has no quorum after %u s\n", n, timeout_ms / 1000);
				show_log(c, n);
				return false;
			}
			pause_briefly();
		}
		if (!starters_deadline)
			starters_deadline = paxshm_deadline_ms(STARTER_MS);
		await_starter(c, n, status.host, starters_deadline);
	}
	return true;
}
