/* SPDX-License-Identifier: Apache-2.0 */
/*
 * drift: how a lease is counted by two clocks that run at different rates.
 *
 * Leases are counted in CLOCK_BOOTTIME, the only clock that goes on while a machine is suspended. A daemon that
 * corrects the time of day also changes the rate of that clock: adjtimex(2) allows a tenth of a tick, 500 ppm by
 * frequency and as much by adjtime(3). chronyd uses 83,333 ppm of it unless told otherwise, at most 100,000;
 * systemd-timesyncd up to 50,000. CLOCK_MONOTONIC_RAW is not slewed, but programs compare the published end of their
 * host's lease with CLOCK_BOOTTIME, and it is their clock that must not run too slowly.
 *
 * So the host that relies on a lease shortens it by the most that the two clocks can differ. The host that waits for
 * the lease to end counts its full length.
 */
#ifndef PAXSHM_NET_PAXOS_DRIFT_H
#define PAXSHM_NET_PAXOS_DRIFT_H

#include <stdint.h>

#define DRIFT_SLEW_PPM 101000u
#define DRIFT_OWN_MAX_PPM 100000u

/*
 * Returns the largest rate error of a clock, in ppm, given its hardware's error `own_ppm` and the largest slew: (1 +
 * slew) * (1 + own) - 1.
 */
static inline uint32_t drift_bound(uint32_t own_ppm)
{
	return DRIFT_SLEW_PPM + own_ppm + (own_ppm * (DRIFT_SLEW_PPM / 1000) + 999) / 1000;
}

/*
 * Returns the least time that passes on our clock while another clock counts `ns`. With d = `ppm` / 10^6, ours may be
 * slow and the other fast by d, which gives ns * (1 - d) / (1 + d), rounded down.
 */
static inline uint64_t paxos_less_drift(uint64_t ns, uint32_t ppm)
{
	uint64_t fast = 1000000 + ppm, slow = 1000000 - ppm;

	return ns / fast * slow + ns % fast * slow / fast;
}

#endif
