/* SPDX-License-Identifier: Apache-2.0 */
/*
 * incarnation: this host as the cluster knows it, from HOST_UP to HOST_DOWN.
 *
 * A host that was declared down has lost all its locks. It invalidates them, some per turn, and then registers a new
 * incarnation.
 */
#include "tools/paxshmd/agent/internal.h"

#include <syslog.h>

#define INVALIDATED_A_TURN 1024u /* host locks */

/* Tells the fence which sessions are losing something. It can no longer find that out once their locks are free. */
static void mark_holders(struct agent *a)
{
	uint8_t holds[SESSIONS_MAX + 1];

	session_roles_find_holders(a->arena, a->tables, a->completions.rings, holds);
	for (uint32_t slot = 1; slot <= a->sessions.high; slot++) {
		struct session_role *role = &a->sessions.roles->of[slot];

		if (!holds[slot])
			continue;
		atom_store_relaxed(&role->lost, (uint32_t)holds[slot]);
		atom_store_release(&role->lost_pid, a->state.sessions[slot].identity.pid);
	}
}

/* Tells programs that all their locks are lost, and starts to invalidate the host locks. That comes before the next
 * registration, so nothing is granted to this host while a program trusts an old lock. */
static void end_incarnation(struct agent *a)
{
	struct agent_state_header *p = a->state.header;

	mark_holders(a);
	leases_lost(a);
	atom_store_release(&a->tables->incarnation, 0);
	CHANGE(p->incarnation, 0);
	CHANGE(p->invalidate_at, 1);
	commands_end_incarnation(a);
	handoff_renounce_again(a);
}

static void declared_down(struct agent *a)
{
	if (a->config.is_guest && leases_valid(a)) /* replication/pool/early_end.h */
		agent_log(a, LOG_INFO, "event=guest.requeued text=\"the voter ended this host, which held no lock\"");
	else if (!a->leases.renounced)
		agent_log(a, LOG_ERR,
			  "event=declared-down incarnation=%llu text=\"this host was cut off for longer than its "
			  "lease: its locks were released, and the host registers again\"",
			  (unsigned long long)a->state.header->incarnation);
	end_incarnation(a);
}

void incarnation_check(struct agent *a)
{
	const struct host_row *h = tables_host(a->tables, a->config.self);
	struct agent_state_header *p = a->state.header;

	if (p->incarnation == 0 && h->incarnation && h->nonce == p->nonce && !h->down && !p->invalidate_at) {
		CHANGE(p->incarnation, h->incarnation);
		leases_registered(a);
		agent_log(a, LOG_NOTICE, "event=registered incarnation=%llu", (unsigned long long)p->incarnation);
	} else if (p->incarnation && p->incarnation < era_begin(a->tables->agreed.era)) {
		agent_log(a, LOG_ERR,
			  "event=locks.lost era=%u text=\"a majority of the voters lost its state: the locks of this "
			  "host are lost, and the host registers again\"",
			  a->tables->agreed.era);
		end_incarnation(a);
	} else if (p->incarnation && h->incarnation == p->incarnation && h->down) {
		declared_down(a);
	} else if (p->incarnation && h->incarnation != p->incarnation) {
		agent_fatal(a,
			    "event=replaced reason=\"another agent has registered with this host's id %u: "
			    "two hosts share an id, or a second paxshmd runs for this host\"",
			    a->config.self);
	}
	atom_store_release(&a->tables->incarnation, p->incarnation);
}

/* Logs that an earlier incarnation of this host is still registered, once for each, to explain why programs wait. */
void incarnation_refused(struct agent *a)
{
	const struct host_row *h = tables_host(a->tables, a->config.self);

	if (a->state.header->incarnation || h->down || h->nonce == a->state.header->nonce ||
	    h->incarnation == a->waits_for)
		return;
	a->waits_for = h->incarnation;
	agent_log(a, LOG_NOTICE,
		  "event=registration.waits incarnation=%llu text=\"an earlier incarnation of this host is still "
		  "registered: acquires wait until its lease has expired; if that never happens, another machine has "
		  "this host's id\"",
		  (unsigned long long)h->incarnation);
}

void incarnation_tick(struct agent *a)
{
	struct agent_state_header *p = a->state.header;

	for (unsigned n = 0; p->invalidate_at && n < INVALIDATED_A_TURN && !snapshot_installing(a); n++) {
		uint32_t lock = (uint32_t)p->invalidate_at;

		ASSERT(!p->incarnation); /* else a lock of the new incarnation could be invalidated */
		if (lock > p->locks_high) {
			CHANGE(p->invalidate_at, 0);
			commands_begin_incarnation(a);
		} else {
			host_lock_invalidate(a, lock);
			CHANGE(p->invalidate_at, lock + 1);
		}
		agent_commit(a);
	}
}
