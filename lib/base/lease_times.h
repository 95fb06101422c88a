/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lease_times: the times on which the safety of a lease depends, and their order.
 *
 * A holder must have stopped before another host can get its lock. This is a pool with the default lease, whose holder
 * can reach neither the voter nor the directory. The seconds count from the request for its last renewal.
 *
 *     3.75   the next renewal fails
 *    15      the member tries to show a sign of life, which would postpone the fence's pause and the voter's end
 *    18.75   the voter begins to look for that sign
 *    21.9    paxctl's guard pauses its command, or sends SIGTERM to one that it cannot pause
 *    23.9    the guard kills a command that it could not pause
 *    24.15   the fence pauses every program that is inside a lock
 *    24.275  the watcher of --kill pauses its process, unless the fence has done so
 *    24.4    the lease ends for the holder, who allows for the drift of the clocks (net/paxos/drift.h)
 *    30      it ends for the voter, which may now give the host's locks to a waiter
 *    70      the same, if the holder's command has started an srun
 *   322      the guard gives up waiting for the pool, and kills its paused command
 *
 * A renewal continues all paused programs. If the host learns instead that its locks are lost, the fence kills them.
 */
#ifndef PAXSHM_LIB_BASE_LEASE_TIMES_H
#define PAXSHM_LIB_BASE_LEASE_TIMES_H

/* ---- the lease ---- */

#define DEFAULT_LEASE_MS 10000u /* of a site or a job */
#define POOL_LEASE_S 30u        /* so long that a command under a lock survives the loss of the voter's node */
#define LEASE_RENEWALS 8u       /* renewals that a host asks for within one lease */

/* ---- before it ends: a margin is at most that part of the lease ---- */

#define DEFAULT_GRACE_MS 2000u /* from SIGTERM to SIGKILL */
#define GUARD_MARGIN_MS 500u   /* from a guard's SIGKILL to the end of the lease */
#define GUARD_MARGIN_PART 20u
#define FENCE_MARGIN_MS 250u /* from the fence's pause to the end of the lease */
#define FENCE_MARGIN_PART 40u

static_assert(FENCE_MARGIN_MS < GUARD_MARGIN_MS, "a guard acts before the fence");
static_assert(GUARD_MARGIN_PART < FENCE_MARGIN_PART, "also with a short lease");
static_assert(DEFAULT_GRACE_MS + GUARD_MARGIN_MS < DEFAULT_LEASE_MS / 2, "a late renewal causes no SIGTERM");

/* ---- after it has ended ---- */

#define FENCE_KILL_DELAY_MS 1000u /* from the loss to the fence's SIGKILL, so that a guard can act first */
/* The least time that the voter waits for a host with an srun, whose ranks outlive it by Slurm's KillWait. */
#define SRUN_LEASE_MS 70000u
/* The longest wait for a launcher to end: longer than schedulers usually wait between SIGTERM and SIGKILL. */
#define LAUNCHER_MS 300000u
/* How long the jobs of a pool wait for a stalled directory. File systems usually recover within that time. */
#define POOL_STALL_MINUTES 5u
#define POOL_STALL_MS (POOL_STALL_MINUTES * 60000ull)

static_assert(SRUN_LEASE_MS - SRUN_LEASE_MS / LEASE_RENEWALS > 60000, "with any lease, ranks have a minute to end");
static_assert(SRUN_LEASE_MS < POOL_STALL_MS, "a waiter outlasts a dead holder");

/* ---- a pool's directory: the rules are those of tools/paxshmd/pool/README.md ---- */

#define SIGN_RENEWALS 4u         /* rule 10: a member shows a sign of life when it has missed so many renewals */
#define COLLECT_RENEWALS 5u      /* the voter collects the sign of a host that has missed so many */
#define OWNERSHIP_RENAME_MS 500u /* rule 2: the owner renames its file so often */
/* Rule 5: a successor waits so long for the owner file to change. A voter renews no lease later than this after its
 * last rename, so a pool that replaces another one waits for this time and a lease (rule 8). */
#define OWNERSHIP_NOTICE_S 2u

static_assert(SIGN_RENEWALS < COLLECT_RENEWALS && COLLECT_RENEWALS < LEASE_RENEWALS, "a sign is found in time");
static_assert(2 * OWNERSHIP_RENAME_MS < OWNERSHIP_NOTICE_S * 1000, "an owner survives a failed rename");

#endif
