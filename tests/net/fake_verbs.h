/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fake_verbs: a libibverbs whose device exists in this process only, has the address 127.0.0.1 and reaches itself. Its
 * way can be cut: then what is sent is never heard of again, not even as an error, as with a real card for seconds.
 */
#ifndef PAXSHM_TESTS_NET_FAKE_VERBS_H
#define PAXSHM_TESTS_NET_FAKE_VERBS_H

#include <stdbool.h>
#include <stdint.h>

struct fake_verbs {
	uint64_t cut_after; /* messages that still get through; UINT64_MAX: all */
	bool report;        /* what is cut fails, and its sender is told */
	bool acks_lost;     /* the last message that gets through arrives, but its sender does not hear of that */
	bool no_memory;     /* nothing can be pinned */
	bool removed;       /* somebody waits until nobody has the device open: no event tells that */
	bool fork_safe;     /* ibv_fork_init() was called in time */
	uint64_t messages;  /* that got through */
	uint64_t pinned;    /* bytes */
	uint64_t most;      /* by one host, ever */
	unsigned devices;   /* that are open */
	unsigned opened;    /* so often */
	unsigned rings;
	unsigned events_read;

	bool infiniband;  /* the address is that of its second port, which has: */
	bool needs_route; /* IBV_QPF_GRH_REQUIRED */
	uint16_t lid, partition, keys[4];
	unsigned ipoib_asked;
	struct {
		uint8_t port, gid_index;
		uint16_t lid, key_index;
		bool routed;
	} path; /* of the last pair */
};

extern struct fake_verbs fake_verbs;

void fake_verbs_use(void); /* from now on in this process */
void fake_verbs_port_down(void);
void fake_verbs_remove(bool removed);

#endif
