/* SPDX-License-Identifier: Apache-2.0 */
/* config_defaults: the defaults, and what the command line shares with the file. It needs no parser. */
#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/lease_times.h"
#include "net/loop/loop.h"
#include "tools/paxshmd/config/config.h"

static void set_defaults(struct config *ret)
{
	ret->size = sizeof(*ret);
	ret->engine = LOOP_AUTO;
	ret->locks = 65536;
	ret->heartbeat_ms = 20;
	ret->leader_lease_ms = 200;
	ret->host_lease_ms = DEFAULT_LEASE_MS;
	ret->drift_ppm = 1000;
	ret->handover_max = 64;
	ret->handover_ms = 10;
	ret->keep_ms = 30000;
	ret->relay_group = RELAY_GROUP_MAX;
	ret->space_idle_ms = 300000;
}

void config_defaults(struct config *ret)
{
	memset(ret, 0, sizeof(*ret));
	set_defaults(ret);
}

void config_job(struct config *ret)
{
	ASSERT(!ret->size);
	set_defaults(ret);
	ret->lean = 1;
	ret->locks = 16384;
	ret->priority = PRIORITY_NORMAL;
	ret->priority_origin = PRIORITY_GIVEN;
	/* The job's ranks may keep all cores busy, so the leader may wait long for a core and needs a longer lease. */
	ret->heartbeat_ms = 200;
	ret->leader_lease_ms = 2000;
}

struct config_host *config_add_host(struct config *c, uint16_t id, const char *name, enum host_role role,
				    const union address *addresses, unsigned n)
{
	struct config_host *h = &c->hosts[c->n_hosts];

	ASSERT(c->n_hosts < CONFIG_HOSTS);
	ASSERT(n <= ADDRESSES_MAX);
	c->n_hosts++;
	*h = (struct config_host){ .id = id, .role = (uint8_t)role };
	snprintf(h->name, sizeof(h->name), "%s", name);
	for (unsigned i = 0; i < n; i++)
		h->addresses[i] = addresses[i];
	h->address_len = address_size(&h->addresses[0]);
	address_text(&h->addresses[0], h->address_text);
	return h;
}

void config_single(struct config *ret)
{
	config_defaults(ret);
	ret->single = 1;
	ret->n_hosts = 1;
	ret->hosts[0].id = 1;
	ret->hosts[0].role = HOST_VOTER;
	snprintf(ret->cluster, sizeof(ret->cluster), "single");
	gethostname(ret->hosts[0].name, sizeof(ret->hosts[0].name) - 1);
	if (!ret->hosts[0].name[0])
		snprintf(ret->hosts[0].name, sizeof(ret->hosts[0].name), "localhost");
}

int config_engine(const char *word, uint8_t *ret)
{
	if (!strcasecmp(word, "auto"))
		*ret = LOOP_AUTO;
	else if (!strcasecmp(word, "io_uring"))
		*ret = LOOP_URING;
	else if (!strcasecmp(word, "epoll"))
		*ret = LOOP_EPOLL;
	else
		return -EINVAL;
	return 0;
}

bool config_needs_shell(const char *path)
{
	for (const char *at = path; (at = strchr(at, '$')); at++)
		if ((at == path || at[-1] == '/') && (isalpha((unsigned char)at[1]) || (at[1] && strchr("_{(", at[1]))))
			return true;
	return path[0] == '~';
}
