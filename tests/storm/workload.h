/* SPDX-License-Identifier: Apache-2.0 */
/*
 * workload: worker processes on all hosts that acquire and release locks throughout a storm. A worker records each turn
 * (one acquire and its release) in shared memory, so it may be stopped or killed at any instruction.
 *
 * A holder writes to a resource that checks fencing tokens. For each key the resource stores the greatest token so far,
 * and whether its writer is in the critical section. Workers check these rules, and keep the first violation:
 *
 *   - If the resource has seen a greater token, paxshm_lock_check() does not report the worker as the holder.
 *   - A holder that finds another writer of the same era in the critical section was given PAXSHM_OWNER_DIED.
 *     Without leases, that other process is dead.
 *   - If a greater token arrives during a worker's critical section, the worker's check and release fail.
 *   - While a host's keeper lives, none of its sessions ends, and no lock is lost or suspended before the deadline
 *     that its holder was shown. Without leases, no lock is lost or suspended at all.
 *   - Without leases, no acquire takes 15 seconds, and none is refused unless its options allow that.
 *
 * A test has one workload, which starts after rig_start(). Workers may call only workload_violation().
 */
#ifndef PAXSHM_TESTS_STORM_WORKLOAD_H
#define PAXSHM_TESTS_STORM_WORKLOAD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tests/cluster/rigs/rig.h"
#include "tests/storm/account.h"
#include "tests/storm/draw.h"
#include "tests/storm/history.h"

#define WORKLOAD_WORKERS (8 * RIG_HOSTS)

/* The numbers of contended (hot) and seldom contended (cold) keys. Hot keys come first. Each protects a resource. */
#define WORKLOAD_HOT_KEYS 3
#define WORKLOAD_COLD_KEYS 40
#define WORKLOAD_KEYS (WORKLOAD_HOT_KEYS + WORKLOAD_COLD_KEYS)

enum workload_job {
	WORKLOAD_HOT,    /* locks a few contended keys, sometimes two of them in order */
	WORKLOAD_COLD,   /* locks many keys, which are seldom contended */
	WORKLOAD_PROBE,  /* locks only new keys, so each grant proves that a majority works */
	WORKLOAD_PERMIT, /* uses semaphores with varying limits, shared and exclusive modes, values and conversion */
	WORKLOAD_COUNT,  /* increments counters, and creates those that are missing */
	WORKLOAD_RACE,   /* locks the hot keys and two private ones without a pause; for workers 0 to 19 */
	WORKLOAD_SWEEP,  /* locks all hot and cold keys, one after the other */
};

enum workload_phase {
	WORKLOAD_STARTING, /* the worker has not asked for a lock yet */
	WORKLOAD_IDLE,
	WORKLOAD_WAITING, /* its acquire has not returned, but may have been granted already */
	WORKLOAD_HOLDING,
	WORKLOAD_RELEASING,
	WORKLOAD_PHASES,
};

struct workload_state {
	enum workload_phase phase;
	uint64_t key; /* the key of the worker's latest acquire */
	bool nested;  /* the worker holds another lock during that acquire */
};

/* Allocates room to record `turns` acquires. Once that is full (workload_full()), workers acquire no more locks. */
void workload_begin(size_t turns, bool leases, uint64_t seed, struct account user);
/* Multiplies the pauses between the acquires of workers that are added from now on. */
void workload_slow_down(unsigned times);
/* Starts a new worker, and returns its index. */
unsigned workload_add(unsigned host, enum workload_job job);
unsigned workload_size(void);
unsigned workload_host(unsigned w);
enum workload_job workload_job(unsigned w);
struct process workload_process(unsigned w); /* the pid is 0 from a kill until the next start */

void workload_send_kill(unsigned w); /* sends SIGKILL, and does not wait */
void workload_reap(unsigned w);      /* waits for the killed worker, and records the time of the kill */
void workload_kill(unsigned w);      /* sends SIGKILL and reaps */
void workload_start(unsigned w);     /* restarts a killed worker */
bool workload_pause(unsigned w);     /* sends SIGSTOP; returns false if the worker is stopped or dead */
void workload_resume(unsigned w);
bool workload_is_paused(unsigned w);
/* Returns the state that the worker last recorded. It stays valid after a stop or kill, until workload_start(). */
struct workload_state workload_state(unsigned w);
bool workload_is_holding(unsigned w); /* whether the worker's phase is WORKLOAD_HOLDING */
/* While `on` is set, the host's workers keep their locks and check them repeatedly, until a lock is lost.
 * WORKLOAD_PROBE is exempt, and WORKLOAD_RACE keeps only hot keys. */
void workload_keep_locks(unsigned host, bool on);
unsigned workload_holders(unsigned host); /* returns how many workers of the host hold a lock now */
/* Announces that a host is about to lose its state, so that its workers accept the end of their sessions. */
void workload_host_will_end(unsigned host);
/* Ends what workload_host_will_end() began. Call it once the host's agent accepts no more sessions. */
void workload_host_has_ended(unsigned host);

void workload_mark(void);
bool workload_did(unsigned w, uint64_t more); /* whether w is paused, or had `more` grants since workload_mark() */
bool workload_each_did(uint64_t more);
bool workload_others_did(unsigned host, uint64_t more); /* the same for the workers of all other hosts */
bool workload_probes_did(uint64_t more);                /* the same for each host's WORKLOAD_PROBE */
bool workload_full(void);
const char *workload_violation(void); /* describes the first broken rule, or returns NULL */
/* Asserts that no rule is broken. A failure lists the last acquires of the affected key. */
void workload_expect_no_violation(void);
/* Prints the progress and the current activity of each worker. */
void workload_explain(void);
/* Lets all workers release their locks and exit, and asserts that they exit cleanly. */
void workload_end(void);
/* Forgets the workers and their recorded acquires after workload_end(). The per-key resources and counts stay. */
void workload_renew(void);
size_t workload_turns(void); /* counts the acquires since workload_begin() or workload_renew() */

/* Returns the recorded acquires in the order in which they began. All workers must have ended. */
struct history_turn *workload_history(size_t *ret_n);
struct draw *workload_draws(size_t *ret_n);
bool workload_is_probe(uint64_t key);
/* These count how often workers of a host (0: all hosts) saw a lock suspended, and how often a lock was resumed. */
uint64_t workload_suspensions(unsigned host);
uint64_t workload_resumptions(void);
/* For a key below WORKLOAD_KEYS, these count the grants with PAXSHM_OWNER_DIED, and the kills of possible holders. */
uint64_t workload_deaths_reported(unsigned key);
uint64_t workload_deaths(unsigned key);

/* Busy-waits, for delays that are too short for a sleep. */
void workload_spin_ns(uint64_t ns);

#endif
