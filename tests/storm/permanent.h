/* SPDX-License-Identifier: Apache-2.0 */
/*
 * permanent: a starter on every host, and names that are asked for once, on one host, by `paxctl ensure --restart`;
 * every other request has a placement. Their programs and callers are those of named.h, whose checks apply. Besides:
 *
 *   stopped    once a stop has succeeded, no program of an earlier request runs, whatever comes later.
 *   placed     the first program of a request with a placement runs on that host.
 *   recruited  when the storm is calm, two other hosts stand by for a name that runs.
 *   promised   a name runs again as long as one of those three hosts has been spared since the last calm.
 *
 * Sets of hosts have bit n for host n. Call named_begin() first. Asserts.
 */
#ifndef PAXSHM_TESTS_STORM_PERMANENT_H
#define PAXSHM_TESTS_STORM_PERMANENT_H

#include "tests/storm/named.h"

void permanent_begin(uint64_t seed);
/* As an init system: starters that have ended are started again. */
void permanent_tend(void);
/* All hosts are served. Checks the promises, and asks again for the names that were stopped or lost. */
void permanent_calm(void);
/* These hosts may lose their programs, or their places in a queue. */
void permanent_harm(unsigned hosts);

struct process permanent_starter(unsigned host);
/* The host of the program; 0: none runs. */
unsigned permanent_host(unsigned name);
/* The hosts that stand by, as the tables of host `seen_by` show. */
unsigned permanent_stand_bys(unsigned name, unsigned seen_by);
/* The guard of the program, or the stand-by, on this host. pid 0: there is none. */
struct process permanent_minder(unsigned name, unsigned host);

/* Asks on `host`; `placement` 0: none. False: the request failed, and may yet take effect. */
bool permanent_ask(unsigned name, unsigned host, unsigned placement);
/* False: no program ran, or the time was over; then the name may yet be stopped. */
bool permanent_stop(unsigned name, unsigned host, unsigned timeout_ms);
/* SIGKILL to the name's minder on this host, be it a stand-by. False: there is none. */
bool permanent_kill_minder(unsigned name, unsigned host, struct process *ret_minder);
/* False: none runs, or a program of this request was killed before; each kill doubles the wait for the next start. */
bool permanent_kill_program(unsigned name, struct process *ret_program);
/* SIGKILL to the host's starter, minders and programs. Does nothing in a storm without starters. */
void permanent_lose(unsigned host);
/* Waits until the name runs outside `lost`, and notes the time since `since_ns`. */
void permanent_expect_move(unsigned name, unsigned lost, uint64_t since_ns);

void permanent_explain(void);
/* After a calm: stops names and starters, and asserts that no process is left. Prints what was counted. */
void permanent_end(void);

#endif
