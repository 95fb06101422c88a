/* SPDX-License-Identifier: Apache-2.0 */
/*
 * loop_engine: what loop.c and its two engines share. loop.c owns the watches and the meaning of a
 * result; an engine gets results out of the kernel.
 *
 * A descriptor has two sides: IN is accepted on, received from or polled; OUT is connected or sent
 * to. Each side has at most one watch:
 *
 *     FREE --start--> QUEUED --arm, in a turn--> ARMED --last result--> FREE
 *                        ^------- re-arm -----------|
 *     any of them --loop_forget--> FREE, with another generation
 *
 * Starting a watch makes no system call: the next turn arms all that are queued, so that io_uring
 * submits them with the call that waits.
 *
 * Invariants: ARMED is where the kernel may hold a request (io_uring) or interest (epoll) of ours,
 * and nowhere else; each side is in the queue at most once, and the queue has room for all of them,
 * so a re-arm never fails.
 *
 * Used by: loop*.c, and the loop's tests.
 */
#ifndef PAXSHM_NET_LOOP_LOOP_ENGINE_H
#define PAXSHM_NET_LOOP_LOOP_ENGINE_H

#include "net/loop/loop.h"

#define LOOP_ACCEPT_PAUSE_MS 100u
#define LOOP_FD_MAX (1 << 26) /* A descriptor must fit into the user_data of an io_uring request. */

enum loop_which { LOOP_IN, LOOP_OUT, LOOP_SIDES };
enum loop_op { LOOP_OP_NONE, LOOP_OP_ACCEPT, LOOP_OP_RECEIVE, LOOP_OP_POLL, LOOP_OP_CONNECT, LOOP_OP_SEND };
enum loop_state { LOOP_FREE, LOOP_QUEUED, LOOP_ARMED };

struct loop_side {
	uint64_t tag;
	uint64_t not_before_ns;     /* QUEUED: armed not before this time; 0: in the next turn */
	const unsigned char *bytes; /* SEND: the caller's; CONNECT: our copy of the address */
	size_t len, done;
	uint32_t generation; /* identifies the watch; a completion with another generation is stale */
	uint8_t op, state;
	bool in_queue;   /* the queue has an entry for this side, perhaps from an earlier watch */
	bool wait_ready; /* io_uring: the operation would block, so the descriptor is polled first */
};

struct loop_fd {
	struct loop_side side[LOOP_SIDES];
	uint32_t interest; /* epoll: what the kernel was asked for; 0: nothing */
};

struct loop_ref {
	int fd;
	enum loop_which which;
};

struct loop_ops {
	const char *name;
	void (*close)(struct loop *l);
	/*
	 * Hands a QUEUED side to the kernel, after which it is ARMED or complete. Returns false if there is no room in
	 * this turn.
	 */
	bool (*arm)(struct loop *l, int fd, enum loop_which which);
	/* Cancels the ARMED requests of both sides. The kernel touches none of their buffers afterwards. */
	void (*disarm)(struct loop *l, int fd);
	int (*turn)(struct loop *l, uint64_t deadline_ns);
};

struct loop {
	const struct loop_ops *ops;
	struct loop_fd *fds; /* indexed by descriptor; a handler may reallocate it, so keep no pointer across one */
	int n_fds;
	struct loop_ref *queue;
	unsigned n_queue;
	uint32_t generation;
	struct loop_counts counts;
	struct {
		bool exists;
		int fd;
		uint64_t at_ns; /* 0: it is not set */
	} timer;                /* for near deadlines: loop.c */
	uint64_t told_ns;       /* timestamp for the current events; 0 makes the next event read the clock again */
	loop_handler *handler;  /* of the turn under way, else NULL */
	void *context;
};

int loop_uring_open(struct loop **ret, const char **ret_why);
int loop_epoll_open(struct loop **ret);

/* Creates the timer for near deadlines. A failure is ignored, because the loop also works without it. */
void loop_timer_open(struct loop *l);

struct loop_side *loop_side(struct loop *l, int fd, enum loop_which which);

/* Arms the queued sides that are due. Returns when the next one is due, or NEVER. */
uint64_t loop_arm_due(struct loop *l, uint64_t now_ns);
/* Queues a side, to be armed in a turn at or after `not_before_ns`. */
void loop_queue(struct loop *l, int fd, enum loop_which which, uint64_t not_before_ns);
/*
 * Handles a result of an ARMED side: updates its state, and calls the handler if there is an event. `more` means that
 * the request stays armed. The handler may have forgotten, closed or reused the descriptor by the time this returns.
 */
void loop_complete(struct loop *l, int fd, enum loop_which which, int result, const unsigned char *bytes, bool more);

#endif
