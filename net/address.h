/* SPDX-License-Identifier: Apache-2.0 */
/*
 * address: where an agent listens and others connect to: an IP address and a port. A host can have several, when its
 * name has.
 *
 * Zeroed: none. Used by: links, the configuration, the reactor.
 */
#ifndef PAXSHM_NET_ADDRESS_H
#define PAXSHM_NET_ADDRESS_H

#include <netinet/in.h>

#define ADDRESSES_MAX 4u
#define ADDRESS_TEXT 80u

union address {
	struct sockaddr any;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
};

/* Returns the length to pass to bind() or connect(), or 0 for an empty address. */
socklen_t address_size(const union address *a);
/* Compares the ports too. Two empty addresses are equal. */
bool address_same(const union address *a, const union address *b);
bool address_is_loopback(const union address *a);

/* Writes the address in numeric form, as "192.0.2.7:7411", "[2001:db8::7]:7411" or "none". Returns `ret`. */
const char *address_text(const union address *a, char ret[ADDRESS_TEXT]);

/* These convert to and from an IP address in the 16 bytes of IPv6, where one of IPv4 is mapped. */
void address_to_mapped(const union address *a, uint8_t ret_ip[16]);
union address address_from_mapped(const uint8_t ip[16], uint16_t port);

/* Binds `fd`, a new socket of the address's family, to the address and listens. Returns 0 or -errno. */
int address_listen(const union address *a, int fd);

/* Returns the length of a list, which ends at its first empty address. */
unsigned addresses_count(const union address list[ADDRESSES_MAX]);
bool addresses_have(const union address list[ADDRESSES_MAX], const union address *a);
/* Returns true if both lists have the same addresses. The order is ignored, because name servers rotate it. */
bool addresses_same(const union address a[ADDRESSES_MAX], const union address b[ADDRESSES_MAX]);

#endif
