/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot_receive: receives, verifies and installs a snapshot of the tables, when slots that this host lacks have left
 * the logs of the others.
 *
 *   STREAM --all bytes are there--> VERIFY --correct--> INSTALL --> the tables are at the slot of the snapshot
 *     |           |                   |                    ^
 *     '-- too late, or wrong: NOTHING '                    '-- the next agent, from the start
 *
 * The bytes are collected in the inbox of the private segment, verified there, and installed in place, a part per turn;
 * the agent goes on meanwhile. While agent_state_header.installing is set, the tables are inconsistent: `ready` is 0
 * for readers, and snapshot_installing() keeps the agent from applying, granting, answering and sending snapshots.
 * Paxos goes on; snapshot_catchup.c keeps the slots that follow.
 *
 * The inbox survives the process. If the agent dies while it installs, `installing` is still set, and the next agent
 * installs the same bytes again. The log is trimmed in the transaction that ends `installing`. A transfer that was
 * interrupted leaves only bytes that are never read.
 */
#include "tools/paxshmd/agent/internal.h"

#include <syslog.h>

#define TIMEOUT_NS NS_PER_S /* a transfer is dropped when its sender is silent for this long */
#define RECORD_BYTES 32u    /* verifying or installing one record takes as long as copying so many bytes */

static uint32_t records_per_part(const struct agent *a)
{
	return MAX(a->config.snapshot_part / RECORD_BYTES, 1u);
}

static void send_snapshot_have(struct agent *a, uint16_t to, uint64_t slot, uint64_t have)
{
	struct writer w = agent_frame_begin(a, MSG_SNAPSHOT_HAVE);

	put_u64(&w, slot);
	put_u64(&w, have);
	agent_frame_send(a, to, &w);
	a->receiving.said_ns = a->now_ns;
}

/* ---- stream ---- */

static void drop(struct agent *a)
{
	a->receiving.stage = RECEIVE_NOTHING;
	a->receiving.from = 0;
	catchup_drop(a);
}

/* Makes this host a follower before it takes a snapshot. Even a leader can need one, for slots that were chosen before
 * its election and have left every log that it can reach. Without them it can propose nothing. */
static void resign(struct agent *a)
{
	struct paxos_event e = { .kind = PAXOS_EVENT_RESIGN, .now_ns = a->now_ns };

	if (a->paxos.role == PAXOS_FOLLOWER)
		return;
	agent_log(a, LOG_NOTICE,
		  "event=leader.resigns applied=%llu text=\"this host needs a snapshot, because the other hosts' logs "
		  "no longer have the slots that it lacks\"",
		  (unsigned long long)a->tables->agreed.applied);
	step_paxos(a, &e); /* this step chooses no slot, so nothing has to be applied */
}

/* No new snapshot begins while the slots after the last one are still being handed to Paxos, because that one may turn
 * out to be enough. */
bool snapshot_receive_may_begin(const struct agent *a, uint16_t from)
{
	if (snapshot_installing(a) || a->config.has_journal)
		return false;
	if (a->receiving.stage == RECEIVE_STREAM)
		return from == a->receiving.from;
	return a->receiving.stage == RECEIVE_NOTHING && !a->catchup.on;
}

static void begin(struct agent *a, uint16_t from, uint64_t slot, uint64_t len)
{
	snapshot_send_stop(a); /* sending uses the inbox, too */
	resign(a);
	a->receiving.stage = RECEIVE_STREAM;
	a->receiving.from = from;
	a->receiving.slot = slot;
	a->receiving.len = len;
	a->receiving.have = 0;
	a->receiving.heard_ns = a->now_ns;
	a->receiving.counts.begun++;
	catchup_begin(a, from, slot);
}

static bool is_ours(const struct agent *a, uint16_t from, uint64_t slot, uint64_t len)
{
	return a->receiving.stage == RECEIVE_STREAM && from == a->receiving.from && slot == a->receiving.slot &&
	       len == a->receiving.len;
}

