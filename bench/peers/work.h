/* SPDX-License-Identifier: Apache-2.0 */
/* work: the workloads that `paxbench peers` runs on all peers. */
#ifndef PAXSHM_BENCH_PEERS_WORK_H
#define PAXSHM_BENCH_PEERS_WORK_H

#include "bench/peers/peer.h"
#include "bench/peers/placement.h"

enum {
	WORK_AGAIN,
	WORK_SHARED,
	WORK_RANKS,
	WORK_KEYS,
	WORK_CATALOGUE,
	WORK_DEATH,
	WORK_COLD,
	WORK_PROGRAMS,
	WORK_FLIGHT,
	WORK_HOT,
	WORK_HANDOFF,
	WORK_MOVED, /* it runs last, because its recalls make paxshm keep fewer locks afterwards */
	WORKS
};

struct work {
	struct pattern pattern; /* pattern.name is the name for --work */
	const char *title;
	const char *unit;    /* the unit of its rows; NULL for a rate */
	unsigned programs;   /* the number of programs; 0 takes it from --processes */
	unsigned placements; /* bit i is set if it runs in placement i by default */
	bool waits_for_wire; /* packet delay (wire.h), not the processor, dominates its result */
	bool frames;         /* whether its frames are counted */
};

extern const struct work works[WORKS];

/* Returns why the peer cannot run this workload, or NULL if it can. */
const char *work_obstacle(const struct work *work, const struct peer *peer);

#endif
