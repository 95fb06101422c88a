/* SPDX-License-Identifier: Apache-2.0 */
/*
 * permanent: runs a starter on every host, and names that are requested once, on one host, by `paxctl ensure
 * --restart`. Half of the requests have a placement. The checks of named.h apply, and also these:
 *
 *   stopped     Once a stop has succeeded, no program of an earlier request ever runs.
 *   placed      The first program of a request with a placement runs on that host.
 *   recruited   Between faults, two other hosts stand by for each running name.
 *   promised    A name runs again if no fault has hit one of those three hosts since the last permanent_verify().
 *
 * A set of hosts has bit n for host n. Call named_begin() first.
 */
#ifndef PAXSHM_TESTS_STORM_PERMANENT_H
#define PAXSHM_TESTS_STORM_PERMANENT_H

#include "tests/storm/named.h"

void permanent_begin(uint64_t seed);
/* Restarts the starters that have ended, as an init system would. */
void permanent_restart_starters(void);
/* Checks the rules above, and requests the stopped or lost names again. All hosts must be served. */
void permanent_verify(void);
/* Notes that a fault may end these hosts' programs and standbys, so that no name has to survive on them. */
void permanent_note_fault(unsigned hosts);

struct process permanent_starter(unsigned host);
/* Returns the host on which the name's program runs, or 0. */
unsigned permanent_host(unsigned name);
/* Returns the set of hosts with a standby for the name, according to the tables of host `seen_by`. */
unsigned permanent_stand_bys(unsigned name, unsigned seen_by);
/* Returns the name's guard or standby on this host. Its pid is 0 if there is none. */
struct process permanent_guard(unsigned name, unsigned host);

/* Asks `host` to start the name on host `placement` (0: anywhere). A failed request may still take effect. */
bool permanent_ask(unsigned name, unsigned host, unsigned placement);
/* Stops the name. Returns false if no program ran, or after a timeout; the stop may then still take effect. */
bool permanent_stop(unsigned name, unsigned host, unsigned timeout_ms);
/* Kills the name's guard or standby on this host. Returns false if there is none. */
bool permanent_kill_guard(unsigned name, unsigned host, struct process *ret_guard);
/* Kills the name's program, but only once for each request, because each kill doubles the delay of the next start. */
bool permanent_kill_program(unsigned name, struct process *ret_program);
/* Kills the host's starter, guards and programs. It does nothing in a storm without starters. */
void permanent_lose(unsigned host);
/* Waits until the name runs on a host outside the set `lost`, and records the time since `since_ns`. */
void permanent_expect_move(unsigned name, unsigned lost, uint64_t since_ns);

void permanent_explain(void);
/* Stops names and starters, asserts that no process is left, and prints the counts. Call permanent_verify() first. */
void permanent_end(void);

#endif
