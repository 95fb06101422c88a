/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client: a child process with its own session, which makes the library calls that the test orders. The test may kill
 * it at any time, and it exits with the test.
 *
 *   struct client *p = client_new(1);                     starts a client on host 1
 *   cr_assert_eq(client_lock(p, "k").rc, 0);              makes a call and waits for its result
 *   client_begin(q, DO_LOCK, "k"); … client_answer(q)     starts a call and collects its result later
 *
 * A client executes one order at a time: collect the answer before you send the next order.
 */
#ifndef PAXSHM_TESTS_CLUSTER_RIGS_CLIENT_H
#define PAXSHM_TESTS_CLUSTER_RIGS_CLIENT_H

#include <stdbool.h>

#include "lib/paxshm.h"
#include "tools/paxcluster/process.h"

struct client {
	unsigned host;
	struct process process;
	int orders; /* the test's end of the socket pair */
	bool busy;
};

enum client_op {
	DO_LOCK = 1, /* acquires the key with the order's flags and deadline */
	DO_UNLOCK,
	DO_CHECK,
	DO_HOLDER,
	DO_CLOSE,
	DO_FORK_USE,  /* a forked child uses the session; rc is -EPERM if all its calls were refused */
	DO_FORK_EXEC, /* forks and executes a child that inherits every descriptor; returns its pid in who.pid */
};

struct order {
	enum client_op op;
	char key[PAXSHM_KEY_MAX + 1];
	uint32_t flags, no_quorum;
	uint64_t wait_ms;    /* 0: no deadline */
	bool cancel;         /* DO_LOCK: a second thread calls paxshm_cancel() during the wait */
	bool custom_handler; /* with PAXSHM_FAIL, count failures in answer.handled instead of aborting */
};

struct answer {
	int rc;
	struct paxshm_grant grant;
	struct paxshm_who who;
	unsigned handled; /* times the fatal handler was called */
};

struct client *client_new(unsigned host);
/* Like client_new(), but the client's standard error goes to err_fd. With -1 it is inherited. */
struct client *client_new_err(unsigned host, int err_fd);

void client_send(struct client *p, const struct order *order);
bool client_answered(struct client *p);        /* whether the answer has arrived */
struct answer client_answer(struct client *p); /* waits for the answer */
struct answer client_do(struct client *p, const struct order *order);

void client_begin(struct client *p, enum client_op op, const char *key);
struct answer client_lock(struct client *p, const char *key);
struct answer client_try(struct client *p, const char *key);
int client_unlock(struct client *p, const char *key);
int client_check(struct client *p, const char *key);

/* Sends DO_LOCK, and returns when the client is waiting for the lock. */
void client_queue(struct client *p, const char *key);

void client_kill(struct client *p); /* sends SIGKILL and waits until the process is gone */
/* Makes the client close its session and exit, or kills it if it is executing an order. Then frees p. */
void client_free(struct client *p);

#endif
