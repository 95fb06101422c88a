/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/pool/pool_config.h"

#include <errno.h>

#include "lib/base/base.h"
#include "tools/paxshmd/pool/roster_file.h"

#define LEADER_LEASES 5u /* leader leases per host lease */
#define HEARTBEATS 10u   /* heartbeats per leader lease */
#define VOTER_CLAIMS 256u

/* ---- the configuration ---- */

static unsigned common_prefix(const uint8_t *x, const uint8_t *y, unsigned n_bits)
{
	for (unsigned n = 0; n < n_bits; n++)
		if ((x[n / 8] ^ y[n / 8]) & (0x80u >> n % 8))
			return n;
	return n_bits;
}

static unsigned common_bits(const union address *a, const union address *b)
{
	if (a->any.sa_family != b->any.sa_family)
		return 0;
	if (a->any.sa_family == AF_INET)
		return common_prefix((const uint8_t *)&a->v4.sin_addr, (const uint8_t *)&b->v4.sin_addr, 32);
	return common_prefix(a->v6.sin6_addr.s6_addr, b->v6.sin6_addr.s6_addr, 128);
}

/* Moves the address that shares the longest prefix with `reached` to the front, because an agent loses two seconds on
 * each address that it cannot reach. */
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

void pool_config_fill(struct config *c, const struct roster *r, const struct config_host *guest,
		      const union address *reached)
{
	struct server voter = r->servers[0];

	memcpy(c->cluster, r->cluster, sizeof(c->cluster));
	c->keys.n = 1;
	memcpy(c->keys.key[0], r->key, sizeof(r->key));
	c->is_open = 1;
	c->locks = r->locks;
	config_fit_long_keys(c);
	if (!guest) /* The voter serves no programs, and each claim's gate would cost memory and time at its start. */
		c->claims = VOTER_CLAIMS;
	c->host_lease_ms = r->lease_s * 1000;
	c->leader_lease_ms = c->host_lease_ms / LEADER_LEASES;
	c->heartbeat_ms = c->leader_lease_ms / HEARTBEATS;

	memset(c->hosts, 0, c->n_hosts * sizeof(c->hosts[0]));
	c->n_hosts = c->self = 0;
	if (guest)
		config_add_host(c, guest->id, guest->name, HOST_OBSERVER, guest->addresses, ADDRESSES_MAX);
	if (reached)
		prefer_nearest(voter.addresses, reached);
	config_add_host(c, voter.id, voter.host, HOST_VOTER, voter.addresses, ADDRESSES_MAX);
}

/* ---- changes ---- */

bool pool_config_has_same_hosts(const struct roster *a, const struct roster *b)
{
	const struct server *x = &a->servers[0], *y = &b->servers[0];

	return !strcmp(x->host, y->host) && addresses_same(x->addresses, y->addresses) &&
	       !memcmp(a->key, b->key, sizeof(a->key));
}

int pool_config_read_roster(const char *directory, const struct roster *known, struct roster *ret, char *why)
{
	char host[ROSTER_HOST_BYTES];
	int rc = roster_file_read(directory, ret, why);

	if (rc)
		return rc == -ENOENT ? because(why, rc, "the pool's directory %s was removed", directory) : rc;
	if (strcmp(ret->cluster, known->cluster) != 0)
		return because(
			why, -ECANCELED,
			"a process on %s has replaced the pool %s by a new one; the old one grants no more locks",
			roster_node_of(&ret->servers[0], host), pool_name(directory));
	if (ret->generation < known->generation)
		return because(why, -ERANGE,
			       "%s has reverted to an earlier state, as if from a backup, so fencing tokens could "
			       "repeat; create a new pool with paxctl serve %s --force",
			       directory, pool_name(directory));
	return 0;
}
