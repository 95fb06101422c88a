/* SPDX-License-Identifier: Apache-2.0 */
/*
 * waiters: paxshm_waiters() and paxshm_name_waiters() list the waiters for a lock or a name from shared memory. First
 * come the sessions of this host, which wait at the gate or through the agent, then the hosts in the lock's queue.
 */
#include <errno.h>

#include "lib/names/name.h"
#include "lib/session/absent.h"
#include "lib/session/files.h"
#include "lib/session/owner.h"

static void add_waiter(struct answers *l, struct paxshm_waiter *w)
{
	w->size = sizeof(*w);
	answers_add(l, w, sizeof(*w));
}

#define TRIES 100u

struct awaited { /* the lock or name whose waiters are listed */
	const struct tables *table;
	const void *key;
	uint32_t len;
	bool is_name;
};

/* ---- this host ---- */

static void add_session(const struct paxshm_session *s, const struct gate_waiter *sleeper, struct answers *l)
{
	struct paxshm_waiter w = {
		.mode = PAXSHM_EX, /* readers wait through the agent */
		.who = { .size = sizeof(w.who),
			 .host_id = s->tables->self,
			 .since_ns = since_checked(s->tables, sleeper->since_ns) },
	};

	/* The order matters: if the waiter is still queued afterwards, the row that was read belongs to its session. */
	if (!who_from_session(s, sleeper->slot, &w.who) || !gate_still_waits(&s->view, sleeper))
		return;
	host_name(s, w.who.host_id, w.who.host);
	add_waiter(l, &w);
}

static void add_claim(const struct paxshm_session *s, const struct claim_seen *claim, struct answers *l)
{
	struct paxshm_waiter w = { .mode = claim->mode, .limit = claim->permit ? permit_number(claim->since_ns) : 0 };

	if (who_from_claim(s, claim, &w.who))
		add_waiter(l, &w);
}

/* This host's waiters at the gate and through the agent. Each list is sorted oldest first. */
struct here {
	struct gate_waiter *sleepers;
	struct claim_seen *claims;
	uint32_t n_sleepers, n_claims;
};

static void add_by_age(const struct paxshm_session *s, const struct here *h, struct answers *l)
{
	for (uint32_t i = 0, k = 0; i < h->n_sleepers || k < h->n_claims;)
		if (k == h->n_claims || (i < h->n_sleepers && h->sleepers[i].since_ns <= h->claims[k].since_ns))
			add_session(s, &h->sleepers[i++], l);
		else
			add_claim(s, &h->claims[k++], l);
}

/* Reads the sessions that wait through the agent, and returns their number. */
static uint32_t read_claims(const struct paxshm_session *s, const struct awaited *a, struct claim_seen *ret,
			    uint32_t max)
{
	return (a->is_name ? table_read_name_claims : table_read_claims)(s->tables, a->key, a->len, CLAIM_SHOWN_WAITS,
									 ret, max);
}

/* Adds this host's waiters, at the gate (0 if there is none) and through the agent. Returns their number, or
 * -ENOMEM. */
static int add_here(const struct paxshm_session *s, uint32_t gate, const struct awaited *a, struct answers *l)
{
	uint32_t in_queue = gate ? waiters_at_gate(s, gate) : 0, claims = read_claims(s, a, NULL, 0);
	struct here h = { .n_sleepers = (uint32_t)MIN(answers_room(l), in_queue),
			  .n_claims = (uint32_t)MIN(answers_room(l), claims) };

	if (!h.n_sleepers && !h.n_claims)
		return (int)(in_queue + claims);
	h.sleepers = malloc((h.n_sleepers + 1ul) * sizeof(*h.sleepers));
	h.claims = malloc((h.n_claims + 1ul) * sizeof(*h.claims));
	if (h.sleepers && h.claims) {
		if (gate)
			h.n_sleepers = gate_read_queue(&s->view, gate, h.sleepers, h.n_sleepers, &in_queue);
		claims = read_claims(s, a, h.claims, h.n_claims);
		h.n_claims = MIN(h.n_claims, claims);
		add_by_age(s, &h, l);
	}
	bool ok = h.sleepers && h.claims;
	free(h.sleepers);
	free(h.claims);
	return ok ? (int)(in_queue + claims) : -ENOMEM;
}

/* ---- other hosts ---- */

/* Returns whether a queued host is still up. The entry of a lost host stays in the queue until it is swept or reaches
 * the head. */
static bool is_alive(const struct paxshm_session *s, const struct table_wait *wait)
{
	if (wait->host >= s->tables->n_hosts)
		return false;
	const struct host_row *host = tables_host(s->tables, wait->host);

	return atom_load_acquire(&host->incarnation) == wait->incarnation && !atom_load_acquire(&host->down);
}

/* Returns how many hosts wait in the lock's queue, or -EAGAIN, -ENETUNREACH. */
static int add_hosts(const struct paxshm_session *s, const struct awaited *a, struct answers *l)
{
	struct table_wait queue[HOSTS_MAX];
	int n = -EAGAIN, lost = 0;

	for (unsigned i = 0; i < TRIES && n == -EAGAIN; i++)
		n = table_read_queue(a->table, a->key, a->len, queue, ARRAY_LEN(queue));
	for (int i = 0; i < MIN(n, (int)ARRAY_LEN(queue)); i++) {
		struct paxshm_waiter w = {
			.mode = queue[i].mode,
			.limit = lock_wait_access(&queue[i]).limit,
			.who = { .size = sizeof(w.who), .host_id = queue[i].host },
		};

		if (!is_alive(s, &queue[i])) {
			lost++;
			continue;
		}
		host_name(s, w.who.host_id, w.who.host);
		add_waiter(l, &w);
	}
	return n - lost;
}

static int read_waiters(struct paxshm_session *s, const struct awaited *a, struct paxshm_waiter *ret_waiters,
			size_t max)
{
	int rc, here;

	if (max && (!ret_waiters || ret_waiters->size < sizeof(*ret_waiters)))
		return -EINVAL;
	if (session_poll_ended(s))
		return -ENOTCONN;

	struct answers l = { .at = (unsigned char *)ret_waiters, .stride = max ? ret_waiters->size : 0, .max = max };

	rc = a->is_name ? 0 : table_read_own_gate(s->tables, a->key, a->len);
	if (rc < 0)
		return rc;
	here = add_here(s, (uint32_t)rc, a, &l);
	if (here < 0)
		return here;
	/* Waiters may have left since they were counted. If the array had room for all, the number written is the exact
	 * one. */
	if (answers_room(&l))
		here = (int)l.n;
	rc = add_hosts(s, a, &l);
	return rc < 0 ? rc : here + rc;
}

int paxshm_waiters(paxshm_session *s, const void *key, size_t len, struct paxshm_waiter *ret_waiters, size_t max)
{
	s = absent_follow(s);
	int rc = files_check_key(&s, key, len);

	if (rc)
		return rc;
	return read_waiters(s, &(const struct awaited){ .table = s->tables, .key = key, .len = (uint32_t)len },
			    ret_waiters, max);
}

int paxshm_name_waiters(paxshm_session *s, const void *key, size_t len, struct paxshm_waiter *ret_waiters, size_t max)
{
	s = absent_follow(s);
	int rc = session_check_key(s, key, len);

	if (rc)
		return rc;
	const struct awaited a = {
		.table = &tables_names(s->tables)->table, .key = key, .len = (uint32_t)len, .is_name = true
	};
	return read_waiters(s, &a, ret_waiters, max);
}
