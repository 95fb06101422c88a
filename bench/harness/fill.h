/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fill: processes that hold, or once held, many locks or names on one host, so that a table is as full as a case wants
 * it.
 *
 * Used by: lookup, names, table, warm, catchup, repair.
 */
#ifndef PAXSHM_BENCH_HARNESS_FILL_H
#define PAXSHM_BENCH_HARNESS_FILL_H

#include "bench/harness/cluster.h"
#include "bench/harness/key.h"
#include "bench/harness/worker.h"

/* The keys of these numbers, from ≤ i < to, are divided among the workers of a crew. */
struct fill_keys {
	const struct bench_cluster *cluster;
	unsigned from, to;
	unsigned host, hosts; /* the workers use so many hosts, from this one on; 0: one */
	bool release;         /* each lock is released at once: the host keeps its delegation */
	bool names;           /* of names, under which the workers are found */
};

/* For struct crew_plan: acquires the locks (handles in struct member), and releases those still held. `with`: struct
 * fill_keys. */
void fill_begin(struct worker *w, const void *with);
void fill_close(struct worker *w, const void *with);

struct fill {
	struct crew crew;
	struct fill_keys keys;
	uint64_t took_ns;
	char why[WORKER_WHY];
};

/* Holds the keys until fill_end(). 0, or -errno and f->why. */
int fill_start(struct fill *f, const struct fill_keys *keys);
void fill_end(struct fill *f);

/* Returns its length. */
size_t fill_key(char key[KEY_BYTES], unsigned i);

#endif
