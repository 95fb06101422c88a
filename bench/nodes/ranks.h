/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ranks: the processes that a launcher such as srun has started on several nodes. They meet under a paxshm name.
 * One becomes the director, which gives orders, measures and prints. Each other rank sleeps in a paxshm_call() to it:
 * the call carries the answer to the last order, and the reply is the next order. So an idle rank sends nothing, and
 * learns at once when the director has gone.
 *
 * Every wait has a deadline. A failure prints one line, and terminates the process with status 1. But a pool's voter
 * moves whenever its job ends, as that of the previous run does. That breaks the calls, so all ranks then start again.
 */
#ifndef PAXSHM_BENCH_NODES_RANKS_H
#define PAXSHM_BENCH_NODES_RANKS_H

#include <setjmp.h>

#include "bench/harness/client.h"

#define RANKS_MAX 65536u
#define RANKS_PATIENCE_MS 20000u /* for one step */
#define RANKS_TEXT 256u

enum { ORDER_END, ORDER_ABORT, ORDER_REPEAT, ORDER_MOVE, ORDER_SURVEY, ORDER_OF_CASE /* and higher numbers */ };

struct order {
	uint32_t kind, number;
	uint64_t run;   /* identifies this run */
	uint64_t index; /* of the receiver in the director's array */
	char text[RANKS_TEXT];
};

struct answer {
	int64_t rc;
	uint64_t ns, token;
	uint64_t index; /* ranks_next() copies it from the order */
};

/* What a rank knows about its node and its agent. */
struct rank_facts {
	char node[72], kernel[72], engine[16], address[PAXSHM_NAME_BYTES + 16];
	char boot[40]; /* the kernel's boot id; "" if it is unknown */
	uint32_t host_id, pid;
	uint32_t role;  /* enum role */
	uint32_t links; /* the LINKS_ bits that any survey has found */
};

struct rank {
	struct rank_facts facts;
	struct paxshm_message call; /* the rank sleeps in this call, unless it is busy */
	struct answer answer;
	bool busy;
};

struct ranks {
	paxshm_session *session;
	jmp_buf *repeat;             /* where the run starts again, with a new session; NULL: it may not */
	bool awaits_end;             /* it has answered the last survey; keep this when the run starts again */
	struct paxshm_status status; /* at the start of the run */
	struct rank_facts own;
	char director[RANKS_TEXT]; /* its address */
	uint64_t idle_ms;          /* how long a rank waits for an order */
	struct order order;        /* the latest one; the director has only `run` */
	/* Only the director has these. */
	struct rank *rank;    /* rank[0] is the director; the ranks of a node are adjacent */
	struct rank *partner; /* the first rank of another node */
	unsigned n, busy;
};

/* Waits for all n ranks. Returns true in the director, and false in the others, which then have their first order. The
 * director must give each rank an order at least every `idle_seconds`. */
bool ranks_meet(struct ranks *r, unsigned n, double idle_seconds);
void ranks_leave(struct ranks *r); /* also closes the session */

[[noreturn]] __attribute__((format(printf, 2, 3))) void ranks_fail(struct ranks *r, const char *format, ...);
void ranks_check(struct ranks *r, const char *what, int rc); /* fails if rc is negative */

/* Returns the deadline of a step that begins now. An alarm bounds its calls that take no deadline, such as flock(). */
uint64_t ranks_begin_step(void);

/* Answers the last order, and sleeps until r->order is the next one. At the end of the run, the process exits. */
void ranks_next(struct ranks *r, struct answer answer);

/* ---- for the director ---- */

/* Gives an order without waiting: to one rank, or to all others if `to` is NULL. */
void ranks_order(struct ranks *r, struct rank *to, unsigned kind, unsigned number, const char *text);
void ranks_await(struct ranks *r); /* waits until every order has its answer */

/* Adds the present links to the facts of all ranks. Fails if the leader or an agent has changed. */
void ranks_survey(struct ranks *r, bool is_last);

#endif
