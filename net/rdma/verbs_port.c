/* SPDX-License-Identifier: Apache-2.0 */
/*
 * verbs_port: which port of a device has the IP address of a link, and whether it reaches the port of another host.
 *
 *     RoCE v2      the address is one of the port's GIDs; packets are routed as IP is
 *     InfiniBand   the address is this port's IPoIB address (ipoib.h); packets go to a LID, within one subnet
 */
#include "net/rdma/verbs_internal.h"

#include <arpa/inet.h>
#include <errno.h>

#include "lib/base/base.h"

#define GIDS_MAX 1024u

/* Returns the RoCE v2 GID of an address. For IPv4 that is the IPv4-mapped IPv6 address. */
static union ibv_gid gid_of(const union address *own)
{
	union ibv_gid gid = { .raw = { [10] = 0xff, [11] = 0xff } };

	if (own->any.sa_family == AF_INET6)
		memcpy(gid.raw, &own->v6.sin6_addr, sizeof(gid.raw));
	else
		memcpy(gid.raw + 12, &own->v4.sin_addr, 4);
	return gid;
}

static const struct ibv_gid_entry *find_gid(const struct ibv_gid_entry *table, ssize_t n, enum ibv_gid_type type,
					    const uint8_t gid[16])
{
	for (ssize_t i = 0; i < n; i++)
		if (table[i].gid_type == type && memcmp(table[i].gid.raw, gid, sizeof(table[i].gid.raw)) == 0)
			return &table[i];
	return NULL;
}

static bool has_infiniband(const struct ibv_gid_entry *table, ssize_t n)
{
	while (n > 0)
		if (table[--n].gid_type == IBV_GID_TYPE_IB)
			return true;
	return false;
}

/*
 * Finds the index of the interface's partition key. It prefers full membership, because two limited members cannot
 * reach each other.
 */
static bool find_partition(struct ibv_context *device, struct verbs_port *p)
{
	bool found = false;
	__be16 key;

	for (int i = 0; i < p->is.pkey_tbl_len && VERBS(ibv_query_pkey)(device, p->number, i, &key) == 0; i++) {
		if ((ntohs(key) & ~IPOIB_FULL_MEMBER) != p->ipoib.partition)
			continue;
		p->key_index = (uint16_t)i;
		found = true;
		if (ntohs(key) & IPOIB_FULL_MEMBER)
			break;
	}
	return found;
}

int verbs_port_find(struct ibv_context *device, const union address *own, struct ipoib *known, struct verbs_port *ret)
{
	struct ibv_gid_entry *table = calloc(GIDS_MAX, sizeof(*table));
	ssize_t n = table ? VERBS(_ibv_query_gid_table)(device, table, GIDS_MAX, 0, sizeof(*table)) : 0;
	const struct ibv_gid_entry *entry = find_gid(table, n, IBV_GID_TYPE_ROCE_V2, gid_of(own).raw);
	struct verbs_port p = { .is_infiniband = !entry };

	if (!entry && has_infiniband(table, n) &&
	    (ipoib_has(known, own) || VERBS_MOCK_OR(ipoib_find, ipoib_find)(own, known))) {
		p.ipoib = *known;
		entry = find_gid(table, n, IBV_GID_TYPE_IB, p.ipoib.gid);
	}
	if (entry) {
		p.gid = entry->gid;
		p.gid_index = (uint8_t)entry->gid_index;
		p.number = (uint8_t)entry->port_num;
	}
	free(table);
	/* Ports are counted from 1, and have no LID until a subnet manager has seen them. */
	if (!p.number || VERBS(ibv_query_port)(device, p.number, (struct _compat_ibv_port_attr *)&p.is))
		return -EADDRNOTAVAIL;
	if (p.is_infiniband && (!p.is.lid || !find_partition(device, &p)))
		return -EADDRNOTAVAIL;
	*ret = p;
	return 0;
}

const char *pair_cannot_reach(const struct verbs_pair *pair, const struct rdma_endpoint *endpoint,
			      const union address *host)
{
	const struct verbs_port *p = &pair->port;

	if (p->is_infiniband != (endpoint->lid != 0))
		return "one of the two hosts has InfiniBand at this address, the other one Ethernet";
	if (!p->is_infiniband)
		return memcmp(endpoint->gid, gid_of(host).raw, sizeof(endpoint->gid)) != 0
			       ? "the peer's RDMA device does not have the address of the link"
			       : NULL;
	if (!ipoib_is_neighbour(&p->ipoib, host) ||
	    memcmp(endpoint->gid, p->gid.raw, sizeof(p->gid.global.subnet_prefix)) != 0)
		return "the peer is in another IP subnet or InfiniBand subnet";
	return NULL;
}

struct ibv_ah_attr verbs_port_path(const struct verbs_port *p, const struct rdma_endpoint *to)
{
	struct ibv_ah_attr path = {
		.port_num = p->number,
		.dlid = to->lid,
		/* SR-IOV virtual functions require it. */
		.is_global = !p->is_infiniband || p->is.flags & IBV_QPF_GRH_REQUIRED,
		.grh = { .sgid_index = p->gid_index, .hop_limit = 64 },
	};

	memcpy(path.grh.dgid.raw, to->gid, sizeof(to->gid));
	return path;
}
