/* SPDX-License-Identifier: Apache-2.0 */
/*
 * remote: a remote-controlled client. This child process has its own session, and makes the library calls that the test
 * orders. The test may kill it at any time, and it exits with the test.
 *
 *   struct remote *p = remote_new(1);                     starts a client on host 1
 *   cr_assert_eq(remote_lock(p, "k").rc, 0);              makes a call and waits for its result
 *   remote_begin(q, DO_LOCK, "k"); … remote_answer(q)     starts a call and collects its result later
 *
 * A client executes one order at a time: collect the answer before you send the next order.
 */
#ifndef PAXSHM_TESTS_CLUSTER_RIGS_REMOTE_H
#define PAXSHM_TESTS_CLUSTER_RIGS_REMOTE_H

#include <stdbool.h>

#include "lib/paxshm.h"
#include "tools/paxcluster/process.h"

struct remote {
	unsigned host;
	struct process process;
	int orders; /* the test's end of the socket pair */
	bool busy;
};

enum remote_op {
	DO_LOCK = 1, /* acquires the key with the order's flags and deadline */
	DO_UNLOCK,
	DO_CHECK,
	DO_HOLDER,
	DO_CLOSE,
	DO_FORK_USE,  /* a forked child uses the session; rc is -EPERM if all its calls were refused */
	DO_FORK_EXEC, /* forks and executes a child that inherits every descriptor; returns its pid in who.pid */
};

struct order {
	enum remote_op op;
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

struct remote *remote_new(unsigned host);
/* Like remote_new(), but the client's standard error goes to err_fd. With -1 it is inherited. */
struct remote *remote_new_err(unsigned host, int err_fd);

void remote_send(struct remote *p, const struct order *order);
bool remote_answered(struct remote *p);        /* whether the answer has arrived */
struct answer remote_answer(struct remote *p); /* waits for the answer */
struct answer remote_do(struct remote *p, const struct order *order);

void remote_begin(struct remote *p, enum remote_op op, const char *key);
struct answer remote_lock(struct remote *p, const char *key);
struct answer remote_try(struct remote *p, const char *key);
int remote_unlock(struct remote *p, const char *key);
int remote_check(struct remote *p, const char *key);

/* Sends DO_LOCK, and returns when the client is waiting for the lock. */
void remote_queue(struct remote *p, const char *key);

void remote_kill(struct remote *p); /* sends SIGKILL and waits until the process is gone */
/* Makes the client close its session and exit, or kills it if it is executing an order. Then frees p. */
void remote_free(struct remote *p);

#endif
