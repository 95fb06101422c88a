/* SPDX-License-Identifier: Apache-2.0 */
/* fill: worker processes that acquire many locks or names, to make a table as full as a case needs it. */
#ifndef PAXSHM_BENCH_HARNESS_FILL_H
#define PAXSHM_BENCH_HARNESS_FILL_H

#include "bench/harness/cluster.h"
#include "bench/harness/key.h"
#include "bench/harness/worker.h"

/* The keys that a group of workers acquires: they divide the key numbers from ≤ i < to among them. */
struct fill_keys {
	const struct bench_cluster *cluster;
	unsigned from, to;
	unsigned host, hosts; /* the workers use `hosts` hosts (0 means one), beginning with `host` */
	bool release;         /* each lock is released at once, so the host keeps only its delegation */
	bool names;           /* the workers register names instead of acquiring locks */
};

/* Callbacks for struct group_plan, with a struct fill_keys as `with`. fill_begin() acquires the locks and keeps the
 * handles in struct client. fill_close() releases those that are still held. */
void fill_begin(struct worker *w, const void *with);
void fill_close(struct worker *w, const void *with);

struct fill {
	struct worker_group group;
	struct fill_keys keys;
	uint64_t took_ns;
	char why[WORKER_WHY];
};

/* Acquires the keys, and holds them until fill_end(). Returns 0, or -errno with the reason in f->why. */
int fill_start(struct fill *f, const struct fill_keys *keys);
void fill_end(struct fill *f);

/* Writes key number i, and returns its length. */
size_t fill_key(char key[KEY_BYTES], unsigned i);

#endif
