/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/pool/member.h"

#include <errno.h>
#include <string.h>
#include <sys/wait.h>

#include "lib/base/base.h"
#include "net/paxos/drift.h"
#include "shm/sys.h"
#include "tools/paxshmd/common/keeper_ipc.h"
#include "tools/paxshmd/pool/roster_file.h"

#define LEADER_LEASES 5u /* in a host lease */
#define HEARTBEATS 10u   /* in a leader lease */

/* ---- the configuration ---- */

static unsigned common_bits(const union address *a, const union address *b)
{
	bool is_v4 = a->any.sa_family == AF_INET;
	const uint8_t *x = is_v4 ? (const uint8_t *)&a->v4.sin_addr : a->v6.sin6_addr.s6_addr;
	const uint8_t *y = is_v4 ? (const uint8_t *)&b->v4.sin_addr : b->v6.sin6_addr.s6_addr;
	unsigned n = 0;

	if (a->any.sa_family != b->any.sa_family)
		return 0;
	while (n < (is_v4 ? 32u : 128u) && !((x[n / 8] ^ y[n / 8]) & 0x80u >> n % 8))
		n++;
	return n;
}

/* An agent waits two seconds for an address that it cannot reach, so the one in the network of `reached` goes first. */
static void prefer_nearest(union address addresses[ADDRESSES_MAX], const union address *reached)
{
	union address nearest;
	unsigned best = 0;

	for (unsigned i = 1; i < addresses_count(addresses); i++)
		if (common_bits(&addresses[i], reached) > common_bits(&addresses[best], reached))
			best = i;
	nearest = addresses[best];
	memmove(addresses + 1, addresses, best * sizeof(nearest));
	addresses[0] = nearest;
}

static void add_server(struct config *c, struct server s, const union address *reached)
{
	char name[NAME_BYTES];

	prefer_nearest(s.addresses, reached);
	config_add_host(c, s.id, roster_server_name(s.host, name), s.is_voter ? HOST_VOTER : HOST_OBSERVER, s.addresses,
			ADDRESSES_MAX);
}

void member_configure(struct member *m, const union address *addresses, unsigned n)
{
	const struct join *j = &m->join;
	const struct roster *r = &j->roster;
	int own = roster_find(r, m->state);
	struct config *c = m->config;

	memcpy(c->cluster, r->cluster, sizeof(c->cluster));
	c->keys.n = 1;
	memcpy(c->keys.key[0], r->key, sizeof(r->key));
	c->is_open = 1;
	c->locks = r->locks;
	c->host_lease_ms = r->lease_s * 1000;
	c->leader_lease_ms = c->host_lease_ms / LEADER_LEASES;
	c->heartbeat_ms = c->leader_lease_ms / HEARTBEATS;
	if (m->state)
		roster_file_state_path(j->folder, m->state, c->state);

	memset(c->hosts, 0, c->n_hosts * sizeof(c->hosts[0]));
	c->n_hosts = c->self = 0;
	config_add_host(c, j->id, j->name, own >= 0 && r->servers[own].is_voter ? HOST_VOTER : HOST_OBSERVER, addresses,
			n);
	for (unsigned i = 0; i < r->n_servers; i++)
		if (r->servers[i].id != j->id)
			add_server(c, r->servers[i], &j->reached);
}

/* ---- changes ---- */

static bool same_hosts(const struct roster *a, const struct roster *b)
{
	for (unsigned i = 0; i < MIN(a->n_servers, b->n_servers); i++) {
		const struct server *x = &a->servers[i], *y = &b->servers[i];

		if (x->id != y->id || x->is_voter != y->is_voter || strcmp(x->host, y->host) != 0 ||
		    !addresses_same(x->addresses, y->addresses))
			return false;
	}
	return a->n_servers == b->n_servers;
}

int member_apply(struct member *m, const struct roster *next, char *why)
{
	struct config_host self = m->config->hosts[m->config->self];
	struct roster before = m->join.roster;
	int rc;

	m->join.roster = *next;
	if (same_hosts(&before, next))
		return 0;
	member_configure(m, self.addresses, ADDRESSES_MAX);
	rc = keeper_child_reload(m->keeper, m->config, why);
	if (rc)
		m->join.roster = before;
	return rc;
}

int member_follow(struct member *m, char *why)
{
	uint64_t begun_ns = sys_boot_ns();
	struct roster next;
	int rc = roster_file_read(m->join.folder, &next, why);

	if (rc)
		return rc;
	if (strcmp(next.cluster, m->join.roster.cluster) != 0)
		return because(
			why, -ECANCELED,
			"paxctl serve on %s has replaced the cluster %s by a new one; the old one grants no more "
			"locks",
			next.servers[0].host, pool_name(m->join.folder));
	if (next.generation < m->join.roster.generation)
		return because(why, -ESTALE,
			       "%s has gone back to an earlier state, as if from a backup, so fencing tokens could "
			       "repeat; create a new cluster with paxctl serve %s --force",
			       m->join.folder, pool_name(m->join.folder));
	/* A cluster that replaces this one was written after `begun_ns`, and counts its wait by another clock. */
	keeper_child_renew_until(
		m->keeper, begun_ns + paxos_less_drift(ROSTER_NOTICE_S * NS_PER_S, drift_bound(m->config->drift_ppm)));
	return member_apply(m, &next, why);
}

/* ---- failures ---- */

bool member_has_lost_id(const struct member *m)
{
	return WIFEXITED(m->keeper->status) && WEXITSTATUS(m->keeper->status) == AGENT_EXIT_FATAL;
}

int member_explain_unregistered(const struct member *m, char *why)
{
	char voters[JOIN_HOSTS_TEXT];

	return because(why, -ETIMEDOUT,
		       "the cluster %s has not registered this host in time; check that paxctl serve is running on %s, "
		       "and that no host is overloaded",
		       pool_name(m->join.folder), join_voter_hosts(&m->join.roster, voters));
}
