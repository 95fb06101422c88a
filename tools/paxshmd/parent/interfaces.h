/* SPDX-License-Identifier: Apache-2.0 */
/* interfaces: the addresses at which this node could serve other hosts, the fastest first, each with a listening
 * socket. */
#ifndef PAXSHM_TOOLS_PAXSHMD_PARENT_INTERFACES_H
#define PAXSHM_TOOLS_PAXSHMD_PARENT_INTERFACES_H

#include <net/if.h>
#include <stddef.h>
#include <stdint.h>

#include "net/address.h"

#define INTERFACES_MAX 8u

/* A lower rank is preferred. RDMA ranks below a fabric, because even a management port may have an RDMA driver. The
 * node's name usually resolves to the slow management network, but that is still more likely to reach all nodes than
 * any other network. */
enum interface_rank { INTERFACE_FABRIC, INTERFACE_RDMA, INTERFACE_OF_HOST_NAME, INTERFACE_OTHER };

struct interface {
	char name[IF_NAMESIZE];
	union address address; /* with the port of its socket */
	uint8_t prefix;        /* bits of its subnet */
	uint8_t rank;          /* enum interface_rank */
	bool is_of_host_name;  /* only the node itself knows this */
};

struct interface_choice {
	char name[IF_NAMESIZE];                    /* "": all but loopback */
	union address only;                        /* if set: only this address, whatever `name` is */
	uint16_t first_port, last_port;            /* 0: the kernel chooses */
	bool prefers_last_port;                    /* the search for a free port goes downwards */
	unsigned most;                             /* the most addresses to keep; 0: INTERFACES_MAX */
	union address of_host_name[ADDRESSES_MAX]; /* set by interfaces_resolve_host() */
};

struct interfaces {
	unsigned n;
	struct interface at[INTERFACES_MAX + 1]; /* the extra entry is only used while they are chosen */
	int fd[INTERFACES_MAX + 1];
};

/* Returns how many addresses of this node match `choice`, or 0 if it cannot list them. */
unsigned interfaces_count(const struct interface_choice *choice);

/* Looks up this node's name, so that its addresses get their rank. That may wait for a name server. So with
 * `choice->most`, it does nothing unless there are more addresses, of which the rank then decides. */
void interfaces_resolve_host(struct interface_choice *choice);

/* Listens at each address that matches `choice`. If there are too many, it keeps some of each kind of network. Returns
 * 0 with at least one interface; or -errno with none, explained in why[CONFIG_WHY]. */
int interfaces_listen(struct interfaces *ret, const struct interface_choice *choice, char *why);

/* Chooses the same addresses, but opens no sockets. */
int interfaces_list(struct interfaces *ret, const struct interface_choice *choice, char *why);

/* Returns the address from which this node would connect to `peer`, or a zeroed one if there is no route. It sends
 * nothing. */
union address interfaces_address_towards(const union address *peer);

/* Returns false if this node no longer has that address. */
bool interfaces_have(const union address *address);

/* Accepts and closes the connections that wait at any of the sockets. */
void interfaces_drain(const struct interfaces *s);

/* Returns the socket of one interface, which the caller then owns, and closes the others. */
int interfaces_keep(struct interfaces *s, unsigned index);
void interfaces_close(struct interfaces *s);

/* The text of an interface is one word with its name, address, prefix and rank, such as "ib0,10.1.0.7:40123,16,0". */
#define INTERFACE_TEXT (IF_NAMESIZE + ADDRESS_TEXT + 8)
const char *interface_text(const struct interface *i, char ret[INTERFACE_TEXT]);
bool interface_parse(const char *word, struct interface *ret);

/* Both ignore the ports. */
bool interface_same_address(const struct interface *a, const struct interface *b);
bool interface_same_subnet(const struct interface *a, const struct interface *b);

#endif
