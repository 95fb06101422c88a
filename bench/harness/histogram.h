/* SPDX-License-Identifier: Apache-2.0 */
/*
 * histogram: a log-linear histogram of durations. Each power of two has 128 equal buckets, so a quantile's relative
 * error is at most 1/256 (HISTOGRAM_ERROR). Values below 128, the count, the minimum and the maximum are exact. It has
 * a fixed size and no pointers, so it may lie in shared memory.
 *
 * paxbench stores picoseconds, because a lookup takes under 100 ns and a failover takes seconds. Values above
 * HISTOGRAM_TOP go into the last bucket. The code makes no system call, reads no clock and allocates nothing.
 */
#ifndef PAXSHM_BENCH_HARNESS_HISTOGRAM_H
#define PAXSHM_BENCH_HARNESS_HISTOGRAM_H

#include <stdint.h>

#define HISTOGRAM_FINE_BITS 7u
#define HISTOGRAM_FINE (1u << HISTOGRAM_FINE_BITS)
#define HISTOGRAM_TOP_BITS 53u
#define HISTOGRAM_TOP ((1ull << HISTOGRAM_TOP_BITS) - 1) /* 2.5 hours of picoseconds */
#define HISTOGRAM_BUCKETS ((HISTOGRAM_TOP_BITS - HISTOGRAM_FINE_BITS + 1) * HISTOGRAM_FINE)
#define HISTOGRAM_ERROR (0.5 / HISTOGRAM_FINE)

/* A zeroed histogram is empty. */
struct histogram {
	uint64_t n;
	uint64_t least, greatest; /* meaningless while n is 0 */
	uint64_t count[HISTOGRAM_BUCKETS];
};

void histogram_clear(struct histogram *h);
void histogram_add(struct histogram *h, uint64_t value);
void histogram_merge(struct histogram *into, const struct histogram *from);

/* Returns the q-quantile, for q from 0 to 1, or 0 if the histogram is empty. */
uint64_t histogram_quantile(const struct histogram *h, double q);

/* These return the bucket of a value, and the value in the middle of a bucket. */
unsigned histogram_bucket(uint64_t value);
uint64_t histogram_middle(unsigned bucket);

#endif
