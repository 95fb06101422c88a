/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/pool/joined_job.h"

#include <errno.h>
#include <poll.h>
#include <sys/wait.h>

#include "lib/core/session.h"
#include "lib/job/batch_job.h"
#include "shm/state/host_table.h"
#include "shm/sys.h"
#include "tools/paxshmd/agent.h"
#include "tools/paxshmd/common/keeper_ipc.h"
#include "tools/paxshmd/pool/create.h"
#include "tools/paxshmd/pool/member.h"
#include "tools/paxshmd/pool/roster_file.h"

#define TICK_NS (100 * NS_PER_MS) /* a tick reads only shared memory */
#define QUICK_TICK_NS (10 * NS_PER_MS)
#define PAUSE_MAX_NS (2 * NS_PER_S)
#define READ_RARELY_NS (30 * NS_PER_S)
#define ABSENT_NS (5 * NS_PER_S)      /* for a pool that is just being created */
#define UNANSWERED_NS (15 * NS_PER_S) /* far longer than a change of voter */
#define QUERY_MIN_MS 300u
#define QUERY_MAX_MS 3000u
#define LATE_NS NS_PER_S           /* a renewal */
#define STUCK_NS (500 * NS_PER_MS) /* a command */
#define RANK_NS (400 * NS_PER_MS)  /* then twice as many hosts watch the owner file */
#define VOTER_AGAIN_NS (3 * NS_PER_S)
#define LEAVE_NS (5 * NS_PER_S)

static void tell_once(struct joined_job *j, int rc, const char *before, const char *text)
{
	char line[2 * CONFIG_WHY];

	snprintf(line, sizeof(line), "%s%s", before, text);
	if (rc != j->told)
		j->tell(j->context, line);
	j->told = rc;
}

static void try_voter(struct joined_job *j, uint64_t slot)
{
	if (roster_has_journal(&j->join.roster) && sys_now_ns() >= j->voter_again_ns)
		voter_child_start(&j->voter, &(struct voter_plan){ j->join.folder, &j->join.roster, j->config->socket,
								   j->listen, slot });
}

/* The pause grows, because a thousand jobs may be waiting. */
static uint64_t pause_ns(uint64_t since_ns, uint64_t least_ns)
{
	uint64_t ns = (sys_now_ns() - since_ns) / 16;

	return MIN(MAX(ns, least_ns), PAUSE_MAX_NS);
}

/* ---- joining ---- */

/* Other observers connect to this one in the network in which it reaches the leader. The job does not need their links,
 * so loopback will do if it cannot listen there. The last port of a range is left to the voter. */
static int listen_for_observers(const struct joined_job *j, struct interfaces *ret, char *why)
{
	struct interface_choice choice = j->listen;
	bool has_port = !choice.first_port || choice.last_port-- > choice.first_port;

	if (!choice.name[0])
		choice.only = interfaces_address_towards(&j->join.reached);
	int rc = -EADDRINUSE;

	if (has_port && (choice.name[0] || address_size(&choice.only)))
		rc = interfaces_listen(ret, &choice, why);
	if (!rc || (choice.name[0] && rc != -EADDRINUSE))
		return rc;
	return interfaces_listen(ret, &(struct interface_choice){ .name = "lo" }, why);
}

static int start_keeper(struct joined_job *j, char *why)
{
	struct config_host self = { .id = j->join.id };
	struct interfaces own;
	int rc = listen_for_observers(j, &own, why);

	if (rc)
		return rc;
	if (j->listen.name[0])
		j->join.reached = own.at[0].address;
	memcpy(self.name, j->join.name, sizeof(self.name));
	self.addresses[0] = own.at[0].address;
	member_configure(j->config, &j->join.roster, &self, &j->join.reached);
	return keeper_child_start(j->keeper, j->config, false, interfaces_keep(&own, 0), why);
}

static int create(struct joined_job *j, struct roster *r, char *why)
{
	const char *folder = j->join.folder;
	char text[CONFIG_WHY];
	int rc;

	if (batch_job_id() && pool_would_be_local(folder))
		return because(
			why, -EXDEV,
			"%s is on a file system that only this node has, so each node would get a pool of its own; "
			"set PAXSHM_POOL to a path on a shared one. If all jobs run on this node, create the pool "
			"outside a job: paxctl lock key -- true",
			folder);
	rc = pool_create(folder, r, &(struct pool_settings){ 0 }, why);
	because(text, 0, "created the pool %s", folder);
	if (!rc)
		j->tell(j->context, text);
	return rc;
}

static int find_pool(struct joined_job *j, char *why)
{
	struct roster r;
	int rc = roster_file_read(j->join.folder, &r, why);

	if (rc == -ENOENT && j->mode == JOIN_CREATES && !j->join.roster.generation)
		rc = create(j, &r, why);
	else if (!rc && j->mode != JOIN_LOOKS && pool_may_convert(&r))
		rc = pool_convert(j->join.folder, &r, j->is_server ? 0 : POOL_LEASE_S, why);
	if (rc)
		return rc;
	if (r.generation != j->join.roster.generation)
		j->unanswered_ns = 0;
	j->join.roster = r;
	return 0;
}

