/* SPDX-License-Identifier: Apache-2.0 */
/* config_hosts: expands a host section into its hosts, each with a name, an id and an address of its own. */
#include <stdio.h>
#include <string.h>

#include "tools/common/hostlist.h"
#include "tools/paxshmd/config/config_internal.h"

#define ITEM_BYTES 256u /* more than any name or address may have */

/* How many names a list has, or -1. */
static int count_list(unsigned line, const char *what, const char *list)
{
	const char *why;
	int count;

	if (!list[0])
		return config_wrong(line, "%s is empty; give it a value", what);
	count = hostlist_count(list, &why);
	return count < 0 ? config_wrong(line, "%s \"%s\": %s", what, list, why) : count;
}

static int check_ids(const struct config_entry *e, int count)
{
	if (!e->id_line)
		return config_wrong(e->line, "host \"%s\" has no id; add id = N, its own number from 1 to %u", e->names,
				    CONFIG_HOSTS);
	if (e->id < 1 || e->id > (long)CONFIG_HOSTS)
		return config_wrong(e->id_line, "host \"%s\": id %ld is out of range; choose one from 1 to %u",
				    e->names, e->id, CONFIG_HOSTS);
	if (e->id + count - 1 > (long)CONFIG_HOSTS)
		return config_wrong(e->id_line,
				    "host \"%s\": its %d hosts would get the ids %ld to %ld, and the highest id is %u; "
				    "begin lower, or name fewer hosts",
				    e->names, count, e->id, e->id + count - 1, CONFIG_HOSTS);
	return 0;
}

static int check_addresses(const struct config_entry *e, int count)
{
	int addresses;

	if (e->port_line && e->address_line)
		return config_wrong(
			e->port_line,
			"host \"%s\" has both a port and an address; write the port in the address, as HOST:PORT",
			e->names);
	if (e->port_line && (e->port < 1 || e->port > UINT16_MAX))
		return config_wrong(e->port_line, "host \"%s\": %ld is not a port; choose one from 1 to 65535",
				    e->names, e->port);
	if (!e->address_line)
		return 0;
	addresses = count_list(e->address_line, "address", e->addresses);
	if (addresses < 0)
		return -1;
	if (addresses != count)
		return config_wrong(
			e->address_line,
			"host \"%s\": the number of hosts, %d, differs from the number of addresses, %d; give each "
			"host one address, like \"192.0.2.[1-4]:7411\", or remove the address to use the hosts' names",
			e->names, count, addresses);
	return 0;
}

static int take_name(struct config_host *h, const struct config_entry *e, unsigned index)
{
	char name[ITEM_BYTES];

	hostlist_name(e->names, index, name, sizeof(name));
	if (config_take_name(e->line, "the host's name", name, h->name, sizeof(h->name)))
		return -1;
	/* A name with a space can serve for --host, but not as an address. */
	if (strpbrk(name, e->address_line ? "*?{}" : "*?{} "))
		return config_wrong(
			e->line,
			"host \"%s\" is neither a name nor a host list; write a list like \"login,node[01-16]\"",
			e->names);
	return 0;
}

static int take_address(struct config_host *h, const struct config_entry *e, unsigned index)
{
	char address[ITEM_BYTES];

	if (e->address_line)
		hostlist_name(e->addresses, index, address, sizeof(address));
	else
		snprintf(address, sizeof(address), "%s:%ld", h->name, e->port_line ? e->port : CONFIG_PORT);
	h->line = e->address_line ? e->address_line : e->line;
	return config_take_name(h->line, "address", address, h->address_text, sizeof(h->address_text));
}

static int check_unique(const struct config *c, const struct config_host *h, const struct config_entry *e)
{
	for (const struct config_host *other = c->hosts; other < c->hosts + c->n_hosts; other++) {
		if (!strcmp(other->name, h->name))
			return config_wrong(e->line, "host \"%s\" is named twice; give each host one entry", h->name);
		if (other->id == h->id)
			return config_wrong(e->id_line,
					    "host \"%s\": id %u belongs to host \"%s\" already; give each host its own "
					    "id from 1 to %u",
					    h->name, h->id, other->name, CONFIG_HOSTS);
		if (config_same_place(other, h))
			return config_wrong(h->line,
					    "host \"%s\": address %s belongs to host \"%s\" already; give each host "
					    "its own address or port",
					    h->name, h->address_text, other->name);
	}
	return 0;
}

int config_add_hosts(struct config *c, const struct config_entry *e, bool *mute)
{
	int count = count_list(e->line, "the host's name", e->names);

	if (count < 0 || check_ids(e, count) || check_addresses(e, count))
		return -1;
	for (unsigned i = 0; i < (unsigned)count; i++) {
		struct config_host h = { .id = (uint16_t)(e->id + i),
					 .role = e->observers ? HOST_OBSERVER : HOST_VOTER };

		/* The name of another observer need not resolve: observers connect to voters. */
		if (take_name(&h, e, i) || take_address(&h, e, i) || config_locate(&h, !e->observers, mute) ||
		    check_unique(c, &h, e))
			return -1;
		c->hosts[c->n_hosts++] = h; /* ids are unique, so the array has room */
	}
	return 0;
}
