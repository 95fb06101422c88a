/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/pool/voter.h"

#include <errno.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "lib/job/advice.h"
#include "lib/job/job_names.h"
#include "lib/process/fork.h"
#include "lib/process/process_role.h"
#include "net/paxos/drift.h"
#include "shm/sys.h"
#include "tools/paxshmd/common/files.h"
#include "tools/paxshmd/disk/journal_file.h"
#include "tools/paxshmd/common/journal_link.h"
#include "tools/paxshmd/parent/keeper_child.h"
#include "tools/paxshmd/pool/member.h"
#include "tools/paxshmd/pool/owner_file.h"
#include "tools/paxshmd/pool/pool_log.h"
#include "tools/paxshmd/pool/roster_file.h"

#define PARENT_FD 3
#define SILENT_GRANTS 20u

struct voter {
	struct voter_plan plan;
	struct ownership ownership;
	char data[CONFIG_PATH];
	struct roster roster;
	uint64_t opens_ns; /* the locks of a replaced cluster may be held until then; 0: not known yet */
	union address addresses[ADDRESSES_MAX];
	struct config config;
	struct keeper_child keeper;
	int link_fd; /* of common/journal_link.h; -1: the keeper has not been started */
	bool has_reported;
	unsigned unanswered; /* grants since the last report */
	struct pool_log log;
	struct journal_report outcome; /* for the parent: only the error and why */
};

/* ---- the roster ---- */

static int read_roster(struct voter *v)
{
	char why[CONFIG_WHY];
	struct roster next;
	int rc = member_read_roster(v->plan.folder, &v->roster, &next, why);

	if (rc)
		return rc == -ENOENT || rc == -ESTALE || rc == -EPROTONOSUPPORT ? -ECANCELED : rc;
	if (next.servers[0].state != v->roster.servers[0].state)
		return -ECANCELED;
	v->roster = next;
	if (!v->opens_ns)
		v->opens_ns = sys_boot_ns() + (next.is_founded ? 0 : next.wait_s * NS_PER_S);
	return 0;
}

/* Also later, because an earlier owner that was frozen may still write its own address. */
static int publish(struct voter *v, char *why)
{
	struct roster next = v->roster;
	int rc;

	roster_set_voter(&next, next.servers[0].state, v->addresses);
	next.is_founded = true;
	if (v->roster.is_founded && member_has_same_hosts(&v->roster, &next))
		return 0;
	rc = roster_file_write(v->plan.folder, &v->roster, &next, why);
	if (journal_file_free_space(v->data, rc))
		rc = roster_file_write(v->plan.folder, &v->roster, &next, why);
	v->roster.servers[0] = next.servers[0];
	if (!rc)
		v->roster = next;
	return rc == -EEXIST ? 0 : rc; /* the next round tries again */
}

/* ---- the keeper ---- */

/* Returns the socket of the first address. The agent itself listens at the others. */
static int open_port(struct voter *v, char *why)
{
	struct interfaces own;
	int rc = interfaces_listen(&own, &v->plan.listen, why);

	if (rc == -ENODEV && !v->plan.listen.name[0]) { /* a laptop without a network */
		strcpy(v->plan.listen.name, "lo");
		rc = interfaces_listen(&own, &v->plan.listen, why);
	}
	if (rc)
		return rc;
	for (unsigned i = 0; i < MIN(own.n, ADDRESSES_MAX); i++)
		v->addresses[i] = own.at[i].address;
	return interfaces_keep(&own, 0);
}

static int start_keeper(struct voter *v, char *why)
{
	const char *beside = v->plan.guest_socket;
	struct roster own = v->roster;
	int ends[2], peer_fd = open_port(v, why);

	if (peer_fd < 0)
		return peer_fd;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends))
		return because(why, -errno, "cannot start the pool's voter: %s", strerror(errno));
	v->link_fd = ends[0];
	roster_set_voter(&own, own.servers[0].state, v->addresses);
	member_configure(&v->config, &own, NULL, NULL);
	snprintf(v->config.socket, sizeof(v->config.socket), "%.*s/" JOB_VOTER_SOCKET,
		 (int)(strrchr(beside, '/') - beside), beside);
	return keeper_child_start_voter(&v->keeper, &v->config, peer_fd, ends[1], why);
}

static int grant(struct voter *v)
{
	const struct ownership *o = &v->ownership;
	struct journal_grant g = { o->limit_ns, o->name.count, o->name.journal, o->name.slot, "" };
	bool starts = v->link_fd < 0;
	char why[CONFIG_WHY];

	if (sys_boot_ns() < v->opens_ns)
		return 0;
	if (starts && (v->outcome.error = start_keeper(v, v->outcome.why)))
		return v->outcome.error;
	/* The agent reports whenever its limit has passed. One that hangs must not keep other jobs from the pool. */
	if (++v->unanswered > SILENT_GRANTS + v->config.heartbeat_ms / (OWNERSHIP_RENAME_NS / NS_PER_MS))
		return -ETIMEDOUT;
	memcpy(g.directory, v->data, sizeof(g.directory));
	send(v->link_fd, &g, sizeof(g),
	     MSG_NOSIGNAL | MSG_DONTWAIT); /* a full socket has enough for the agent to read */
	if (starts)
		return v->outcome.error = publish(v, v->outcome.why);
	(void)publish(v, why);
	pool_log_flush(&v->log);
	return 0;
}

