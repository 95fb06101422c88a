/* SPDX-License-Identifier: Apache-2.0 */
/*
 * server_attend: what a server does while its keeper runs.
 *
 * The roster only lists the desired voters. The agents move to that list through their log, as after a change of a
 * configuration file. So a wrong choice here can cost availability, but cannot give a lock to two holders.
 */
#include <errno.h>

#include "lib/base/base.h"
#include "shm/sys.h"
#include "tools/paxshmd/disk/era_file.h"
#include "tools/paxshmd/pool/roster_file.h"
#include "tools/paxshmd/serve/internal.h"

#define TICK_MS 500 /* well within ROSTER_NOTICE_S */
#define STARTING_TICK_MS 100

struct attendance {
	struct serve *serve;
	struct paxshm_status status; /* zeroed if the agent does not answer */
	uint64_t ready_ns;           /* when this host last had a lease */
	bool has_told_ready, has_told_waiting;
	int told_error;

	uint64_t generation;                 /* of the roster to which present_ns belongs */
	uint64_t present_ns[ROSTER_SERVERS]; /* when the leader last had no reason to miss each server */
};

static const struct roster *roster_of(const struct attendance *a)
{
	return &a->serve->member.join.roster;
}

static uint64_t lease_ns(const struct attendance *a)
{
	return roster_of(a)->lease_s * NS_PER_S;
}

/* The file system may recover, so the server goes on. */
static void warn_once(struct attendance *a, int rc, const char *consequence)
{
	if (rc && rc != a->told_error && rc != -EEXIST)
		server_tell(a->serve, "warning: %s%s", a->serve->why, consequence);
	a->told_error = rc;
}

/* ---- a new cluster ---- */

/* Tokens rise across a restart only if the era file exists, and a founder votes before it has written that. */
static int finish_founding(struct attendance *a)
{
	struct serve *s = a->serve;
	struct roster next = *roster_of(a);
	struct era_entry own, found;
	char path[PATH_MAX];

	if (sys_now_ns() < s->opens_ns)
		return 0;
	if (!era_file_begin(&s->config, &own, path) && era_file_read(path, &own, &found) > 0 && found.history) {
		next.is_founded = true;
		return server_change_roster(a->serve, &next);
	}
	if (sys_now_ns() < MAX(s->opens_ns, join_deadline_ns(&s->member.join)))
		return 0;
	return because(s->why, -ETIMEDOUT, "the agent has not written %s; %s says why", path, s->log.path);
}

/* ---- the voters ---- */

/* While voters change, a spare may still be a voter in force. */
static enum presence find_presence(struct attendance *a, unsigned index, bool voters_change)
{
	const struct server *other = &roster_of(a)->servers[index];
	int link = paxshm_link(a->serve->keeper.session, other->id);
	bool is_present = other->id == a->status.host_id || (link > 0 && !other->has_ended);
	uint64_t now_ns = sys_now_ns();

	if (is_present || (voters_change && !other->is_voter) || a->generation != roster_of(a)->generation)
		a->present_ns[index] = now_ns;
	if (is_present)
		return SERVER_PRESENT;
	/* A change of voters waits until the lost host is declared down, and the reload would restart that wait. */
	return now_ns - a->present_ns[index] < lease_ns(a) * 3 / 2 ? SERVER_AWAY : SERVER_LOST;
}

/* Only the leader chooses: it is in a majority, and has a link to every server. */
static int choose_voters(struct attendance *a)
{
	struct paxshm_next change = PAXSHM_INIT(change);
	enum presence presence[ROSTER_SERVERS];
	struct roster next = *roster_of(a);
	bool voters_change;

	if (!a->status.quorum || a->status.leader_id != a->status.host_id) {
		a->generation = 0;
		return 0;
	}
	voters_change = paxshm_next_voters(a->serve->keeper.session, &change);
	for (unsigned i = 0; i < next.n_servers; i++)
		presence[i] = find_presence(a, i, voters_change);
	a->generation = next.generation;
	return roster_choose_voters(&next, presence) ? server_change_roster(a->serve, &next) : 0;
}

/* No leader may be left to make this spare a voter. But it can continue a voter that has ended. */
static bool should_continue_voter(const struct attendance *a, const struct server *own)
{
	const struct roster *r = roster_of(a);

	for (unsigned i = 0; i < r->n_servers; i++)
		if (r->servers[i].is_voter && r->servers[i].has_ended)
			return !own->is_voter && a->status.role == HOST_OBSERVER;
	return false;
}

/* ---- the user ---- */

static void tell_state(struct attendance *a, bool is_ready)
{
	const struct serve *s = a->serve;
	char voters[JOIN_HOSTS_TEXT];

	if (is_ready)
		a->ready_ns = sys_now_ns();
	if (is_ready && !a->has_told_ready) {
		server_tell(s, "serving %s on %s; jobs join with: paxctl job --join %s -- COMMAND", s->name,
			    s->self.host, s->name);
		a->has_told_ready = true;
		a->has_told_waiting = false;
	} else if (sys_now_ns() - a->ready_ns > join_patience_ns(roster_of(a)) && !a->has_told_waiting) {
		server_tell(
			s,
			"warning: %s grants no locks until a majority of its voters can be reached: %s; start paxctl "
			"serve there, or replace the cluster with --force",
			s->name, join_voter_hosts(roster_of(a), voters));
		a->has_told_waiting = true;
		a->has_told_ready = false;
	}
}

/* ---- each tick ---- */

/* Whoever removes the folder may create another cluster of this name next. A later version may have done so. */
static bool ends_cluster(int rc)
{
	return rc == -ENOENT || rc == -ECANCELED || rc == -ESTALE || rc == -EPROTONOSUPPORT;
}

static int tick(struct attendance *a)
{
	struct serve *s = a->serve;
	int rc = server_follow_roster(s), own = server_find_self(s, roster_of(a));
	bool is_ready;

	if (ends_cluster(rc))
		return rc;
	if (rc) {
		warn_once(a, rc, ". This server renews no leases while it cannot follow the roster");
		return 0;
	}
	is_ready = server_ask_agent(s, &a->status);
	if (own < 0 || should_continue_voter(a, &roster_of(a)->servers[own]))
		return -EAGAIN;
	if (!roster_of(a)->is_founded) {
		rc = finish_founding(a);
		return rc == -EEXIST ? 0 : rc;
	}
	tell_state(a, is_ready);
	rc = choose_voters(a);
	warn_once(a, rc, "");
	return 0;
}

int server_attend(struct serve *s)
{
	struct attendance a = { .serve = s, .ready_ns = sys_now_ns() };
	int rc;

	if (s->options.starter) {
		keeper_child_close_session(&s->keeper);
		starter_guard_start(&s->starter, &s->config, s->listen_fd); /* see predecessor.h */
	}
	while (!(rc = tick(&a)) &&
	       !(rc = server_wait(s, a.has_told_ready || a.has_told_waiting ? TICK_MS : STARTING_TICK_MS)))
		;
	return rc;
}
