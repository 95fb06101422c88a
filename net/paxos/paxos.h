/* SPDX-License-Identifier: Apache-2.0 */
/*
 * paxos: one Multi-Paxos instance, as a pure step function.
 *
 * An event goes in with its time; an update comes out: what to send, how far values are chosen, when to be called
 * again. The step changes acceptor memory under `undo`; the caller commits before it carries out the update, so no
 * other host sees a promise or an acceptance that a crash of the process could undo.
 *
 * Sources: Lamport, "Paxos Made Simple" (2001), sections 2 and 3; stable leader and filling of gaps
 * as there; pre-vote as in Ongaro's thesis (2014), 9.6; leases: Gray and Cheriton, "Leases" (1989), as
 * master leases in Chandra, Griesemer, Redstone, "Paxos Made Live" (2007), 5.2; hand-over as leadership
 * transfer in Ongaro's thesis, 3.10. A slot holds one value (a batch).
 *
 *   FOLLOWER --election timeout--> ASKING --majority would--> PREPARING --majority promised--> LEADING
 *       ^------------- a higher ballot, a leader heard, or no majority heard any more -------------'
 *
 * Ballot = election << 16 | host, so no two hosts ever use the same. The first value of each ballot is
 * LEADS; values found in prepare are proposed again before it, gaps filled with NOOP.
 *
 * A slot is chosen when a majority of voters accepted it in one ballot. Among three voters, a follower that accepts
 * knows of two acceptances, its own and the leader's, so it learns the choice from the ACCEPT alone.
 *
 * Lease: a voter that answers a heartbeat promises to support no other candidate for one leader lease from its receipt.
 * The leader counts its lease from the sending, less drift (drift.h), and steps down when it ends. So no other host
 * leads during the lease. If no majority has answered for a quarter of a lease, the leader suspends its heartbeats,
 * which would only delay the next election. The promise is kept in the surviving memory, and is made to the leader's
 * memory (`nonce`), not to its process. So a restarted leader can be elected again at once. So can a leader that is
 * refused for a higher ballot during its lease, because nobody can have won that ballot.
 *
 * Hand-over: a leader ends its lease for good, drops the lease promise of its own acceptor, and sends MOVE. The voters
 * drop their lease promises. The successor that MOVE names prepares without a PREVOTE as soon as it knows all chosen
 * slots, and its PREPARE repeats the MOVE. The other voters wait at least half a lease. A MOVE that is lost costs an
 * ordinary election.
 *
 * The list of voters changes by one voter at a time, when the caller has applied a value that says so (VOTERS).
 * Majorities of two such lists have a voter in common, and a voter promises nothing to a candidate that knows fewer
 * chosen slots. So it does not matter that hosts learn of the change one after the other. The caller changes the list
 * again only when a majority knows it.
 *
 * Invariants (each asserted where it is kept):
 *   - `promised` never falls; nothing is accepted below it;
 *   - a leader accepts in its own acceptor before it sends;
 *   - slots in (chosen, chosen + window] only are accepted, so no chosen slot is ever overwritten by
 *     the ring before it was applied, and a promise fits one message;
 *   - a ballot is used by one run of one process: after a restart a new one is taken;
 *   - messages of other ballots than the one they answer are counted nowhere;
 *   - nothing is promised to another nonce while a lease promise stands;
 *   - a lease promise to a nonce gets no shorter unless MOVE ends it;
 *   - the own acceptor's promise stands by a leader at least as long as the leader's lease.
 *
 * Time is that of one clock of this host that never stops, not even while the machine is suspended; a time read before
 * a message was received may not be handed in with it. Clocks of hosts are never compared: what matters is that each
 * runs at most `drift_ppm` fast or slow, also while it is being slewed.
 *
 * Used by: the agent, tests, the simulator. Knows no locks.
 */
#ifndef PAXSHM_NET_PAXOS_PAXOS_H
#define PAXSHM_NET_PAXOS_PAXOS_H

#include "lib/base/undo.h"
#include "net/paxos/drift.h"

#define PAXOS_VOTERS_MAX 7u
#define PAXOS_WINDOW_MAX 64u /* slots in flight */
#define PAXOS_FETCH_MAX 32u  /* values answered to one FETCH */
#define PAXOS_SENDS_MAX 128u /* of one step */

