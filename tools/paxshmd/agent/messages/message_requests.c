/* SPDX-License-Identifier: Apache-2.0 */
/* message_requests: takes a message or reply from a session's ring, and delivers it here or sends it to its host. */
#include "tools/paxshmd/agent/internal.h"

#include <errno.h>

/* Returns the host to which the lock is delegated according to the tables, or -errno. If the tables show no holder, the
 * leader may be holding back the grant. The message then goes to the leader, which answers that the lock has moved or
 * is free. */
static int host_of_lock(const struct agent *a, const uint8_t *key, uint32_t len)
{
	uint32_t lock = host_lock_find(a, false, key, len), row = table_find(a->tables, key, len);

	if (lock && host_lock_is_here(&a->state.locks[lock]))
		return a->config.self;
	if (a->quorum.none)
		return -ENETUNREACH;
	struct lock_value v = row ? table_value(a->tables, row) : (struct lock_value){ 0 };
	bool may_lag = a->commands.leading || a->linked[a->paxos.leader]; /* the leader may hold back the grant */

	if (!v.delegation)
		return may_lag ? a->paxos.leader : -ESRCH;
	return v.holders ? tables_wait(a->tables, v.holder)->host : v.host;
}

static void write_message(struct agent *a, uint32_t slot, const struct message_request *m)
{
	const struct session_identity *from = &a->state.sessions[slot].identity;
	struct stored_message *stored = &a->messaging.stored;

	memset(stored, 0, STORED_MESSAGE_HEAD);
	stored->len = m->len;
	stored->host = a->config.self;
	stored->session = slot;
	stored->pid = from->pid;
	stored->uid = from->uid;
	stored->uid_trusted = true;
	stored->start = from->start;
	stored->call = m->wants_reply ? m->call : 0;
	memcpy(stored->program, from->program, sizeof(stored->program));
	memcpy(stored->bytes, m->bytes, m->len);
}

static void reply(struct agent *a, uint32_t slot, uint64_t call, int error)
{
	struct message_receiver by = { .host = a->config.self,
				       .session = slot,
				       .opened = a->state.sessions[slot].opened };
	bool local = message_call_host(call) == a->config.self;

	if (error && local)
		message_reply_failed(a, call, &by, error);
	else if (error)
		send_message_reply_error(a, call, &by, error);
	else if (local)
		message_replied(a, call, &by, &a->messaging.stored);
	else
		send_message_reply(a, call, &by, &a->messaging.stored);
}

/* Delivers or sends a message. A message that is already TAKEN was begun by an agent that died. It may have been
 * delivered, so it fails with -ETIMEDOUT instead of being sent twice. */
static void post(struct agent *a, const struct message_request *m, struct message_target *t)
{
	enum message_state posted = m->is_batch ? MESSAGE_POSTED_BATCH : MESSAGE_POSTED;
	struct message_place *p = message_place_of(a, m->call, MESSAGE_TAKEN);
	int host = t->to == MESSAGE_TO_HOLDER ? host_of_lock(a, t->key, t->key_len) : (int)m->host;
	struct message_delivery d = { .result = host };

	if (p)
		message_delivered(a, m->call, MESSAGE_TAKEN, &(struct message_delivery){ .result = -ETIMEDOUT });
	p = message_place_of(a, m->call, posted);
	if (!p || !message_move(p, message_call_number(m->call), posted, MESSAGE_TAKEN))
		return; /* its sender has given up */
	p->wants_reply = m->wants_reply;
	p->via = 0;
	if (host == a->config.self)
		d = message_deliver(a, t, &a->messaging.stored);
	else if (host >= 0)
		d.result = send_message(a, (uint16_t)host, t, m->call, &a->messaging.stored);
	if (d.result > 0) {
		p->via = (uint32_t)d.result;
		p->host = (uint32_t)host;
		message_move(p, message_call_number(m->call), MESSAGE_TAKEN, MESSAGE_SENT);
	} else {
		message_delivered(a, m->call, MESSAGE_TAKEN, &d);
	}
}

const char *message_request(struct agent *a, uint32_t slot, const struct ring_request *r)
{
	struct message_request *m = &a->messaging.request.at;

	if (!a->messaging.boxes[slot])
		return "message: the session has no mailbox";
	if (ring_peek_bytes(a->completions.rings[slot], a->state.sessions[slot].head, r->more, m))
		return "message: the length exceeds the data";
	if (m->len > MESSAGE_BYTES || MESSAGE_REQUEST_HEAD + m->len > r->more * sizeof(*r))
		return "message: invalid length";
	if (m->to != MESSAGE_TO_CALLER &&
	    (message_call_host(m->call) != a->config.self || message_call_session(m->call) != slot))
		return "message: the sender is another session";
	if (m->host >= HOSTS_MAX || m->to < MESSAGE_TO_HOLDER || m->to > MESSAGE_TO_CALLER ||
	    (m->to == MESSAGE_TO_HOLDER && !r->key_len))
		return "message: invalid address";
	if (m->is_batch && (m->wants_reply || m->to == MESSAGE_TO_CALLER))
		return "message: calls and replies cannot be batched";
	if (m->error && (m->to != MESSAGE_TO_CALLER || !message_is_reply_error(-m->error)))
		return "message: invalid error code in a reply";
	struct message_target target = {
		.to = m->to,
		.pid = m->pid,
		.start = m->start,
		.session = m->session,
		.opened = m->opened,
		.key = r->key,
		.key_len = r->key_len,
		.is_batch = m->is_batch,
	};

	write_message(a, slot, m);
	if (m->to == MESSAGE_TO_CALLER)
		reply(a, slot, m->call, -m->error);
	else
		post(a, m, &target);
	return NULL;
}
