/* SPDX-License-Identifier: Apache-2.0 */
/*
 * roles: the private interface between the files of this directory. The acceptor's memory is in log.c, its rules in
 * acceptor.c; election.c wins a ballot, leader.c uses it, leader_transfer.c gives it away, learner.c finds out what was
 * chosen; paxos.c receives the events.
 *
 * paxos.c calls the roles, the roles call each other, and all of them log.c. A handler is called only for a message
 * that paxos.c found well formed and whose sender may send it.
 *
 * Used by: net/paxos alone.
 */
#ifndef PAXSHM_NET_PAXOS_ROLES_H
#define PAXSHM_NET_PAXOS_ROLES_H

#include "net/paxos/paxos.h"

/* One step under way. */
struct paxos_stepping {
	struct paxos *p;
	uint64_t now_ns;
	struct paxos_update *out;
	unsigned n_entries; /* how many of out->entries are used */
};

/* ---- paxos.c: helpers for sending messages and counting votes ---- */

/* A new message to `to`, all fields zero but its kind; `chosen` is filled in when the step ends. */
struct paxos_message *paxos_queue_message(struct paxos_stepping *s, uint16_t to, enum paxos_message_kind kind);
/* Appends the log's entry for `slot` to the message. No other message may have got an entry since this one's last. */
void paxos_attach(struct paxos_stepping *s, struct paxos_message *m, uint64_t slot);
unsigned paxos_room(const struct paxos_stepping *s); /* Returns how many more messages this step can send. */

int paxos_voter(const struct paxos *p, uint16_t host); /* Returns the host's index among the voters, or -1. */
uint32_t paxos_own_vote(const struct paxos *p);        /* Returns this host's bit in a mask of votes. */
bool paxos_is_majority(const struct paxos *p, uint32_t votes);

/* ---- log.c: the surviving memory. The only writer of it ---- */

/* The entry of a slot that is still in the log, or NULL. */
struct paxos_slot *paxos_log_find(const struct paxos *p, uint64_t slot);
struct paxos_entry paxos_log_entry(const struct paxos *p, uint64_t slot); /* The slot must be in the log. */
/* Returns true if the slot is in (chosen, chosen + window]. */
bool paxos_log_has_place(const struct paxos *p, uint64_t slot);
void paxos_log_promise(struct paxos *p, uint64_t ballot); /* raises `promised`, never lowers it */
/* Records a lease promise to `nonce`. An existing promise to the same nonce is never shortened. */
void paxos_log_lease(struct paxos *p, uint64_t until_ns, uint64_t nonce);
/* Drops the lease promise. The caller knows that no lease depends on it. */
void paxos_log_end_lease(struct paxos *p);
void paxos_log_store(struct paxos *p, const struct paxos_entry *e);
void paxos_log_choose(struct paxos *p, uint64_t slot);  /* Marks the value in this slot as chosen. */
void paxos_log_restart(struct paxos *p, uint64_t slot); /* Continues the log after a snapshot up to `slot`. */
/* Drops the entries above `chosen`. Only a host that does not vote may do so. */
void paxos_log_forget_beyond_gap(struct paxos *p);

/* ---- acceptor.c ---- */

void paxos_on_prevote(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m);
void paxos_on_prepare(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m);
void paxos_on_accept(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m);
void paxos_on_beat(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m);
/* Returns true if an unexpired lease promise to another nonce forbids us to support this one. */
bool paxos_lease_forbids(const struct paxos_stepping *s, uint64_t nonce);

/* ---- election.c ---- */

void paxos_on_prevoted(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m);
void paxos_on_promise(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m);
void paxos_on_refused(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m);
void paxos_election_tick(struct paxos_stepping *s);
/* Is called when a FETCH has brought all chosen slots that the answering host knows. */
void paxos_election_caught_up(struct paxos_stepping *s);
void paxos_election_peer_up(struct paxos_stepping *s, uint16_t host);
void paxos_wait_for_leader(struct paxos *p, uint64_t now_ns); /* Restarts the election timer. */
void paxos_step_down(struct paxos_stepping *s);               /* Makes this host a follower without a leader. */
/* Notes a ballot that another host uses. A leader or candidate with a lower ballot steps down. */
void paxos_observe_ballot(struct paxos_stepping *s, uint64_t ballot);
void paxos_follow_leader(struct paxos_stepping *s, uint16_t leader, uint64_t ballot);
void paxos_ask_again_within(struct paxos_stepping *s, uint64_t ns);
/* Prepares a ballot without a PREVOTE, because the leader of `call_ballot` has handed over to this host. */
void paxos_campaign(struct paxos_stepping *s, uint64_t call_ballot);

/* ---- leader.c ---- */

void paxos_become_leader(struct paxos_stepping *s);
void paxos_propose(struct paxos_stepping *s, enum paxos_value_kind kind, const void *bytes, uint32_t len);
void paxos_on_accepted(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m);
void paxos_on_beat_ack(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m);
void paxos_leader_tick(struct paxos_stepping *s);
/* Makes a leader whose lease has ended step down. Each step calls this first. */
void paxos_leader_expire(struct paxos_stepping *s);
void paxos_leader_peer_up(struct paxos_stepping *s, uint16_t host);
/* Adapts the leader's state to the new voters in p->config. `before` has the old ones. */
void paxos_leader_voters_changed(struct paxos_stepping *s, const struct paxos_config *before);
bool paxos_in_office(const struct paxos *p); /* leading, and LEADS is chosen */

/* ---- leader_transfer.c ---- */

void paxos_hand_over(struct paxos_stepping *s, uint16_t to);
void paxos_on_move(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m);
/* Starts phase 1 if the leader has handed over to this host, and this host has caught up with it. */
void paxos_answer_call(struct paxos_stepping *s);

/* ---- learner.c ---- */

void paxos_on_learn(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m);
void paxos_on_fetch(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m);
/* Handles the statement of the leader of `ballot` that all slots up to `chosen` are chosen. */
void paxos_learn_up_to(struct paxos *p, uint64_t ballot, uint64_t chosen);
/*
 * Fetches from `host`, which knows all slots up to `chosen`, those that we lack. Unanswered requests repeat at most
 * once per heartbeat.
 */
void paxos_catch_up(struct paxos_stepping *s, uint16_t host, uint64_t chosen);
uint64_t paxos_learner_tick(struct paxos_stepping *s); /* returns when it is due again */

#endif
