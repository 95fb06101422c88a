/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Checks of messages: each arrives at most once, at the right receiver, and after its sender's earlier ones. The result
 * that the sender gets is true. No program stays asleep when a message or an answer is there, and none waits for an
 * answer that cannot come.
 */
#include "tests/sim/messages.h"

#include <errno.h>

#include "tools/paxshmd/frames.h"

#define LOOK_NS (100 * MS)
#define LOST_LOOKS 3u

static struct client *client_with(struct sim *s, uint32_t id)
{
	for (struct client *c = s->client; c < s->client + SIM_CLIENTS; c++)
		if (c->id == id && c->state != CLIENT_FREE)
			return c;
	return NULL;
}

static uint32_t number_in(const uint8_t *bytes)
{
	uint32_t number;

	memcpy(&number, bytes, sizeof(number));
	return number;
}

static bool is_in_mailbox(const struct mailbox *box, uint32_t number)
{
	for (uint32_t i = box->taken; i != box->put; i++)
		if (number_in(box->storage + box->slots[i % MAILBOX_SLOTS].at + STORED_MESSAGE_HEAD) == number)
			return true;
	return false;
}

/* ---- checks of received messages ---- */

static void note_way(struct sim *s, const struct messenger *m)
{
	for (uint32_t i = 0; i < m->n; i++)
		s->messaging->message[m->first + i].via = (uint16_t)messenger_place(m)->via;
}

/* Checks that a sender's messages arrive in order. A message with an unknown outcome may come late on another route. */
static void check_order(struct sim *s, const struct client *by, const struct client *from, uint32_t number)
{
	uint32_t *last = &messenger_of(s, by)->last[from - s->client];
	const struct message *message = s->messaging->message;

	note_way(s, messenger_of(s, from));
	if (*last > number && message[*last].from == from->id)
		CHECK(s, message[number].fate == FATE_PERHAPS && message[number].via != message[*last].via,
		      "program %u gets message %u of program %u behind %u", by->id, number, from->id, *last);
	else
		*last = number;
}

uint32_t messages_taken(struct sim *s, const struct client *by, const struct stored_message *stored)
{
	uint32_t number = number_in(stored->bytes);

	CHECK(s, stored->len == sizeof(number) && number && number <= s->messaging->n,
	      "program %u gets a message that nobody sent", by->id);
	struct message *m = &s->messaging->message[number];
	const struct client *from = client_with(s, m->from);

	CHECK(s, !m->taken_by, "message %u arrives twice: at program %u, and at %u", number, m->taken_by, by->id);
	CHECK(s, !m->to || m->to == by->id, "message %u for program %u arrives at %u", number, m->to, by->id);
	CHECK(s, m->fate != FATE_REFUSED, "message %u arrives, and its sender was told that it would not", number);
	m->taken_by = by->id;
	sim_mark(s, MARK_MESSAGE_TAKEN);
	if (!from)
		return number;
	CHECK(s, stored->host == from->host && stored->pid == from->pid, "message %u names another sender", number);
	check_order(s, by, from, number);
	return number;
}

/* ---- checks of the results that senders get ---- */

static void tell_fate(struct sim *s, uint32_t number, enum fate fate)
{
	struct message *m = &s->messaging->message[number];
	const struct client *to = m->to ? client_with(s, m->to) : NULL;

	m->fate = (uint8_t)fate;
	CHECK(s, fate != FATE_REFUSED || !m->taken_by, "message %u has arrived, and its sender is told that it has not",
	      number);
	CHECK(s, fate != FATE_DELIVERED || m->taken_by || !to || is_in_mailbox(messenger_of(s, to)->box, number),
	      "message %u is not in its mailbox, and its sender is told that it is", number);
}

static void place_free(struct sim *s, struct messenger *m)
{
	note_way(s, m);
	messenger_place(m)->word = m->box->used = 0;
	m->n = 0;
}

void messages_given_up(struct sim *s, struct messenger *m)
{
	for (uint32_t i = 0; i < m->n; i++)
		tell_fate(s, m->first + i, FATE_PERHAPS);
	if (m->n)
		place_free(s, m);
}

static void check_reply(struct sim *s, const struct messenger *m)
{
	const struct stored_message *reply = &m->box->replies[message_call_place(m->call)];

	CHECK(s,
	      number_in(reply->bytes) == m->first &&
		      number_in(reply->bytes + sizeof(uint32_t)) == s->messaging->message[m->first].taken_by,
	      "call %u gets the reply to another one", m->first);
	sim_mark(s, MARK_MESSAGE_REPLIED);
}

