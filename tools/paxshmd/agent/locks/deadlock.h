/* SPDX-License-Identifier: Apache-2.0 */
/*
 * deadlock: finds cycles of threads that wait for each other's locks (docs/dev/design.md, "Deadlocks").
 *
 * Nothing here is agent state: waiting threads repeat their reports, and each report starts a search. So a lost frame
 * or a restart costs half a second, and leaves nothing to clean up.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_AGENT_LOCKS_DEADLOCK_H
#define PAXSHM_TOOLS_PAXSHMD_AGENT_LOCKS_DEADLOCK_H

#include "shm/lock_access.h"
#include "shm/session/wait_report.h"

struct agent;
struct reader;

/* ---- deadlock_edges.c: this host's part of the wait-for graph ---- */

struct wanted_lock {
	struct lock_access access;
	uint8_t key_len;
	uint8_t key[KEY_MAX];
};

/* A total order of all edges in the cluster. Only the search of a cycle's highest edge reports the cycle, so one host
 * logs it and one thread is told. The order prefers a thread that asked for -EDEADLK. No thread gets that error if the
 * deadlock is only possible. */
struct edge_rank {
	uint8_t standing; /* RANK_ bits */
	uint16_t host;
	uint64_t wait; /* identifies the wait on that host */
};

#define RANK_ASKS 1u
#define RANK_POSSIBLE 2u
#define RANK_ANY 255u /* above all edges */

/* A thread that holds one lock and waits for another. */
struct edge {
	struct edge_rank rank;
	uint64_t start, token;
	uint32_t pid;
	uint16_t session;
	uint8_t kind, held_mode; /* enum hold_kind; LOCK_MODE_ */
	char program[sizeof(((struct session_row *)0)->program)];
	struct wanted_lock wanted;
};

#define EDGES_MAX 16u /* in one answer */

struct edge_query {
	struct wanted_lock lock;
	struct edge_rank rank; /* the answer has no edges that rank higher … */
	bool exact;            /* … and, if this is set, none that rank lower */
};

struct reported_wait {
	uint32_t slot;                  /* 0: the record is free */
	bool certain_due, possible_due; /* a search is due: for its certain holds, or for the others */
	uint64_t id;                    /* its session's `opened` 32 | place 16 | number 16 */
	struct wait_report report;
	struct wanted_lock wanted;
};

/* Returns whether one holder alone keeps a request waiting. The holder of one of several permits does not, because any
 * other permit may be released. */
static inline bool holder_blocks(struct lock_access held, struct lock_access wanted)
{
	return !lock_fits(held, 1, wanted);
}

int edge_rank_compare(const struct edge_rank *x, const struct edge_rank *y);
bool wanted_lock_equal(const struct wanted_lock *x, const struct wanted_lock *y);

const char *edges_report(struct agent *a, uint32_t slot, const struct ring_request *r); /* NULL, or why it is invalid */
struct edge_rank edges_rank(const struct agent *a, const struct reported_wait *w, bool possible);

/* Finds the edges of this host's holders of the queried lock, if each of them blocks the request. Of several edges that
 * lead to the same lock, only the highest is kept. Returns the number of edges. */
unsigned edges_find(struct agent *a, const struct edge_query *q, struct edge ret[EDGES_MAX]);

/* Tells the thread with this rank that it is in a cycle. Returns false if it was told before, or no longer waits. */
bool edges_tell(struct agent *a, const struct edge_rank *rank);

/* ---- deadlock_search.c: follows edges from host to host ---- */

#define SEARCHES_OF_WAITS 32u
#define SEARCHES_OF_PROGRAMS 8u /* paxshm_deadlock() */
#define SEARCHES (SEARCHES_OF_WAITS + SEARCHES_OF_PROGRAMS)

enum search_stage : uint8_t {
	SEARCH_EXPLORES,
	SEARCH_CONFIRMS, /* has a cycle, and asks for each of its edges again */
	SEARCH_FOUND,
};

struct search {
	uint64_t number;       /* identifies its queries in this stage; 0: this record was never used */
	uint64_t until_ns;     /* from then on it may be replaced, even if answers are missing */
	uint64_t question;     /* identifies the question of the program in session `slot` */
	uint32_t slot;         /* 0: a reported wait started it, not a program's question */
	uint32_t unanswered;   /* queries */
	struct edge_rank rank; /* of that wait, or RANK_ANY */
	enum search_stage stage;
	uint8_t n_nodes, n_asked, n_members;
	uint8_t members[DEADLOCK_MEMBERS_MAX]; /* nodes, in the order of the cycle */
	/* A tree of the locks that were reached, each with the edge that led there. Node 0 has only the lock. */
	struct search_node {
		uint8_t parent;
		bool confirmed;
		struct edge edge;
	} nodes[DEADLOCK_MEMBERS_MAX + 1]; /* one more for the edge that closes the cycle */
};

struct deadlocks {
	struct reported_wait *waits;
	uint32_t waits_max, waits_high;
	bool any_due;
	uint32_t next_due; /* the wait whose turn it is */
	struct search *searches;
	uint64_t numbers;
};

void deadlock_tick(struct agent *a); /* starts the searches that are due */
uint64_t deadlock_wake_at(const struct agent *a);
void deadlock_request(struct agent *a, uint32_t slot, const struct ring_request *r);
void receive_edge_query(struct agent *a, uint16_t from, struct reader *r);
void receive_edge_answer(struct agent *a, uint16_t from, struct reader *r);

/* ---- deadlock_show.c: a cycle that was found, for programs and for the log ---- */

struct deadlock_member deadlock_member(const struct search *s, unsigned i);
void deadlock_log(struct agent *a, const struct search *s);

#endif
