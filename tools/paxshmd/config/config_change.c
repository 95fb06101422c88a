/* SPDX-License-Identifier: Apache-2.0 */
/* config_change: which settings can change while paxshmd runs, and what is remembered of an earlier file. */
#include <string.h>

#include "lib/base/base.h"
#include "tools/paxshmd/config/config.h"

static const struct config_host *host_of(const struct config *c, uint16_t id)
{
	for (unsigned i = 0; i < c->n_hosts; i++)
		if (c->hosts[i].id == id)
			return &c->hosts[i];
	return NULL;
}

/* The remedies for a refused reload. A setting on which all hosts must agree cannot be changed by a rolling restart,
 * because no majority would keep its state. */
#define BY_RESTART " cannot change while paxshmd runs: restart paxshmd, one voter at a time: see SIGNALS in paxshmd(8)"
#define BY_ONE_EDIT \
	" needs a restart, which ends its sessions. Change only one voter's address in each edit: see admin.md"
#define BY_BOOTSTRAP \
	" cannot change in a running cluster, because all hosts must agree on it. Warning: a change needs a new " \
	"cluster, which restarts the fencing tokens (CHANGING CLUSTER-WIDE SETTINGS in paxshmd(8))"

#define BY_STOPPING \
	" cannot change while paxshmd runs: stop paxshmd on all hosts, change it there, and start them again"

/* Whether this host's address, and each voter's address that is resolved in `now`, is resolved in `next`. Otherwise a
 * reload would lose links. */
static bool resolves_as_many(const struct config *next, const struct config *now)
{
	for (unsigned i = 0; i < next->n_hosts; i++) {
		const struct config_host *before = host_of(now, next->hosts[i].id);

		if (before && before->address_len && !next->hosts[i].address_len && next->hosts[i].role == HOST_VOTER)
			return false;
	}
	return next->hosts[next->self].address_len || next->single;
}

struct fixed {
	bool same;
	const char *name, *text;
};

#define FIXED(name, remedy) name, name remedy

/* Returns the first fixed setting that differs. Its name is NULL if none does. */
static struct fixed find_fixed(const struct config *now, const struct config *next)
{
	const struct config_host *self = &now->hosts[now->self], *then = &next->hosts[next->self];
	const struct fixed fixed[] = {
		{ !strcmp(now->cluster, next->cluster) && now->single == next->single, FIXED("cluster", BY_BOOTSTRAP) },
		{ now->default_is_user == next->default_is_user, FIXED("default_space", BY_STOPPING) },
		{ now->locks == next->locks, FIXED("locks", BY_BOOTSTRAP) },
		{ now->leader_lease_ms == next->leader_lease_ms, FIXED("leader_lease_ms", BY_BOOTSTRAP) },
		{ now->host_lease_ms == next->host_lease_ms, FIXED("host_lease_ms", BY_BOOTSTRAP) },
		{ now->drift_ppm == next->drift_ppm, FIXED("drift_ppm", BY_BOOTSTRAP) },
		{ !strcmp(now->socket, next->socket), FIXED("socket", BY_RESTART) },
		{ !strcmp(now->state, next->state), FIXED("state", BY_RESTART) },
		{ now->claims == next->claims, FIXED("claims", BY_RESTART) },
		{ now->sessions == next->sessions, FIXED("sessions", BY_RESTART) },
		{ self->id == then->id && !strcmp(self->name, then->name),
		  FIXED("this host's name or id", BY_RESTART) },
		/* The address behind a name may change: the agent follows it. */
		{ !strcmp(self->address_text, then->address_text) || addresses_same(self->addresses, then->addresses),
		  FIXED("this host's address", BY_ONE_EDIT) },
	};
	unsigned i = 0;

	while (i < ARRAY_LEN(fixed) && fixed[i].same)
		i++;
	return i < ARRAY_LEN(fixed) ? fixed[i] : (struct fixed){ 0 };
}

const char *config_fixed(const struct config *now, const struct config *next)
{
	const char *text = find_fixed(now, next).text;

	return text || resolves_as_many(next, now)
		       ? text
		       : "the address of a host cannot be resolved now: send SIGHUP again when the name server answers";
}

const char *config_misfit(const struct config *now, const struct config *next)
{
	return find_fixed(now, next).name;
}

struct voter_list config_voters(const struct config *c)
{
	struct voter_list l = { 0 };

	for (unsigned i = 0; i < c->n_hosts && l.n < VOTERS_MAX; i++)
		if (c->hosts[i].role == HOST_VOTER)
			voter_list_toggle(&l, c->hosts[i].id);
	return l;
}

unsigned config_known_hosts(const struct config *c)
{
	unsigned n = c->n_hosts;

	while (n < CONFIG_HOSTS && c->hosts[n].id)
		n++;
	return n;
}

void config_remember(struct config *next, const struct config *now)
{
	unsigned known = config_known_hosts(now), at = next->n_hosts;

	if (next->is_open) /* An open cluster reuses the ids of hosts that have left. */
		return;
	for (unsigned i = 0; i < known && at < CONFIG_HOSTS; i++)
		if (!host_of(next, now->hosts[i].id))
			next->hosts[at++] = now->hosts[i];
}
