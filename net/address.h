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
#include <stdbool.h>

#define ADDRESSES_MAX 4u
#define ADDRESS_TEXT 80u

union address {
	struct sockaddr any;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
};

/* As calls that take a socket's address want it; 0: it is none. */
socklen_t address_size(const union address *a);
bool address_same(const union address *a, const union address *b); /* port included; none is like none */
bool address_is_loopback(const union address *a);

/* In digits: "192.0.2.7:7411", "[2001:db8::7]:7411", "none". Answers ret. */
const char *address_text(const union address *a, char ret[ADDRESS_TEXT]);

/* Binds a fresh socket of its family there, and listens. 0 or -errno. */
int address_listen(const union address *a, int fd);

/* Of a list that ends with the first that is none. */
unsigned addresses_count(const union address list[ADDRESSES_MAX]);
bool addresses_have(const union address list[ADDRESSES_MAX], const union address *a);
/* The same ones, in any order: name servers rotate them. */
bool addresses_same(const union address a[ADDRESSES_MAX], const union address b[ADDRESSES_MAX]);

#endif