void receive_snapshot_chunk(struct agent *a, uint16_t from, struct reader *r)
{
	uint64_t slot = get_u64(r), len = get_u64(r), offset = get_u64(r);
	size_t n = reader_left(r);
	const unsigned char *bytes = get_bytes(r, n);

	if (!r->ok || n == 0 || n > CHUNK_BYTES || len > a->state.header->inbox_size || offset > len ||
	    n > len - offset)
		return;
	if (offset == 0 && !is_ours(a, from, slot, len) && slot > a->tables->agreed.applied &&
	    snapshot_receive_may_begin(a, from))
		begin(a, from, slot, len);
	if (!is_ours(a, from, slot, len)) {
		send_snapshot_have(a, from, slot, NOT_WANTED);
		return;
	}
	if (offset == a->receiving.have) {
		ASSERT(!snapshot_installing(a)); /* the next agent would install these bytes */
		ASSERT(!a->sending.to);
		memcpy(a->state.inbox + offset, bytes, n);
		a->receiving.have += n;
		a->receiving.heard_ns = a->now_ns;
	} else if (a->now_ns - a->receiving.said_ns < a->config.heartbeat_ns) {
		return; /* after a gap, one answer is enough */
	}
	send_snapshot_have(a, from, slot, a->receiving.have);
	if (a->receiving.have < a->receiving.len)
		return;
	a->receiving.stage = RECEIVE_VERIFY;
	a->receiving.next_ns = a->now_ns;
	snapshot_check_begin(&a->receiving.check, a->tables, a->state.inbox, a->receiving.len);
}

void snapshot_receive_link_down(struct agent *a, uint16_t host)
{
	if (a->receiving.stage == RECEIVE_STREAM && a->receiving.from == host)
		drop(a);
}

/* ---- verify, install ---- */

void snapshot_receive_install(struct agent *a)
{
	ASSERT(snapshot_installing(a));
	snapshot_send_stop(a);
	snapshot_install_begin(&a->receiving.install, a->tables, a->state.inbox, a->state.header->installing);
	a->receiving.stage = RECEIVE_INSTALL;
	a->receiving.next_ns = a->now_ns;
}

static void verified(struct agent *a)
{
	const char *wrong = a->receiving.check.wrong;

	if (!wrong && a->receiving.check.parts.locks.agreed.applied != a->receiving.slot)
		wrong = "it does not match the slot that it was sent for";
	if (wrong) {
		a->receiving.counts.refused++;
		agent_log(a, LOG_ERR, "event=snapshot-refused from=%u reason=\"%s\"", a->receiving.from, wrong);
	}
	if (wrong || a->receiving.slot <= a->tables->agreed.applied ||
	    !voters_came_with(a, &a->receiving.check.parts.locks.agreed)) {
		drop(a);
		return;
	}
	resign(a); /* this host may have been elected during the transfer */
	vote_era_has_begun(a, a->receiving.check.parts.locks.agreed.era);
	CHANGE(a->state.header->installing, a->receiving.len);
	agent_commit(a);
	snapshot_receive_install(a);
}

void snapshot_receive_era(struct agent *a, uint32_t era)
{
	if (a->receiving.stage > RECEIVE_STREAM)
		return;
	ASSERT(!snapshot_installing(a));
	drop(a);
	snapshot_send_stop(a);
	CHANGE(a->state.header->installing,
	       snapshot_write_era(a->tables, era, a->state.inbox, a->state.header->inbox_size));
	agent_commit(a);
	snapshot_receive_install(a);
}

static void installed(struct agent *a)
{
	a->receiving.stage = RECEIVE_NOTHING;
	a->receiving.from = 0;
	a->receiving.counts.installed++;
	voters_installed(a);
	step_installed(a);
	agent_log(a, LOG_NOTICE, "event=snapshot-installed slot=%llu", (unsigned long long)a->tables->agreed.applied);
}

bool snapshot_receive_turn(struct agent *a)
{
	if (a->receiving.stage == RECEIVE_STREAM && a->now_ns - a->receiving.heard_ns >= TIMEOUT_NS)
		drop(a);
	if (a->receiving.stage < RECEIVE_VERIFY || a->now_ns < a->receiving.next_ns)
		return false;
	a->receiving.next_ns = a->now_ns + a->config.snapshot_pace_ns / 2;
	if (a->receiving.stage == RECEIVE_VERIFY) {
		if (snapshot_check_more(&a->receiving.check, records_per_part(a)))
			verified(a);
		return false;
	}
	a->receiving.counts.parts++;
	if (!snapshot_install_more(&a->receiving.install, records_per_part(a)))
		return false;
	installed(a);
	return true;
}

uint64_t snapshot_receive_wake_at(const struct agent *a)
{
	switch (a->receiving.stage) {
	case RECEIVE_NOTHING: return NEVER;
	case RECEIVE_STREAM: return a->receiving.heard_ns + TIMEOUT_NS;
	default: return a->receiving.next_ns;
	}
}
