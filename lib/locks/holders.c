/* SPDX-License-Identifier: Apache-2.0 */
/*
 * holders: paxshm_holders() lists all holders of a lock from shared memory: first the processes of this host, then the
 * other hosts, whose processes are not known here. A semaphore has one entry for each permit.
 */
#include <errno.h>

#include "lib/session/absent.h"
#include "lib/session/files.h"
#include "lib/session/owner.h"

#define TRIES 100u

struct sharers {
	const struct table_wait *hosts; /* or permits; newest first */
	struct claim_seen *claims;      /* of this host; oldest first */
	uint32_t n_hosts, n_claims;
};

static void add_sharers(const struct paxshm_session *s, const struct sharers *all, struct answers *l)
{
	struct paxshm_who who;

	for (uint32_t i = 0; i < all->n_claims; i++)
		if (who_from_claim(s, &all->claims[i], &who))
			answers_add(l, &who, sizeof(who));
	for (uint32_t i = 0; i < all->n_hosts; i++)
		if (all->hosts[i].host != s->tables->self) {
			who_from_host(s, all->hosts[i].host, &who);
			answers_add(l, &who, sizeof(who));
		}
}

/* Adds one permit. A permit of this host shows no process while the agent is granting or releasing it. */
static void add_permit(const struct paxshm_session *s, const struct sharers *all, const struct table_wait *permit,
		       struct answers *l)
{
	struct paxshm_who who;

	who_from_host(s, permit->host, &who);
	for (uint32_t i = 0; i < all->n_claims && permit->host == s->tables->self; i++)
		if (all->claims[i].permit && permit_number(all->claims[i].since_ns) == permit_number(permit->base))
			who_from_claim(s, &all->claims[i], &who);
	who.token = permit->base;
	answers_add(l, &who, sizeof(who));
}

static void add_permits(const struct paxshm_session *s, const struct sharers *all, struct answers *l)
{
	for (uint32_t i = all->n_hosts; i--;)
		if (all->hosts[i].host == s->tables->self)
			add_permit(s, all, &all->hosts[i], l);
	for (uint32_t i = all->n_hosts; i--;)
		if (all->hosts[i].host != s->tables->self)
			add_permit(s, all, &all->hosts[i], l);
}

static int add_shared(const struct paxshm_session *s, const void *key, uint32_t len, const struct lock_value *value,
		      const struct table_wait *hosts, struct answers *l)
{
	struct sharers all = { .hosts = hosts, .n_hosts = MIN(value->holders, HOSTS_MAX) };
	uint32_t n = 0;

	for (uint32_t i = 0; i < all.n_hosts && !n; i++)
		if (hosts[i].host == s->tables->self)
			n = sharers_here(s, key, len, NULL, 0) + 1;
	all.claims = calloc(n + 1u, sizeof(*all.claims));
	if (!all.claims)
		return -ENOMEM;
	if (n)
		all.n_claims = MIN(sharers_here(s, key, len, all.claims, n), n);
	(lock_value_limit(value) ? add_permits : add_sharers)(s, &all, l);
	free(all.claims);
	return (int)l->n;
}

int paxshm_holders(paxshm_session *s, const void *key, size_t len, struct paxshm_who *ret_who, size_t max)
{
	s = absent_follow(s);
	struct table_wait hosts[HOSTS_MAX];
	enum owner_seen seen = OWNER_MOVED;
	struct lock_value value;
	struct gate_shown shown;
	struct paxshm_who who;
	int rc = files_check_key(&s, key, len);

	if (rc)
		return rc;
	if (max && (!ret_who || ret_who->size < sizeof(*ret_who)))
		return -EINVAL;
	if (session_poll_ended(s))
		return -ENOTCONN;

	struct answers l = { .at = (unsigned char *)ret_who, .stride = max ? ret_who->size : 0, .max = max };

	for (unsigned i = 0; i < TRIES && seen == OWNER_MOVED; i++) {
		rc = table_read_holders(s->tables, key, (uint32_t)len, &value, hosts, ARRAY_LEN(hosts));
		if (rc == -EAGAIN)
			continue;
		if (rc != 1)
			return rc;
		if (value.holders)
			return add_shared(s, key, (uint32_t)len, &value, hosts, &l);
		seen = owner_read(s, &value, &who, &shown);
	}
	if (rc < 0)
		return rc;
	if (seen != OWNER_NONE) { /* OWNER_MOVED after all tries means that this host is releasing the delegation. */
		host_name(s, who.host_id, who.host);
		answers_add(&l, &who, sizeof(who));
	}
	return (int)l.n;
}
