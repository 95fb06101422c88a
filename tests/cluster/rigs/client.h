/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client: a program with a session of its own, in a process of its own, that does what the test tells it. It can
 * be killed at any time, and ends with the test.
 *
 *   struct client *p = client_new(1);                        on host 1
 *   cr_assert_eq(client_lock(p, "k").rc, 0);                 waits for the answer
 *   client_begin(q, DO_LOCK, "k"); … client_answer(q)        does not
 *
 * One order at a time: the answer is taken before the next is given.
 */
#ifndef PAXSHM_TESTS_CLUSTER_RIGS_CLIENT_H
#define PAXSHM_TESTS_CLUSTER_RIGS_CLIENT_H

#include <stdbool.h>

#include "lib/paxshm.h"
#include "tools/paxcluster/process.h"

struct client {
	unsigned host;
	struct process process;
	int orders; /* our end */
	bool busy;
};

enum client_op {
	DO_LOCK = 1, /* by handle, with what the order says */
	DO_UNLOCK,
	DO_CHECK,
	DO_HOLDER,
	DO_CLOSE,
	DO_FORK_USE,  /* a forked child uses the session: rc is the worst that it was answered to each call */
	DO_FORK_EXEC, /* a child that inherits every descriptor and lives on as another program: who.pid */
};

struct order {
	enum client_op op;
	char key[PAXSHM_KEY_MAX + 1];
	uint32_t flags, no_quorum;
	uint64_t wait_ms;    /* 0: no deadline */
	bool cancel;         /* LOCK: a thread of its own calls paxshm_cancel() while it waits */
	bool custom_handler; /* FAIL comes to a handler of the program's own: answered with handled */
};

struct answer {
	int rc;
	struct paxshm_grant grant;
	struct paxshm_who who;
	unsigned handled; /* times the fatal handler was called */
};

struct client *client_new(unsigned host);
/* One that inherits this process's standard error in err_fd (-1: as it is). */
struct client *client_new_err(unsigned host, int err_fd);

void client_send(struct client *p, const struct order *order);
bool client_answered(struct client *p);        /* an answer is there to be taken */
struct answer client_answer(struct client *p); /* waits for it */
struct answer client_do(struct client *p, const struct order *order);

void client_begin(struct client *p, enum client_op op, const char *key);
struct answer client_lock(struct client *p, const char *key);
struct answer client_try(struct client *p, const char *key);
int client_unlock(struct client *p, const char *key);
int client_check(struct client *p, const char *key);

/* Gives DO_LOCK and waits until its host's agent has taken the request in. */
void client_queue(struct client *p, const char *key);

void client_kill(struct client *p); /* kill -9, whatever it is doing */
/* Lets it close its session and end, or kills it when an order is under way; frees it. */
void client_free(struct client *p);

#endif
