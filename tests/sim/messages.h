/* SPDX-License-Identifier: Apache-2.0 */
/*
 * messages: programs that send each other messages (messages.c), and what must hold of those (messages_oracle.c). Each
 * program has one more thread for that. A third of the seeds has mail, if its links are streams: messages rely on what
 * link.h promises.
 */
#ifndef PAXSHM_TESTS_SIM_MESSAGES_H
#define PAXSHM_TESTS_SIM_MESSAGES_H

#include "shm/session/mailbox.h"
#include "tests/sim/sim.h"

enum fate { FATE_OPEN, FATE_DELIVERED, FATE_REFUSED, FATE_PERHAPS };

struct message {           /* its bytes are its number */
	uint32_t from, to; /* programs' ids; to 0: the holder of a lock */
	uint32_t taken_by; /* 0: nobody */
	uint16_t via;      /* as its place said last */
	uint8_t fate;      /* enum fate: what its sender was told */
};

struct mailer {
	uint32_t id; /* of its program */
	struct mailbox *box;
	bool lazy; /* it takes letters rarely */

	/* what it has under way */
	uint32_t first, n; /* messages; n 0: none */
	uint64_t call, deadline_ns;
	bool wants_reply, answer_told;
	unsigned lost_looks; /* in a row, that found nothing which could end the wait */

	/* what it has received */
	bool letter_told;
	uint32_t owes; /* the message that it has still to reply to, and its call */
	uint64_t owed_call;
	uint32_t last[SIM_CLIENTS]; /* [sender]: the last message of that place's program */
};

struct sim_mail {
	struct mailer mailer[SIM_CLIENTS]; /* as sim.client */
	struct message *message;           /* [1 .. n] */
	uint32_t n, cap;
	uint64_t look_ns;
};

static inline struct mailer *mailer_of(const struct sim *s, const struct client *c)
{
	return &s->messaging->mailer[c - s->client];
}

static inline struct message_place *mailer_place(const struct mailer *m)
{
	return &m->box->places[message_call_place(m->call)];
}

/* It runs, and does what libpaxshm would. */
static inline bool mailer_is_sane(const struct client *c)
{
	return c->state == CLIENT_OPEN && c->kept && !c->nonsense && !c->closing && !c->prober;
}

/* ---- messages.c; all of them do nothing in a seed without mail ---- */

void mail_start(struct sim *s);
void mail_happen(struct sim *s);
struct mailbox *mail_box(struct sim *s, const struct client *c);
void mail_woken(struct sim *s, const struct host *h, uint32_t slot, uint32_t place);
void mail_end(struct sim *s);

/* ---- messages_oracle.c ---- */

/* which message it is */
uint32_t mail_taken(struct sim *s, const struct client *by, const struct stored_message *stored);
void mail_answered(struct sim *s, const struct client *c, int result);
void mail_given_up(struct sim *s, struct mailer *m);
void mail_check_asleep(struct sim *s, const struct host *h);
void mail_check_waits(struct sim *s);

#endif
