/* SPDX-License-Identifier: Apache-2.0 */
/*
 * messages: programs that send each other messages (messages.c), and the checks of those (messages_oracle.c). Each
 * program has an extra thread for messages. A third of the seeds sends messages, unless their links lose or reorder
 * single frames: messages rely on the ordered delivery that link.h promises.
 */
#ifndef PAXSHM_TESTS_SIM_MESSAGES_H
#define PAXSHM_TESTS_SIM_MESSAGES_H

#include "shm/session/mailbox.h"
#include "tests/sim/sim.h"

enum fate { FATE_OPEN, FATE_DELIVERED, FATE_REFUSED, FATE_PERHAPS };

struct message {           /* what the checks know of one message; its payload is its index */
	uint32_t from, to; /* program ids; `to` is 0 for a message to the holder of a lock */
	uint32_t taken_by; /* the program that received it; 0: none */
	uint16_t via;      /* the host through which it was last routed */
	uint8_t fate;      /* enum fate: what its sender was told */
};

struct messenger {
	uint32_t id; /* the program's id */
	struct mailbox *box;
	bool lazy; /* the program rarely empties its mailbox */

	/* The send that is in progress. */
	uint32_t first, n; /* index of its first message, and their count; n 0: no send is in progress */
	uint64_t call, deadline_ns;
	bool wants_reply, answer_told;
	unsigned lost_looks; /* consecutive checks that found that no answer can come any more */

	/* The receiving side. */
	bool message_told;
	uint32_t owes; /* the message to which it must still reply; 0: none */
	uint64_t owed_call;
	uint32_t last[SIM_CLIENTS]; /* [sender's index in sim.client]: the last message from that sender */
};

struct sim_messages {
	struct messenger messenger[SIM_CLIENTS]; /* indexed like sim.client */
	struct message *message;                 /* all messages of the run, at indexes 1 to n */
	uint32_t n, cap;
	uint64_t look_ns;
};

static inline struct messenger *messenger_of(const struct sim *s, const struct client *c)
{
	return &s->messaging->messenger[c - s->client];
}

static inline struct message_place *messenger_place(const struct messenger *m)
{
	return &m->box->places[message_call_place(m->call)];
}

/* Whether the program is running and follows libpaxshm's protocol. */
static inline bool messenger_is_sane(const struct client *c)
{
	return c->state == CLIENT_OPEN && c->kept && !c->nonsense && !c->closing && !c->prober;
}

/* ---- messages.c; these do nothing in a seed without messages ---- */

void messages_start(struct sim *s);
void messages_happen(struct sim *s);
struct mailbox *messages_mailbox(struct sim *s, const struct client *c);
void messages_woken(struct sim *s, const struct host *h, uint32_t slot, uint32_t place);
void messages_end(struct sim *s);

/* ---- messages_oracle.c ---- */

/* Checks a message that a program has received. Returns its index. */
uint32_t messages_taken(struct sim *s, const struct client *by, const struct stored_message *stored);
void messages_answered(struct sim *s, const struct client *c, int result);
void messages_given_up(struct sim *s, struct messenger *m);
void messages_check_asleep(struct sim *s, const struct host *h);
void messages_check_waits(struct sim *s);

#endif
