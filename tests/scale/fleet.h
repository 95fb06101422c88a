/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fleet: up to 1,023 agents with small tables in one process, on a network without faults that counts what they send.
 *
 * Time passes in ticks of FLEET_HOP_NS. A frame arrives one tick after it was sent. A host takes a turn only when the
 * reactor would: after an event, or when its timer is due. Steps take no time. Whatever fails ends the process.
 *
 * Used by: census.
 */
#ifndef PAXSHM_TESTS_SCALE_FLEET_H
#define PAXSHM_TESTS_SCALE_FLEET_H

#include "tools/paxshmd/agent.h"

#define FLEET_VOTERS 3u             /* hosts 1 to 3; the others are observers */
#define FLEET_HOP_NS (40 * 1000ull) /* an observer's acquire then takes as long as between real hosts */

/* A message is all frames for one peer from one turn: the links write these with one system call. */
struct traffic {
	uint64_t messages, bytes; /* sent; the frames' bytes, without those of TLS and TCP */
	uint64_t received;        /* messages */
};

struct fleet_host {
	struct agent *agent; /* NULL: not started */
	struct agent_segments segments;
	uint64_t wake_at_ns;
	bool is_due; /* it takes a turn in this tick */
	struct traffic traffic;
};

struct fleet {
	uint16_t n_hosts;
	struct fleet_host hosts[HOSTS_MAX]; /* [1 .. n_hosts] */
	uint64_t now_ns;
	struct fleet_link *links;
	struct delivery *first, **last; /* for the next tick */
};

/* The memory that so many hosts take at most. */
uint64_t fleet_bytes(unsigned n_hosts);

struct fleet *fleet_new(unsigned n_hosts);
void fleet_free(struct fleet *f);

/* Starts a host, which connects to the voters that run. */
void fleet_start(struct fleet *f, uint16_t host);
void fleet_step(struct fleet *f, uint16_t host, struct agent_event event);
void fleet_tick(struct fleet *f);

#endif
