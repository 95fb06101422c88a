/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fake_verbs: an in-process replacement for libibverbs, with one loopback device at 127.0.0.1. A test can cut the path:
 * sends then get no completion, not even an error, which is how a real adapter behaves for several seconds.
 */
#ifndef PAXSHM_TESTS_NET_FAKE_VERBS_H
#define PAXSHM_TESTS_NET_FAKE_VERBS_H

#include <stdbool.h>
#include <stdint.h>

struct fake_verbs {
	uint64_t cut_after; /* how many more messages get through before the cut; UINT64_MAX: all */
	bool report;        /* after the cut, a send completes with an error */
	bool acks_lost;     /* the last message before the cut arrives, but its send never completes */
	bool no_memory;     /* ibv_reg_mr() fails */
	bool removed;       /* the device is being removed, which no event announces */
	bool fork_safe;     /* ibv_fork_init() was called in time */
	uint64_t messages;  /* messages that were delivered */
	uint64_t pinned;    /* bytes that are registered now */
	uint64_t most;      /* the peak of `pinned` for one open device */
	unsigned devices;   /* devices that are open now */
	unsigned opened;    /* how often a device was opened */
	unsigned rings;
	unsigned events_read;

	bool infiniband;  /* the device's address belongs to InfiniBand port 2, which the next fields describe */
	bool needs_route; /* the port has the flag IBV_QPF_GRH_REQUIRED */
	uint16_t lid, partition, keys[4];
	unsigned ipoib_asked;
	struct {
		uint8_t port, gid_index;
		uint16_t lid, key_index;
		bool routed;
	} path; /* the attributes of the last queue pair that was connected */
};

extern struct fake_verbs fake_verbs;

void fake_verbs_use(void); /* makes this process use the fake, and resets its state */
void fake_verbs_port_down(void);
void fake_verbs_remove(bool removed);

#endif
