/* SPDX-License-Identifier: Apache-2.0 */
/* names: the names that the programs of this host hold, publish and watch. A name is a kind of host lock. */
#ifndef PAXSHM_TOOLS_PAXSHMD_AGENT_NAMES_NAMES_H
#define PAXSHM_TOOLS_PAXSHMD_AGENT_NAMES_NAMES_H

#include "tools/paxshmd/agent/locks/locks.h"

/* ---- name_requests.c: reads what programs ask about names ---- */

/* A name_report, padded to the whole ring slots that it occupies. */
union long_report {
	struct name_report report;
	struct ring_request
		slots[(sizeof(struct name_report) + sizeof(struct ring_request) - 1) / sizeof(struct ring_request)];
};

/* Returns whether the request needs a command for which there is no room now. It then stays in its ring. */
bool name_request_needs_room(const struct agent *a, const struct ring_request *r);
/* These two return NULL, or why the request is invalid. */
const char *name_request_take_report(const struct agent *a, uint32_t slot, const struct ring_request *r,
				     union long_report *ret);
const char *name_request_report(struct agent *a, uint32_t slot, const struct ring_request *r);
void name_request_watch(struct agent *a, uint32_t slot, const struct ring_request *r);
void name_request_stop(struct agent *a, uint32_t slot, const struct ring_request *r);

/* ---- name.c: which process of this host has a name ---- */

struct name_log {
	uint64_t full_said_ns; /* when it was last logged that there is no room for names */
};

enum settled name_settle(struct agent *a, uint32_t lock); /* as exclusive_settle() */
void name_granted(struct agent *a, uint32_t lock, uint32_t row);
void name_holder_died(struct agent *a, uint32_t lock); /* does nothing if the host lock is not a name */

uint64_t name_token(const struct host_lock *l); /* of the present start of the program */
/* Returns what the present holder, on any host, has published of this name, or NULL. */
const struct name_row *name_published(const struct agent *a, uint32_t lock);
/* Stores the holder's request in the name's row, where programs find it. This is repeated after a snapshot. */
void name_show_holder(struct agent *a, uint32_t lock);

bool name_refuse_tries(struct agent *a, uint32_t lock); /* as requests_refuse() */
void name_log_full(struct agent *a);

/* ---- dead_starters.c: a pool's voter removes the names of starters that have died ---- */

void dead_starters_tick(struct agent *a);

/* ---- name_publish.c: what programs publish about a name ---- */

/* Whether a program has received messages since its start. */
enum reception : uint8_t { RECEPTION_UNTRIED, RECEPTION_REFUSED, RECEPTION_BEGUN };

/* Notes whether a message for the name that the session `holder` has, or 0, has found a receiver. */
void name_note_message(struct agent *a, uint32_t holder, bool is_received);

/* Both return 0 if the command was issued; the request is then answered when it is applied. Otherwise they return the
 * error. name_report() requires room for a command. */
int name_report(struct agent *a, uint32_t slot, const struct ring_request *q, const struct name_report *report);
int name_stop(struct agent *a, uint32_t slot, const struct ring_request *q);
/* Issues an ACQUIRE that also publishes the request's report, so that both take effect in one command if the name is
 * free. Call it before settle_or_queue(). If this host cannot ask the cluster now, or is asking for another request,
 * the report is dropped, and the program repeats it once it has the name. */
void name_acquire(struct agent *a, uint32_t request, const struct name_report *report);
/* Answers the request whose REPORT or STOP was applied. */
void name_command_applied(struct agent *a, const struct command *c, enum lock_outcome outcome);
/* Answers the requests whose commands, up to `last_number`, were skipped by a snapshot. */
void name_answers_installed(struct agent *a, uint32_t lock, uint64_t last_number);
void name_reports_void(struct agent *a, uint32_t lock); /* this host's incarnation has ended */

/* ---- name_watch.c: programs that wait for a name to change ---- */

/* Answers the watches of a name that has changed, and refuses the waiters of a name that was stopped. Returns false if
 * the rest needs another transaction. */
bool name_tell(struct agent *a, uint32_t lock);

/* ---- name_events.c: what commands about names change here ---- */

void names_changed(struct agent *a, const struct command *c, enum lock_outcome outcome); /* it was applied */
void names_stop_own(struct agent *a); /* terminates their holders and waiters on this host; may be repeated */
void name_snapshot_installed(struct agent *a, uint32_t lock, uint64_t last_number);
/* The snapshot has this host's ACQUIRE, but shows the host neither as the holder nor in the queue. */
void name_not_queued(struct agent *a, uint32_t lock);

#endif
