/* SPDX-License-Identifier: Apache-2.0 */
#include "net/rdma/ipoib.h"

#include <net/if_arp.h>
#include <netpacket/packet.h>
#include <stddef.h>
#include <string.h>

#define HARDWARE_BYTES 20u
#define GID_AT 4u
#define KEY_AT 8u

static const uint8_t *bytes_of(const union address *a, size_t *ret_len)
{
	*ret_len = a->any.sa_family == AF_INET6 ? sizeof(a->v6.sin6_addr) : sizeof(a->v4.sin_addr);
	return a->any.sa_family == AF_INET6 ? a->v6.sin6_addr.s6_addr : (const uint8_t *)&a->v4.sin_addr;
}

static bool agree(const union address *a, const union address *b, const union address *mask)
{
	size_t len;
	const uint8_t *bits = bytes_of(mask, &len), *x = bytes_of(a, &len), *y = bytes_of(b, &len);

	if (a->any.sa_family != b->any.sa_family)
		return false;
	for (size_t i = 0; i < len; i++)
		if ((x[i] ^ y[i]) & bits[i])
			return false;
	return true;
}

static union address address_from(const struct sockaddr *from, sa_family_t family)
{
	union address a = { 0 };

	memcpy(&a, from, family == AF_INET6 ? sizeof(a.v6) : sizeof(a.v4));
	a.any.sa_family = family;
	return a;
}

static bool are_same(const union address *a, const union address *b)
{
	union address all_bits;

	memset(&all_bits, 0xff, sizeof(all_bits));
	all_bits.any.sa_family = a->any.sa_family;
	return agree(a, b, &all_bits);
}

static const struct ifaddrs *with_address(const struct ifaddrs *i, const union address *own)
{
	for (; i; i = i->ifa_next)
		if (i->ifa_addr && i->ifa_netmask && i->ifa_addr->sa_family == own->any.sa_family) {
			union address has = address_from(i->ifa_addr, own->any.sa_family);

			if (are_same(&has, own))
				return i;
		}
	return NULL;
}

/*
 * Returns the 20-byte InfiniBand address in `a`, or NULL if it is of another kind. The C libraries allocate room for
 * it, although sll_addr is declared with 8 bytes.
 */
static const uint8_t *hardware_address(const struct sockaddr *a)
{
	const struct sockaddr_ll *link = (const struct sockaddr_ll *)a;

	if (!a || a->sa_family != AF_PACKET || link->sll_hatype != ARPHRD_INFINIBAND ||
	    link->sll_halen != HARDWARE_BYTES)
		return NULL;
	return (const uint8_t *)a + offsetof(struct sockaddr_ll, sll_addr);
}

/* An address may have a label of its own: "ib0:1". */
static bool is_label_of(const char *label, const char *interface)
{
	size_t len = strcspn(label, ":");

	return strlen(interface) == len && memcmp(label, interface, len) == 0;
}

bool ipoib_find_among(const struct ifaddrs *interfaces, const union address *own, struct ipoib *ret)
{
	const struct ifaddrs *ip = with_address(interfaces, own);

	for (const struct ifaddrs *i = interfaces; ip && i; i = i->ifa_next) {
		const uint8_t *port = hardware_address(i->ifa_addr),
			      *all = port ? hardware_address(i->ifa_broadaddr) : NULL;

		if (!all || !is_label_of(ip->ifa_name, i->ifa_name))
			continue;
		*ret = (struct ipoib){
			.partition = (uint16_t)((all[KEY_AT] << 8 | all[KEY_AT + 1]) & ~IPOIB_FULL_MEMBER),
			.own = *own,
			.mask = address_from(ip->ifa_netmask, own->any.sa_family),
		};
		memcpy(ret->gid, port + GID_AT, sizeof(ret->gid));
		return true;
	}
	return false;
}

bool ipoib_find(const union address *own, struct ipoib *ret)
{
	struct ifaddrs *interfaces;
	bool found;

	if (getifaddrs(&interfaces))
		return false;
	found = ipoib_find_among(interfaces, own, ret);
	freeifaddrs(interfaces);
	return found;
}

bool ipoib_has(const struct ipoib *i, const union address *own)
{
	return are_same(&i->own, own);
}

bool ipoib_is_neighbour(const struct ipoib *i, const union address *other)
{
	return agree(&i->own, other, &i->mask);
}