static int ask(struct joined_job *j, char *why)
{
	uint64_t asked_ns = sys_now_ns(), waited_ms = (asked_ns - j->begun_ns) / NS_PER_MS;
	int rc = join_ask(&j->join, j->node, (unsigned)MIN(MAX(waited_ms / 2, QUERY_MIN_MS), QUERY_MAX_MS), why);

	if (!rc && j->needs_name && strcmp(j->join.name, j->node) != 0)
		rc = because(why, -EADDRINUSE, "the pool still has a host %s", j->node);
	if (!rc)
		j->join.ticket = 0; /* a host that asks again has found this id in use */
	if (rc != -EHOSTUNREACH)
		j->unanswered_ns = 0;
	else if (!j->unanswered_ns)
		j->unanswered_ns = asked_ns;
	if (rc == -EHOSTUNREACH || rc == -EINPROGRESS)
		try_voter(j, 0);
	if (rc == -EUSERS || rc == -EADDRINUSE || (rc == -EINPROGRESS && j->join.roster.wait_s))
		tell_once(j, rc, "waiting: ", why);
	return rc;
}

/* Until when joining goes on after this error. Servers of 0.3.0 need a host lease and a leader lease to restart. */
static uint64_t join_deadline_ns(const struct joined_job *j, int rc)
{
	const struct roster *r = &j->join.roster;
	uint64_t unanswered_ns = roster_has_journal(r) ? UNANSWERED_NS : (2ull * r->lease_s + 5) * NS_PER_S;
	uint64_t end_ns = j->timeout_ns == NEVER ? NEVER : j->begun_ns + j->timeout_ns;

	switch (rc) {
	case -ENOENT: return j->mode == JOIN_LOOKS ? 0 : MIN(end_ns, j->begun_ns + ABSENT_NS);
	case -EHOSTUNREACH: return MIN(end_ns, j->unanswered_ns + unanswered_ns);
	case -EEXIST:
	case -EINPROGRESS:
	case -EADDRINUSE:
	case -EUSERS: return end_ns;
	default: return 0;
	}
}

static int join(struct joined_job *j, char *why)
{
	int rc = voter_child_poll(&j->voter, why);

	if (rc)
		return rc;
	rc = find_pool(j, why);
	if (!rc)
		rc = ask(j, why);
	j->read_ns = sys_now_ns();
	j->tick_ns = j->read_ns + (rc ? pause_ns(j->begun_ns, QUICK_TICK_NS) : TICK_NS);
	j->progress = (struct joined_progress){ .renewed_ns = j->read_ns, .applied_ns = j->read_ns };
	if (rc)
		return j->read_ns < join_deadline_ns(j, rc) ? 0 : rc;
	return start_keeper(j, why);
}

/* ---- as a guest ---- */

struct census {
	unsigned hosts, rank; /* registered guests; those with a lower id than this one */
};

static struct census count_guests(const struct joined_job *j)
{
	const struct tables *t = j->keeper->session ? j->keeper->session->tables : NULL;
	struct census c = { 0 };

	for (uint16_t host = ROSTER_VOTER_ID + 1; t && host < t->n_hosts; host++) {
		c.hosts += host_table_alive(t, host) != 0;
		c.rank = host < t->self ? c.hosts : c.rank;
	}
	return c;
}

/* A voter that is frozen, or whose node is lost, keeps its link. It shows by a late renewal or a stuck command. */
static bool voter_answers(struct joined_job *j, const struct paxshm_status *st, uint64_t now_ns)
{
	struct paxshm_next next = PAXSHM_INIT(next);
	struct joined_progress *p = &j->progress;
	paxshm_session *s = j->keeper->session;

	ASSERT(s); /* the keeper is ready */
	if (st->lease_until_ns != p->lease_until_ns)
		p->renewed_ns = now_ns;
	if (st->applied != p->applied || !atom_load_relaxed(&tables_names(s->tables)->commands_in_flight))
		p->applied_ns = now_ns;
	p->lease_until_ns = st->lease_until_ns;
	p->applied = st->applied;
	return st->leader_id && paxshm_link(s, (uint16_t)st->leader_id) > 0 && !paxshm_next_voters(s, &next) &&
	       now_ns - p->renewed_ns < st->host_lease_ns / LEASE_RENEWALS + LATE_NS &&
	       now_ns - p->applied_ns < STUCK_NS;
}

static int follow_roster(struct joined_job *j, char *why)
{
	struct config_host self = j->config->hosts[j->config->self];
	struct roster *known = &j->join.roster, next;
	int rc = member_read_roster(j->join.folder, known, &next, why);

	if (!rc && j->outage_ns && j->mode != JOIN_LOOKS && pool_may_convert(&next))
		rc = pool_convert(j->join.folder, &next, 0, why);
	if (!rc && next.is_founded && !member_has_same_hosts(known, &next)) {
		member_configure(j->config, &next, &self, &j->join.reached);
		rc = keeper_child_reload(j->keeper, j->config, why);
		j->outage_ns = j->outage_ns ? sys_now_ns() : 0;
	}
	if (!rc)
		*known = next;
	return rc;
}

