/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/inspect.h"

#include "tools/paxshmd/agent/internal.h"

uint16_t agent_relay_of(const struct agent *a, uint16_t host)
{
	return a->relays.hosts[host].through;
}

bool agent_rechecks(const struct agent *a, uint32_t lock)
{
	return a->recheck.queued[lock];
}

struct undo *agent_undo(struct agent *a)
{
	return &a->undo;
}

struct agent_snapshots agent_snapshots(const struct agent *a)
{
	return (struct agent_snapshots){
		.sent = a->sending.begun,
		.early = a->sending.early + a->sending.copy.early,
		.begun = a->receiving.counts.begun,
		.refused = a->receiving.counts.refused,
		.installed = a->receiving.counts.installed,
		.parts = a->receiving.counts.parts,
		.learnt = a->catchup.learnt,
	};
}

/* ---- consistency of the agent state ---- */

static const char *check_request(const struct agent *a, uint32_t i)
{
	const struct request *r = &a->state.requests[i];

	if (r->lock == 0 || r->lock > a->state.header->locks_high || a->state.locks[r->lock].key_len == 0)
		return "a request without a host lock";
	if (a->state.sessions[r->session].state == SESSION_FREE)
		return "a request without a session";
	if (r->state == REQUEST_GRANTING && a->state.locks[r->lock].granting != i)
		return "a request that is being granted what its host lock grants to another";
	return NULL;
}

/* Checks the entry in shared memory that shows request `i` to programs. */
static const char *check_request_row(const struct agent *a, uint32_t i)
{
	const struct request *r = &a->state.requests[i];
	const struct claim_row *row = tables_claim(a->tables, i);
	bool waits = r->state == REQUEST_WAITING && !(r->flags & REQUEST_TRY), shares = r->state == REQUEST_SHARING;
	unsigned shown = waits ? CLAIM_SHOWN_WAITS : shares ? CLAIM_SHOWN_SHARES : 0;

	if (!a->rebuilt)
		return NULL; /* nothing to check: the restarted agent has not rewritten the row yet */
	if (!shown)
		return row->word ? "a request that is shown and neither waits nor shares" : NULL;
	if (r->op == REQUEST_PERMIT)
		shown |= CLAIM_PERMIT;
	if (row->word != claim_word(a->state.locks[r->lock].hash, r->gen, r->session, shown, (uint8_t)r->mode))
		return "a request that is shown wrongly";
	return NULL;
}

/* Checks that the host's permits are listed newest first, and that each has its own delegation. */
static const char *check_permits(const struct agent *a, const struct host_lock *l)
{
	uint64_t newer = l->delegation + (l->state != HOST_LOCK_PERMITTED);

	if (!l->limit || l->name)
		return "a lock that is shared without a delegation";
	for (uint32_t i = l->sharers; i; i = a->state.requests[i].next) {
		const struct request *r = &a->state.requests[i];

		if (r->op != REQUEST_PERMIT || !r->number || r->number >= newer || permit_number(r->token) >= l->limit)
			return "a permit without a delegation of its own";
		newer = r->number;
	}
	return NULL;
}