void messages_answered(struct sim *s, const struct client *c, int result)
{
	struct messenger *m = messenger_of(s, c);
	const struct message_place *p = messenger_place(m);
	uint32_t delivered = result ? p->delivered : m->n;
	bool perhaps = result == -EPIPE || result == -ETIMEDOUT;

	trace(s, "program %u: message %u is answered with %d", c->id, m->first, result);
	CHECK(s,
	      !result || perhaps || result == -ESRCH || result == -EAGAIN || result == -ENETUNREACH ||
		      result == MESSAGE_MOVED,
	      "message %u is answered with %d", m->first, result);
	for (uint32_t i = 0; i < m->n; i++)
		tell_fate(s, m->first + i, i < delivered ? FATE_DELIVERED : perhaps ? FATE_PERHAPS : FATE_REFUSED);
	if (!result && m->wants_reply)
		check_reply(s, m);
	if (result && delivered)
		sim_mark(s, MARK_MESSAGE_PARTLY);
	if (perhaps)
		sim_mark(s, MARK_MESSAGE_BROKEN);
	if (!result && m->wants_reply && p->via && p->via != p->host)
		sim_mark(s, MARK_MESSAGE_FORWARDED);
	place_free(s, m);
}

/* ---- no program sleeps through a message or an answer ---- */

void messages_check_asleep(struct sim *s, const struct host *h)
{
	for (uint32_t slot = 1; s->messaging && slot <= SIM_SLOTS; slot++) {
		const struct client *c = h->session[slot];

		if (!c || !messenger_is_sane(c))
			continue;
		const struct messenger *m = messenger_of(s, c);

		CHECK(s, !m->box->bell.sleepers || !mailbox_waiting(m->box) || m->message_told,
		      "host %u sleeps, and so does program %u although it has a message", h->id, c->id);
		CHECK(s, !m->n || message_state(messenger_place(m)->word) != MESSAGE_ANSWERED || m->answer_told,
		      "host %u sleeps, and so does program %u although it has an answer", h->id, c->id);
	}
}

static bool any_concerns_messages(const struct packet *p)
{
	const unsigned char *bytes;
	size_t len;

	for (; p; p = p->next)
		if (p->kind != PACKET_FRAME ||
		    (wire_type_of(p->bytes) == WIRE_AGENT && wire_get_agent(p->bytes, p->len, &bytes, &len) == 0 &&
		     bytes[0] >= MSG_MESSAGE))
			return true;
	return false;
}

/* Whether no event that could answer a program's send is on its way to this host or waits for its agent. */
static bool is_at_rest(const struct sim *s, uint16_t id)
{
	const struct host *h = &s->host[id];

	for (uint16_t from = 1; from <= s->n_hosts; from++)
		if (any_concerns_messages(s->pipe[from][id].head))
			return false;
	return !h->agent || (h->asleep && h->paused_until <= s->now_ns && !any_concerns_messages(h->inbox));
}

/* Whether message `number` can still be answered: a receiver has it, or has taken it and its session is ending. */
static bool is_with_receiver(struct sim *s, uint32_t number)
{
	for (const struct client *c = s->client; c < s->client + SIM_CLIENTS; c++) {
		const struct messenger *m = messenger_of(s, c);

		if (c->state == CLIENT_FREE || !c->kept || m->id != c->id)
			continue;
		if (m->owes == number || is_in_mailbox(m->box, number) ||
		    (s->messaging->message[number].taken_by == c->id && !messenger_is_sane(c)))
			return true;
	}
	return false;
}

static bool waits_in_vain(struct sim *s, const struct client *c, const struct messenger *m)
{
	const struct message_place *p = messenger_place(m);

	if (message_state(p->word) == MESSAGE_ANSWERED || !s->host[c->host].agent || !is_at_rest(s, c->host))
		return false;
	if (p->via && (!is_at_rest(s, (uint16_t)p->via) || !is_at_rest(s, (uint16_t)p->host)))
		return false;
	return !m->wants_reply || !is_with_receiver(s, m->first);
}

void messages_check_waits(struct sim *s)
{
	if (s->now_ns < s->messaging->look_ns)
		return;
	s->messaging->look_ns = s->now_ns + LOOK_NS;
	for (const struct client *c = s->client; c < s->client + SIM_CLIENTS; c++) {
		struct messenger *m = messenger_of(s, c);

		if (!messenger_is_sane(c) || !m->n)
			continue;
		m->lost_looks = waits_in_vain(s, c, m) ? m->lost_looks + 1 : 0;
		CHECK(s, m->lost_looks < LOST_LOOKS, "program %u waits for an answer to message %u that cannot come",
		      c->id, m->first);
	}
}