/* The caller expands these destinations into hosts. */
#define PAXOS_TO_VOTERS 0xffffu    /* every other voter of the list */
#define PAXOS_TO_OBSERVERS 0xfffeu /* every linked host that does not vote, voters without memory included */
#define PAXOS_TO_ALL 0xfffdu       /* both */

struct paxos_config {
	uint16_t self;
	uint16_t voters[PAXOS_VOTERS_MAX];
	uint32_t n_voters;  /* 1 .. PAXOS_VOTERS_MAX */
	bool votes;         /* self is in the list and has its memory; false: learn only */
	uint32_t log_slots; /* slots kept; a power of two, at least 2 * window */
	uint32_t window;    /* 1 .. PAXOS_WINDOW_MAX */
	uint32_t value_max; /* bytes of a value; a multiple of 8 */
	/*
	 * The interval of the leader's heartbeats to voters; an idle leader may double it. Observers get every
	 * fifteenth heartbeat, and a LEARN for each chosen slot.
	 */
	uint64_t heartbeat_ns;
	/*
	 * The length of a voter's lease promise. It is the same on all hosts, and at least 3 heartbeats. The election
	 * timeout is 1 to 1.5 times as long.
	 */
	uint64_t leader_lease_ns;
	uint32_t drift_ppm; /* how much a host's clock may run fast or slow, in millionths: drift_bound() */
	uint64_t nonce;     /* nonzero id of this host's surviving memory; no other memory has the same */
	uint64_t seed;      /* of the random timeouts */
};

#define PAXOS_FEW 232u

enum paxos_value_kind { PAXOS_NOOP = 1, PAXOS_LEADS, PAXOS_COMMANDS };

#define PAXOS_LEADS_SIZE 8u /* bytes of a LEADS: the ballot that it begins, little-endian. A NOOP has none */

/* A slot of the log. It lies in the caller's memory, which survives the process, and is changed only under undo. */
struct paxos_slot {
	uint64_t index;  /* number of the slot that is stored here; 0: none */
	uint64_t ballot; /* the ballot in which the value was accepted */
	uint32_t len;
	uint8_t kind;   /* enum paxos_value_kind */
	uint8_t chosen; /* known to be chosen, perhaps beyond a gap */
	uint8_t spare[2];
	/*
	 * A short value, such as a single command, is stored here. Consecutive slots are then adjacent in memory,
	 * whereas each buffer of value_max bytes would touch another page.
	 */
	unsigned char few[PAXOS_FEW];
};
static_assert(sizeof(struct paxos_slot) == 256, "whole cache lines");

struct paxos_memory {
	uint64_t promised;       /* highest ballot promised or accepted in */
	uint64_t chosen;         /* All slots up to this one are chosen. Those above `base` are in the ring. */
	uint64_t base;           /* slots up to here are no longer in the log */
	uint64_t lease_until_ns; /* Until this time, the voter supports no candidate but `lease_nonce`. */
	uint64_t lease_nonce;
	uint32_t log_slots, value_max;
	/*
	 * There are log_slots slots, followed by as many buffers of value_max bytes for values longer than PAXOS_FEW.
	 */
	struct paxos_slot slots[];
};

uint64_t paxos_memory_size(uint32_t log_slots, uint32_t value_max);

/* Returns the value stored at index `place` of the ring, whichever slot it belongs to. */
const unsigned char *paxos_memory_value(const struct paxos_memory *memory, uint32_t place);

/* Bytes that one step may append to the undo log, records and their headers together. */
uint64_t paxos_undo_size(uint32_t window, uint32_t value_max);

enum paxos_role { PAXOS_FOLLOWER, PAXOS_ASKING, PAXOS_PREPARING, PAXOS_LEADING };