static const char *check_host_lock(const struct agent *a, uint32_t i)
{
	const struct host_lock *l = &a->state.locks[i];
	uint32_t waiting = 0, blocking = 0, prev = 0;

	if (host_lock_find(a, l->name, l->key, l->key_len) != i)
		return "a host lock that is not found by its key";
	for (uint32_t r = l->head; r; prev = r, r = a->state.requests[r].next) {
		const struct request *request = &a->state.requests[r];

		if (request->state != REQUEST_WAITING || request->lock != i || request->prev != prev ||
		    waiting > a->state.header->requests_used)
			return "a broken wait queue";
		waiting++;
		blocking += !(request->flags & REQUEST_TRY);
	}
	if (waiting != l->n_waiting || blocking != l->n_blocking || l->tail != prev)
		return "a wait queue that is counted wrong";
	for (uint32_t r = l->sharers; r; r = a->state.requests[r].next)
		if (a->state.requests[r].state != REQUEST_SHARING || a->state.requests[r].lock != i)
			return "a request among the sharers that does not share";
	if (permits_remain(l) && check_permits(a, l))
		return check_permits(a, l);
	if (l->sharers && l->state == HOST_LOCK_DELEGATED &&
	    (l->mode != LOCK_MODE_PR || l->shared_tokens > (l->name ? LOCK_RANGE : LOCK_SHARED_RANGE << l->refills)))
		return "a lock that is shared without a delegation";
	if (l->conversion && (l->state != HOST_LOCK_DELEGATED || l->mode != LOCK_MODE_PR))
		return "a conversion without a delegation";
	if (l->name && l->sharers && a->state.requests[l->sharers].next)
		return "two processes of this host behind a name";
	if (l->granting &&
	    (l->state != HOST_LOCK_DELEGATED || a->state.requests[l->granting].state != REQUEST_GRANTING))
		return "a grant without a delegation";
	if ((l->state != HOST_LOCK_DELEGATED || l->mode != LOCK_MODE_EX) &&
	    gate_owner(atom_load_relaxed(&a->gates.gates[i].word)) != GATE_AGENT)
		return "a gate that is open without a delegation";
	if (a->rebuilt && (l->state == HOST_LOCK_DELEGATED && l->mode == LOCK_MODE_EX ? l->delegation : 0) !=
				  tables_terms(a->tables, i)->delegation)
		return "terms of another delegation";
	return NULL;
}

/* Checks that a table row points to the gate of its own lock, where programs find the waiters and counters. */
static const char *check_row(const struct agent *a, uint32_t row)
{
	uint8_t key[KEY_MAX];
	uint32_t len = table_key(a->tables, row, key), i = len ? host_lock_find(a, false, key, len) : 0;
	int gate = len ? table_read_own_gate(a->tables, key, len) : 0;

	const struct host_lock *l = &a->state.locks[MAX(gate, 0)];

	if (gate > 0 && ((l->key_len ? l->key_len : l->former_key_len) != len || memcmp(l->key, key, len) != 0))
		return "a row that leads to the gate of another lock";
	if (gate == 0 && i && a->rebuilt && a->state.locks[i].state == HOST_LOCK_ACQUIRING && a->state.locks[i].queued)
		return "a row that does not lead to the waiters of its lock";
	return NULL;
}

const char *agent_check(const struct agent *a)
{
	const struct agent_state_header *p = a->state.header;
	const char *wrong = NULL;
	uint32_t requests = 0, querying = 0, locks = 0, sessions = 0, shown = 0;

	for (uint32_t slot = 1; slot <= p->n_sessions; slot++) {
		if (a->state.sessions[slot].state == SESSION_FREE)
			continue;
		sessions++;
		for (uint32_t i = a->state.sessions[slot].requests; i && !wrong;
		     i = a->state.requests[i].session_next) {
			requests++;
			querying += a->state.requests[i].state == REQUEST_QUERYING;
			wrong = a->state.requests[i].session == slot ? check_request(a, i)
								     : "a request in another session's list";
		}
	}
	if (!wrong && a->rebuilt && querying != a->requests.querying)
		wrong = "the requests that ask for a holder are counted wrong";
	for (uint32_t i = 1; i <= p->n_requests && !wrong; i++) {
		wrong = check_request_row(a, i);
		shown += tables_claim(a->tables, i)->word != 0;
	}
	if (!wrong && a->rebuilt && shown != a->tables->claims_shown)
		wrong = "the requests that are shown are counted wrong";
	for (uint32_t i = 1; i <= p->locks_high && !wrong; i++) {
		if (a->state.locks[i].key_len == 0)
			continue;
		locks++;
		wrong = check_host_lock(a, i);
	}
	for (uint32_t row = 1; row <= a->tables->agreed.rows_high && !wrong && !snapshot_installing(a); row++)
		wrong = check_row(a, row);
	if (!wrong && (requests != p->requests_used || locks != p->locks_used || sessions != p->sessions_used))
		wrong = "requests, host locks or sessions are counted wrong";
	if (!wrong && p->next_number - p->first_number > COMMANDS_MAX)
		wrong = "more commands under way than there is room for";
	return wrong;
}
