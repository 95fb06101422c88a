/* SPDX-License-Identifier: Apache-2.0 */
/*
 * server_hand_over: an only voter that is stopped makes a spare the voter first, so that the cluster keeps its locks,
 * values and counters.
 *
 * The two exchange their roles in the roster, and their agents follow through the log, as in any change of voters. So
 * the spare votes only when it has all that was agreed. If that does not happen in time, the voter takes its role
 * back before it ends. Then the spare continues it with a new era, as if there had been no attempt.
 */
#include <errno.h>

#include "lib/base/base.h"
#include "shm/sys.h"
#include "tools/paxshmd/serve/internal.h"

#define POLL_MS 20
#define RELINK_NS (3 * NS_PER_S) /* a reload of either agent interrupts the link to the spare */
#define SAME_STOP_NS NS_PER_S    /* timeout(1) sends its signal twice */

struct hand_over {
	struct serve *serve;
	struct paxshm_status status;
	uint64_t changing_ns;              /* when the voters were last seen to change */
	char successor[ROSTER_HOST_BYTES]; /* "": this server has not chosen one */
};

static const struct roster *roster_of(const struct hand_over *h)
{
	return &h->serve->member.join.roster;
}

static int make_only_voter(struct hand_over *h, unsigned index)
{
	struct roster next = *roster_of(h);

	for (unsigned i = 0; i < next.n_servers; i++)
		next.servers[i].is_voter = i == index;
	return server_change_roster(h->serve, &next);
}

/* The index of another server that runs and has this role; -1: there is none. */
static int find_other(const struct hand_over *h, bool is_voter, bool must_be_linked)
{
	const struct roster *r = roster_of(h);

	for (unsigned i = 0; i < r->n_servers; i++) {
		const struct server *other = &r->servers[i];

		if (other->id != h->serve->self.id && other->is_voter == is_voter && !other->has_ended &&
		    (!must_be_linked || paxshm_link(h->serve->keeper.session, other->id) > 0))
			return (int)i;
	}
	return -1;
}

/* The roster makes this server the voter. A change towards it must end first, or it would need both servers. */
static int choose_successor(struct hand_over *h)
{
	struct paxshm_next change = PAXSHM_INIT(change);
	int spare = find_other(h, false, true), rc;

	if (find_other(h, false, false) < 0)
		return 0;
	if (paxshm_next_voters(h->serve->keeper.session, &change) > 0) {
		h->changing_ns = sys_now_ns();
		return -EAGAIN;
	}
	if (spare < 0 || !h->status.quorum || h->status.leader_id != h->status.host_id)
		return sys_now_ns() < h->changing_ns + RELINK_NS ? -EAGAIN : 0;
	if (h->successor[0]) /* it is being stopped, too, and has handed back */
		return 0;
	rc = make_only_voter(h, (unsigned)spare);
	if (rc)
		return rc == -EEXIST ? -EAGAIN : rc;
	memcpy(h->successor, roster_of(h)->servers[spare].host, sizeof(h->successor));
	server_tell(h->serve, "handing %s over to the server on %s", h->serve->name, h->successor);
	return -EAGAIN;
}

/* 0: this server may end; -EAGAIN: not yet; or another -errno. */
static int go_on(struct hand_over *h)
{
	struct serve *s = h->serve;
	int rc, own;

	server_ask_agent(s, &h->status);
	if (h->successor[0] && h->status.role == HOST_OBSERVER)
		return 0;
	rc = server_follow_roster(s);
	if (rc)
		return rc;
	own = server_find_self(s, roster_of(h));
	if (own < 0 || roster_count_voters(roster_of(h)) != 1)
		return 0;
	if (roster_of(h)->servers[own].is_voter)
		return choose_successor(h);
	if (!h->successor[0])
		return 0;
	if (find_other(h, true, false) < 0)
		return because(s->why, -ESRCH, "that server has ended, too");
	return -EAGAIN;
}

static void take_role_back(struct hand_over *h)
{
	int own;

	do {
		if (server_follow_roster(h->serve))
			return;
		own = server_find_self(h->serve, roster_of(h));
	} while (own >= 0 && roster_count_voters(roster_of(h)) == 1 && make_only_voter(h, (unsigned)own) == -EEXIST);
}

void server_hand_over(struct serve *s)
{
	uint64_t begun_ns = sys_now_ns();
	struct hand_over h = { .serve = s, .changing_ns = begun_ns };
	int rc;

	while ((rc = go_on(&h)) == -EAGAIN) {
		rc = server_wait(s, POLL_MS);
		if (rc == -EINTR && sys_now_ns() < begun_ns + SAME_STOP_NS)
			rc = 0;
		if (rc == -EINTR)
			because(s->why, rc, "another signal has stopped this server");
		else if (!rc && sys_now_ns() >= begun_ns + join_patience_ns(roster_of(&h)))
			rc = because(s->why, -ETIMEDOUT, "the voters did not change in time (see %s)", s->log.path);
		if (rc)
			break;
	}
	if (!rc || !h.successor[0])
		return;
	server_tell(s, "warning: the server on %s has not taken over, so the locks and values of %s may be lost: %s",
		    h.successor, s->name, s->why);
	take_role_back(&h);
}
