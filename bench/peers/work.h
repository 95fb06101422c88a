/* SPDX-License-Identifier: Apache-2.0 */
/*
 * work: what `paxbench peers` gives to all peers.
 *
 * Used by: peers, cell, comparison, picture, tests.
 */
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
	WORKS
};

struct work {
	struct pattern pattern; /* its name is that of --work */
	const char *title;
	const char *unit;    /* of its rows; NULL: a rate */
	unsigned programs;   /* 0: as --processes says */
	unsigned placements; /* bit i: it is measured in placement i, unless the command line says otherwise */
	bool waits_for_wire; /* on the wire, its figure is mostly that delay; the others depend on the processor */
	bool frames;         /* they are counted */
};

extern const struct work works[WORKS];

/* Why the peer cannot do this work; NULL: it can. */
const char *work_obstacle(const struct work *work, const struct peer *peer);

#endif