/* The volatile state of an instance, which is lost when the process ends. */
struct paxos {
	struct paxos_config config;
	struct paxos_memory *memory;
	struct undo *undo;
	enum paxos_role role;
	uint64_t ballot;        /* ours, while ASKING, PREPARING or LEADING */
	uint64_t seen_ballot;   /* the highest ballot seen in any message */
	uint16_t leader;        /* host we follow; self when leading; 0: none */
	uint64_t leader_ballot; /* its ballot; 0: none */
	/*
	 * When we last heard that leader. A leader keeps here the send time of the last heartbeat that a majority
	 * answered.
	 */
	uint64_t leader_heard_ns;
	uint64_t office_ns;      /* leading: when we won the ballot */
	uint64_t last_beat_ns;   /* leading: when all voters were last sent a heartbeat */
	uint64_t last_beat_slot; /* leading: next_slot at that time */
	uint64_t lease_until_ns; /* leading: the end of our lease; 0: none yet */
	uint64_t next_slot;      /* leading: the next to propose */
	uint64_t leads_slot;     /* leading: the slot of our LEADS; 0: not proposed yet */
	uint64_t election_at_ns, heartbeat_at_ns, fetch_at_ns;
	uint64_t fetch_slot;   /* the first slot that the last FETCH asked for */
	uint64_t heard_chosen; /* the highest slot that any host has called chosen */
	uint32_t beats;
	bool has_caught_up; /* has used its one immediate retry since it last heard a leader */
	uint64_t random;
	uint64_t call_ballot; /* FOLLOWER, PREPARING: the ballot whose leader handed over to us; 0: none */
	uint64_t call_slot;   /* FOLLOWER: after a hand-over, we prepare once we know this slot as chosen */
	uint32_t votes;       /* ASKING, PREPARING: bit i = voters[i] said yes */
	/* leading: when the last heartbeat that voters[i] answered was sent; 0: none yet */
	uint64_t heard_ns[PAXOS_VOTERS_MAX];
	struct paxos_flight { /* leading: open proposals; slot s has the index s % PAXOS_WINDOW_MAX */
		uint64_t slot, sent_ns;
		uint32_t accepted; /* bit i = voters[i] accepted in our ballot */
	} flight[PAXOS_WINDOW_MAX];
	struct paxos_found { /* PREPARING: the highest-ballot value promised for each slot of the window */
		uint64_t slot, ballot;
		uint32_t len;
		uint8_t kind;
	} found[PAXOS_WINDOW_MAX];
	unsigned char *found_values; /* PAXOS_WINDOW_MAX * value_max bytes, passed in */
	uint64_t elections, refused; /* statistics: ballots prepared, and refusals sent */
};

/* Bytes of scratch that paxos_init wants beside the memory (need not survive). */
uint64_t paxos_scratch_size(const struct paxos_config *config);

/* Makes zeroed memory an acceptor that has promised nothing. */
void paxos_format(struct paxos_memory *memory, uint32_t log_slots, uint32_t value_max);

/*
 * Initialises an instance on formatted memory, which may be new or left by an earlier process. If that process was the
 * leader (`was_leader`), an election starts at once. Asserts that the configuration is valid.
 */
void paxos_init(struct paxos *p, const struct paxos_config *config, struct paxos_memory *memory, void *scratch,
		struct undo *undo, bool was_leader, uint64_t now_ns);

/* A follower that knows no leader starts an election at this time at the latest. The next step says when to wake. */
void paxos_stand_by(struct paxos *p, uint64_t at_ns);

/* ---- messages ---- */

enum paxos_message_kind {
	PAXOS_PREVOTE = 1, /* ballot (intended), nonce, chosen: asks whether the voter would promise */
	PAXOS_PREVOTED,    /* ballot (asked), would_promise, chosen, promised */
	PAXOS_PREPARE,     /* ballot, nonce, chosen, after_hand_over, promised */
	PAXOS_PROMISE,     /* ballot, chosen, entries accepted above `chosen` of the asker */
	PAXOS_ACCEPT,      /* ballot, chosen, slot in entries[0], leader_accepted */
	PAXOS_ACCEPTED,    /* ballot, slot, chosen */
	PAXOS_REFUSED,     /* ballot (refused), promised, chosen */
	PAXOS_LEARN,       /* chosen, ends_fetch; entries[0] is a chosen value */
	PAXOS_BEAT,        /* ballot, nonce, stamp, chosen, commit_only: the leader's heartbeat */
	PAXOS_BEAT_ACK,    /* ballot, stamp (of that BEAT), chosen: a voter's answer, and its lease promise */
	PAXOS_FETCH,       /* slot: send me chosen values from here on */
	PAXOS_MOVE,        /* ballot, chosen, slot (the successor's host id): the leader hands over */
};

struct paxos_entry {
	uint64_t slot, ballot;
	uint8_t kind;
	uint32_t len;
	const unsigned char *bytes; /* in the log or in the received frame: valid until the next step */
};

