/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ipoib: which InfiniBand port is behind an IP address. The hardware address of an interface of IP over InfiniBand
 * ends with its port's GID, and its broadcast address holds the key of its partition (RFC 4391, 9.1.1 and 4).
 *
 * Used by: verbs.
 */
#ifndef PAXSHM_NET_RDMA_IPOIB_H
#define PAXSHM_NET_RDMA_IPOIB_H

#include <ifaddrs.h>
#include <stdint.h>

#include "net/address.h"

#define IPOIB_FULL_MEMBER 0x8000u /* in a P_Key, above the number of the partition */

struct ipoib {
	uint8_t gid[16];
	uint16_t partition;
	union address own, mask;
};

/*
 * Finds the IPoIB interface that has the address `own`, ignoring its port number. Returns false if there is none. It
 * may block while a driver reconfigures its device.
 */
bool ipoib_find(const union address *own, struct ipoib *ret);
bool ipoib_find_among(const struct ifaddrs *interfaces, const union address *own, struct ipoib *ret);

bool ipoib_has(const struct ipoib *i, const union address *own);
/*
 * Returns true if `other` is in the interface's subnet. Both hosts are then in one fabric, where a LID names the same
 * port for both.
 */
bool ipoib_is_neighbour(const struct ipoib *i, const union address *other);

#endif