/* The lowest ids go first, so that a thousand guests do not all watch the owner file. They may be dead. */
static uint64_t voter_delay_ns(const struct joined_job *j, unsigned rank)
{
	uint64_t ns = 0;

	for (; rank > 1 && !j->is_server; rank /= 2)
		ns += RANK_NS;
	return ns;
}

/* All guests share one file server, so together they read at most a thousand times a second. */
static int handle_outage(struct joined_job *j, uint64_t applied, uint64_t now_ns, char *why)
{
	struct census c = count_guests(j);
	uint64_t interval_ns = pause_ns(j->outage_ns, QUICK_TICK_NS + c.hosts * NS_PER_MS);
	int rc;

	j->tick_ns = now_ns + MIN(interval_ns, TICK_NS);
	if (now_ns - j->read_ns < interval_ns)
		return 0;
	j->read_ns = now_ns;
	rc = follow_roster(j, why);
	if (!rc && sys_now_ns() >= j->outage_ns + voter_delay_ns(j, c.rank))
		try_voter(j, applied);
	return rc;
}

static int follow(struct joined_job *j, char *why)
{
	struct paxshm_status st = PAXSHM_INIT(st);
	char voters[JOIN_HOSTS_TEXT];
	bool is_ready = keeper_child_is_ready(j->keeper);
	uint64_t now_ns = sys_now_ns();
	int rc = voter_child_poll(&j->voter, j->trouble);

	if (rc) {
		tell_once(j, rc, "warning: ", j->trouble);
		j->voter_again_ns = now_ns + VOTER_AGAIN_NS; /* another job may do better */
	}
	j->tick_ns = now_ns + TICK_NS;
	if (j->keeper->session)
		paxshm_status(j->keeper->session, 0, &st);
	j->was_registered |= st.incarnation != 0;
	if (!j->was_registered && now_ns - j->begun_ns >= j->timeout_ns)
		return because(why, -ETIMEDOUT, "the pool's voter on %s has not registered this host in time%s%s",
			       join_voter_hosts(&j->join.roster, voters), *j->trouble ? ": " : "", j->trouble);
	if (is_ready && voter_answers(j, &st, now_ns)) {
		j->outage_ns = 0;
		j->told = 0;
		*j->trouble = '\0';
		if (now_ns - j->read_ns < READ_RARELY_NS)
			return 0;
		j->read_ns = now_ns;
		rc = follow_roster(j, why);
	} else {
		j->outage_ns = j->outage_ns ? j->outage_ns : now_ns;
		rc = handle_outage(j, st.applied, now_ns, why);
	}
	/* A job goes on without its home directory, as long as it has a lease. */
	if (rc == -ECANCELED || (rc == -ENOENT && (j->is_server || !is_ready)))
		return -ESTALE;
	return j->is_server && (rc == -ESTALE || rc == -EPROTONOSUPPORT) ? rc : 0;
}

/* ---- the calls ---- */

int joined_job_tick(struct joined_job *j, char *why)
{
	if (sys_now_ns() < j->tick_ns)
		return 0;
	if (!j->begun_ns)
		j->begun_ns = sys_now_ns();
	return j->keeper->pid ? follow(j, why) : join(j, why);
}

int joined_job_wait_ms(const struct joined_job *j)
{
	uint64_t now_ns = sys_now_ns();

	return j->tick_ns > now_ns ? (int)((j->tick_ns - now_ns) / NS_PER_MS) + 1 : 0;
}

int joined_job_keeper_ended(struct joined_job *j, char *why)
{
	int rc = keeper_child_failed(j->keeper, why), status = j->keeper->status;
	bool has_lost_id = WIFEXITED(status) && WEXITSTATUS(status) == AGENT_EXIT_FATAL;

	if (j->was_registered)
		j->begun_ns = sys_now_ns();
	if (!has_lost_id || sys_now_ns() - j->begun_ns >= j->timeout_ns)
		return rc;
	j->was_registered = false;
	j->tick_ns = sys_now_ns() + pause_ns(j->begun_ns, TICK_NS);
	return 0;
}

void joined_job_await_voter(struct joined_job *j)
{
	uint64_t until_ns = sys_now_ns() + LEAVE_NS;
	char why[CONFIG_WHY];

	while (j->keeper->pid && j->was_registered && !follow(j, why) && j->outage_ns && !*j->trouble &&
	       sys_now_ns() < until_ns && !poll(&(struct pollfd){ j->keeper->fd, POLLIN, 0 }, 1, joined_job_wait_ms(j)))
		;
}

void joined_job_end(struct joined_job *j)
{
	voter_child_stop(&j->voter);
}