static void take_reports(struct voter *v, struct owner_name *ret)
{
	struct journal_report report;

	while (sys_recv_fds(v->link_fd, &report, sizeof(report), NULL, 0, NULL, MSG_DONTWAIT) == sizeof(report)) {
		if (report.error)
			v->outcome = report;
		else
			*ret = (struct owner_name){ .journal = report.journal, .slot = report.slot };
		v->has_reported = true;
		v->unanswered = 0;
	}
}

static int await(struct voter *v, struct owner_name *ret)
{
	struct pollfd p[] = { { .fd = PARENT_FD, .events = POLLIN },
			      { .fd = v->keeper.fd, .events = POLLIN },
			      { .fd = v->link_fd, .events = POLLIN } };
	uint64_t now_ns = sys_boot_ns(), left_ns = v->ownership.wake_ns - MIN(v->ownership.wake_ns, now_ns);
	char why[CONFIG_WHY];

	poll(p, ARRAY_LEN(p), (int)((left_ns + NS_PER_MS - 1) / NS_PER_MS));
	take_reports(v, ret);
	if (p[1].revents && !v->has_reported) { /* after that, the next voter may do better */
		v->outcome.error = keeper_child_failed(&v->keeper, why);
		because(v->outcome.why, 0, "the pool's voter cannot start: %s (see %s)", why, v->log.path);
	}
	return p[0].revents || p[1].revents ? -ECANCELED : 0;
}

/* An agent that waits for a grant finds the end of its socket. */
static int stop_keeper(struct voter *v, struct owner_name *ret)
{
	shutdown(v->link_fd, SHUT_WR);
	keeper_child_stop(&v->keeper);
	take_reports(v, ret);
	return 0;
}

/* ---- the process ---- */

static int carry_out(struct voter *v, struct owner_name *ret)
{
	const struct ownership *o = &v->ownership;

	switch (o->task) {
	case OWNERSHIP_LIST: return owner_file_list(v->data, ret);
	case OWNERSHIP_RENAME: return owner_file_rename(v->data, &o->name, &o->next);
	case OWNERSHIP_SYNC: return owner_file_sync(v->data);
	case OWNERSHIP_ROSTER: return read_roster(v);
	case OWNERSHIP_GRANT: return grant(v);
	case OWNERSHIP_WAIT: return await(v, ret);
	case OWNERSHIP_STOP: return stop_keeper(v, ret);
	case OWNERSHIP_END: break;
	}
	return 0;
}

static void run(struct voter *v)
{
	struct ownership *o = &v->ownership;
	uint64_t self;
	int rc = sys_random(&self, sizeof(self));

	if (rc || (rc = pool_log_open(&v->log, v->plan.folder, "voter"))) {
		v->outcome.error = because(v->outcome.why, rc, "cannot start the pool's voter: %s", strerror(-rc));
		return;
	}
	config_job(&v->config);
	for (ownership_init(o, self | 1, drift_bound(v->config.drift_ppm), v->plan.slot); o->task != OWNERSHIP_END;) {
		struct ownership_result result = { 0 };

		result.error = carry_out(v, &result.name);
		result.now_ns = sys_boot_ns();
		ownership_step(o, &result);
	}
	pool_log_flush(&v->log);
	if (o->state == OWNERSHIP_LOST) /* the successor may have removed the files that this voter misses */
		v->outcome.error = 0;
	if (o->error && !read_roster(v)) /* else the pool was replaced, which the parent finds out by itself */
		v->outcome.error = because(v->outcome.why, o->error, "cannot acquire the pool's file in %s/owner: %s%s",
					   v->data, strerror(-o->error), o->error == -ENOENT ? "; " ADVICE_FORCE : "");
}

static _Noreturn void become_voter(const struct voter_plan *plan, int parent_fd)
{
	static struct voter v; /* large */
	int fds[] = { FD_NULL, FD_NULL, FD_NULL, [PARENT_FD] = parent_fd };

	if (!fork_keep_fds(fds, ARRAY_LEN(fds)))
		_exit(EXIT_FAILURE);
	prctl(PR_SET_NAME, ROLE_POOL_OWNER);
	v.plan = *plan;
	v.roster = *plan->roster;
	v.link_fd = v.keeper.fd = -1;
	roster_file_data_path(plan->folder, v.roster.servers[0].state, v.data);
	run(&v);
	send(PARENT_FD, &v.outcome, sizeof(v.outcome), MSG_NOSIGNAL | MSG_DONTWAIT);
	_exit(EXIT_SUCCESS);
}

/* ---- in the parent ---- */

void voter_child_start(struct voter_child *v, const struct voter_plan *plan)
{
	if (v->pid)
		return;
	pid_t pid = fork_with_socket(FORK_SURVIVES, SOCK_SEQPACKET, &v->fd);

	if (pid == 0)
		become_voter(plan, v->fd);
	v->pid = MAX(pid, 0);
}

int voter_child_poll(struct voter_child *v, char *why)
{
	struct journal_report outcome = { 0 };

	if (!v->pid || (recv(v->fd, &outcome, sizeof(outcome), MSG_DONTWAIT) < 0 && errno == EAGAIN))
		return 0;
	voter_child_stop(v);
	return outcome.error ? because(why, outcome.error, "%s", outcome.why) : 0;
}

void voter_child_stop(struct voter_child *v)
{
	if (!v->pid)
		return;
	shutdown(v->fd, SHUT_WR);
	waitpid(v->pid, NULL, 0);
	close(v->fd);
	v->pid = 0;
}
