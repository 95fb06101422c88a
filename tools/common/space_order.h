/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_order: what `paxctl spaces` asks the site's agent for the administrator. paxctl connects to the agent's socket
 * and sends one order in place of a greeting; the agent replies at once, and hangs up. It remembers no order: paxctl
 * repeats one until the reply is final.
 *
 * Used by: tools/paxctl/spaces/space_orders.c and tools/paxshmd/spaces/io/space_orders.c.
 */
#ifndef PAXSHM_TOOLS_COMMON_SPACE_ORDER_H
#define PAXSHM_TOOLS_COMMON_SPACE_ORDER_H

#include <stdint.h>

#define SPACE_ORDER_MAGIC 0x524544524f585000ull /* change it whenever the structures below change */
#define SPACE_ORDER_NAME 64u
#define SPACE_ORDER_ENTRIES 256u /* in one reply */

enum space_order_kind {
	ORDER_ENTRIES = 1, /* from: lists the entries of this host's configuration, starting at that index */
	ORDER_RECORD,      /* space: its generation and size, as the site's leader has them */
	/* Resizes `space` to `locks`, or removes it if `locks` is 0. `generation` names the generation to replace, as
	 * ORDER_RECORD has returned it. */
	ORDER_CHANGE,
};

struct space_order {
	uint64_t magic;
	uint32_t kind;
	uint32_t from, generation, locks;
	uint64_t since_ns; /* 0 at first; when repeating, since_ns of the last reply */
	char space[SPACE_ORDER_NAME];
};

enum space_order_result {
	ORDER_DONE,
	ORDER_REPEAT,
	ORDER_NOT_ALLOWED,
	ORDER_NO_SPACE,
	ORDER_NO_MAJORITY,
	ORDER_UNSUPPORTED, /* the order is unknown, or a voter keeps no ledger */
	ORDER_REFUSED,     /* for another reason */
};

struct space_order_entry {
	char name[SPACE_ORDER_NAME]; /* "user-UID", unless this host does not know the user */
	uint32_t uid, gid;           /* UINT32_MAX: none */
	uint32_t is_closed;
	uint32_t locks; /* the size with which the space would be created */
};

struct space_order_reply { /* sent only up to its last used entry */
	uint64_t magic;
	uint32_t result;
	uint32_t next;              /* ORDER_ENTRIES: `from` for the rest; 0: there is none */
	uint32_t generation, locks; /* ORDER_RECORD */
	uint64_t since_ns;          /* on the agent's clock: when the order came first */
	char reason[512];           /* of a refusal, for a person */
	/* For an order that names a space, this holds only the entry that applies to it. */
	struct space_order_entry entries[SPACE_ORDER_ENTRIES];
};

#endif