struct paxos_message {
	uint8_t kind;
	/* One byte on the wire, whose meaning depends on `kind`. */
	union {
		bool flag;            /* any kind: for encoding and tracing */
		bool would_promise;   /* PREVOTED: the voter would promise the ballot */
		bool after_hand_over; /* PREPARE: the leader of ballot `promised` has handed over to the sender */
		bool leader_accepted; /* ACCEPT: the leader has accepted the value itself */
		bool ends_fetch;      /* LEARN: this is the last message of an answer to FETCH */
		bool commit_only;     /* BEAT: it only announces `chosen`; it renews no lease and gets no answer */
	};
	uint64_t ballot, promised, chosen, slot;
	uint64_t nonce; /* the sender's */
	uint64_t stamp; /* a time of the leader's clock */
	uint32_t n_entries;
	const struct paxos_entry *entries; /* the sender's, valid until the next step */
};

/* ---- the step ---- */

enum paxos_event_kind {
	PAXOS_EVENT_TIME,    /* only time has passed */
	PAXOS_EVENT_MESSAGE, /* from, message */
	PAXOS_EVENT_PROPOSE, /* bytes, len: only when paxos_can_propose(); dropped when the lease has ended since */
	PAXOS_EVENT_PEER_UP, /* from: a link to this host came up, so messages that it may have missed are resent */
	/*
	 * slot: a snapshot up to this slot was installed, and the log continues after it. Ignored unless above
	 * `chosen`.
	 */
	PAXOS_EVENT_INSTALLED,
	/* Stop leading or campaigning: this host lacks chosen slots that only a snapshot can supply. */
	PAXOS_EVENT_RESIGN,
	PAXOS_EVENT_HAND_OVER, /* from: the voter that is to lead instead of us; dropped unless paxos_may_hand_over() */
	/*
	 * ballot: this voter had lost its memory, and now votes again in this ballot and higher ones. The caller
	 * ensures that no decision depends on what the voter forgot, and that it knows all that was chosen in lower
	 * ballots.
	 */
	PAXOS_EVENT_VOTES,
	/*
	 * voters, n_voters: the new list of voters. Either it differs from the old list by one voter, or no host can
	 * have a majority of either list. A new voter votes only after PAXOS_EVENT_VOTES.
	 */
	PAXOS_EVENT_VOTERS,
	PAXOS_EVENT_LEAVES, /* This host stops voting until the next PAXOS_EVENT_VOTES. */
};

struct paxos_event {
	enum paxos_event_kind kind;
	uint64_t now_ns;
	uint16_t from;
	const struct paxos_message *message;
	const void *bytes;
	uint32_t len;
	uint64_t slot, ballot;
	const uint16_t *voters;
	uint32_t n_voters;
};

struct paxos_send {
	uint16_t to;
	struct paxos_message message;
};

struct paxos_update {
	uint64_t wake_at_ns; /* call again with TIME by then */
	/*
	 * A host that needs a snapshot, or 0. It asked for slots that have left the log, and asks again each heartbeat.
	 */
	uint16_t snapshot_to;
	bool leader_changed; /* another leader than before, or the same in another ballot, or none */
	unsigned n_sends;
	struct paxos_send sends[PAXOS_SENDS_MAX];
	struct paxos_entry entries[PAXOS_SENDS_MAX + PAXOS_WINDOW_MAX]; /* what the messages point to */
};

/* The caller must have applied every chosen slot before each step. */
void paxos_step(struct paxos *p, const struct paxos_event *event, struct paxos_update *ret);

/* Returns true if this host leads, its LEADS and all earlier slots are chosen, and the window has room. */
bool paxos_can_propose(const struct paxos *p);

/* Returns true if this host leads and its lease is valid, so that no other host can lead now. */
bool paxos_has_lease(const struct paxos *p, uint64_t now_ns);

/*
 * Returns 0 if the leader may hand over to `to` now. Returns -EINVAL if `to` is no voter or is this host, -EAGAIN if
 * this host does not lead or its LEADS is not chosen yet, and -EHOSTUNREACH if `to` has answered no heartbeat within
 * the last leader lease.
 */
int paxos_may_hand_over(const struct paxos *p, uint16_t to, uint64_t now_ns);

/* Returns the entry of a chosen slot in (base, chosen]. Its bytes point into the log. */
struct paxos_entry paxos_chosen_entry(const struct paxos *p, uint64_t slot);
/* Returns the leader's open proposal for a slot in (chosen, next_slot). */
struct paxos_entry paxos_proposed_entry(const struct paxos *p, uint64_t slot);

static inline uint16_t paxos_ballot_host(uint64_t ballot)
{
	return (uint16_t)(ballot & 0xffff);
}

#endif
