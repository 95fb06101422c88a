/* SPDX-License-Identifier: Apache-2.0 */
/*
 * drift: how a lease is counted by two clocks that do not run alike.
 *
 * Leases are counted in CLOCK_BOOTTIME, the only clock that goes on while a machine is suspended. Whoever corrects the
 * time of day lets that clock run faster or slower, too: adjtimex(2) allows a tenth of a tick, 500 ppm by frequency and
 * as much by adjtime(3). chronyd uses 83,333 ppm of it unless told otherwise, at most 100,000; systemd-timesyncd up to
 * 50,000. CLOCK_MONOTONIC_RAW would spare us that, but programs compare the published end of their host's lease with
 * CLOCK_BOOTTIME, and it is their clock that must not run too slowly.
 *
 * So the host that trusts a lease counts it shorter, by what both clocks may differ, and the host that waits for its
 * end counts the agreed time.
 */
#ifndef PAXSHM_NET_PAXOS_DRIFT_H
#define PAXSHM_NET_PAXOS_DRIFT_H

#include <stdint.h>

#define DRIFT_SLEW_PPM 101000u
#define DRIFT_OWN_MAX_PPM 100000u

/* How much a clock may run fast or slow in all, when it does so by `own_ppm` of itself: (1 + slew) * (1 + own) - 1. */
static inline uint32_t drift_bound(uint32_t own_ppm)
{
	return DRIFT_SLEW_PPM + own_ppm + (own_ppm * (DRIFT_SLEW_PPM / 1000) + 999) / 1000;
}

/* What is left of a time `ns` that another clock counts, on a clock that may be slow where that one may be fast:
 * ns * (1 - d) / (1 + d), rounded down. */
static inline uint64_t paxos_less_drift(uint64_t ns, uint32_t ppm)
{
	uint64_t fast = 1000000 + ppm, slow = 1000000 - ppm;

	return ns / fast * slow + ns % fast * slow / fast;
}

#endif
