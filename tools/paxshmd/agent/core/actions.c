/* SPDX-License-Identifier: Apache-2.0 */
/*
 * actions: what a step asks of its caller (enum agent_action_kind), with the frames and texts that belong to it.
 *
 * The room for them is allocated once. Frames, which the network may lose anyway, and what programs can cause by
 * writing nonsense into shared memory (log lines, wake-ups) have a limit per step; beyond it they are dropped. The
 * number of all others is bounded by the calls, sessions and peers that there are.
 */
#include "tools/paxshmd/agent/internal.h"

#include <limits.h>
#include <stdarg.h>

#define WAKES_MAX 65536u /* for messages */
#define ENDS_EACH 5u     /* of a session: closed, banned, the answer to its close, a look, and one to spare */
#define OTHERS_MAX (64u + 3 * HOSTS_MAX) /* hellos, bad peers, pushes; links begun anew, asked for, and closed */

/* Each host may go down in a step, and each session end. */
static unsigned logs_max(const struct agent_limits *l)
{
	return HOSTS_MAX + l->sessions + 256;
}

static unsigned limit_of(const struct agent *a, enum agent_action_kind kind)
{
	switch (kind) {
	case ACTION_SEND: return SENDS_MAX;
	case ACTION_WAKE_WAITER: return GATE_RECORDS_MAX;
	case ACTION_WAKE_MESSAGE: return WAKES_MAX;
	case ACTION_LOOK: return WAKES_MAX;
	case ACTION_STOP: return WAKES_MAX;
	case ACTION_LINK:
	case ACTION_UNLINK: return HOSTS_MAX;
	case ACTION_LOG: return logs_max(&a->config.limits);
	case ACTION_FATAL: return 1;
	default: return UINT_MAX;
	}
}

unsigned actions_max(const struct agent_limits *l)
{
	/* A call that waits is answered once, and so is a request, of which a step takes no more than twice what a
	 * ring holds. */
	unsigned answers = l->sessions * (RING_CALLS + 2 * RING_REQUESTS);

	return answers + ENDS_EACH * l->sessions + OTHERS_MAX + SENDS_MAX + GATE_RECORDS_MAX + 3 * WAKES_MAX +
	       logs_max(l) + 1;
}

void actions_begin(struct agent *a)
{
	a->actions.count = 0;
	a->actions.len = 0;
	a->actions.holds = false;
	memset(a->actions.of_kind, 0, sizeof(a->actions.of_kind));
}

struct agent_action *agent_act(struct agent *a, enum agent_action_kind kind)
{
	struct agent_action *action = &a->actions.list[a->actions.count];

	if (a->actions.of_kind[kind] == limit_of(a, kind))
		return NULL;
	ASSERT(a->actions.count < a->actions.max);
	a->actions.of_kind[kind]++;
	a->actions.count++;
	*action = (struct agent_action){ .kind = kind };
	return action;
}

void agent_bad_peer(struct agent *a, uint16_t host, const char *text)
{
	struct agent_action *action = agent_act(a, ACTION_BAD_PEER);

	action->to = host;
	action->text = text;
}

static const char *format_text(struct agent *a, const char *format, va_list args)
{
	char *text = (char *)a->actions.bytes + a->actions.len;
	size_t room = MIN(a->actions.cap - a->actions.len, (size_t)512);
	int n = room ? vsnprintf(text, room, format, args) : -1;

	if (n < 0)
		return "";
	a->actions.len += MIN((size_t)n + 1, room);
	return text;
}

void agent_log(struct agent *a, uint8_t level, const char *format, ...)
{
	struct agent_action *action = agent_act(a, ACTION_LOG);
	va_list args;

	if (!action)
		return;
	va_start(args, format);
	action->level = level;
	action->text = format_text(a, format, args);
	va_end(args);
}

bool agent_may_log(const struct agent *a, uint64_t *logged_ns, uint64_t pause_ns)
{
	if (*logged_ns && a->now_ns < *logged_ns + pause_ns)
		return false;
	*logged_ns = a->now_ns;
	return true;
}

void agent_fatal(struct agent *a, const char *format, ...)
{
	struct agent_action *action = agent_act(a, ACTION_FATAL);
	va_list args;

	if (!action)
		return;
	va_start(args, format);
	action->text = format_text(a, format, args);
	va_end(args);
}

static void send_bytes(struct agent *a, uint16_t to, int len, bool is_held)
{
	struct agent_action *action = len < 0 ? NULL : agent_act(a, ACTION_SEND);

	if (!action)
		return;
	action->to = to;
	action->is_held = is_held;
	action->bytes = a->actions.bytes + a->actions.len;
	action->len = (size_t)len;
	a->actions.len += (size_t)len;
	a->actions.holds |= is_held;
}

/* Returns -1 for a message that a pool's voter must drop, because it may show a slot that the journal lacks. */
static int put_paxos(struct agent *a, const struct paxos_message *m)
{
	if (a->journal.is_full && (m->kind != PAXOS_BEAT || m->chosen > a->journal.slot))
		return -1;
	return wire_put_paxos(a->actions.bytes + a->actions.len, a->actions.cap - a->actions.len, m);
}

void agent_send_paxos(struct agent *a, uint16_t to, const struct paxos_message *m)
{
	send_bytes(a, to, put_paxos(a, m), false);
}

void agent_hold_paxos(struct agent *a, uint16_t to, const struct paxos_message *m)
{
	send_bytes(a, to, put_paxos(a, m), true);
}

struct writer agent_frame_begin(struct agent *a, enum agent_frame_kind kind)
{
	struct writer w = writer_on(a->actions.body, BODY_BYTES);

	put_u8(&w, (uint8_t)kind);
	return w;
}

/* Returns whether a pool's voter sends this kind of frame while its journal is full. Of those that it only forwards, it
 * drops a hand-off, whose receiver could not release the lock. */
static bool needs_no_journal(uint8_t kind)
{
	return kind == MSG_RENEWED || kind == MSG_INDEX_ANSWER || kind == MSG_JOURNAL_FULL ||
	       (frame_flags(kind) & FRAME_ROUTED && kind != MSG_HANDOFF_ROUTED);
}

static int put_frame(struct agent *a, const struct writer *w)
{
	ASSERT(w->ok);
	if (a->journal.is_full && !needs_no_journal(w->bytes[0]))
		return -1;
	return wire_put_agent(a->actions.bytes + a->actions.len, a->actions.cap - a->actions.len, w->bytes, w->len);
}

void agent_frame_send(struct agent *a, uint16_t to, const struct writer *w)
{
	send_bytes(a, to, put_frame(a, w), false);
}

void agent_frame_hold(struct agent *a, uint16_t to, const struct writer *w)
{
	send_bytes(a, to, put_frame(a, w), true);
}
