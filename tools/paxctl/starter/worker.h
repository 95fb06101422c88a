/* SPDX-License-Identifier: Apache-2.0 */
/*
 * worker: the process that carries out one request for a starter. In a separate process, a hung file system or a slow
 * start delays no other request, and the worker may change its directory and environment.
 *
 * Only the session that received a message can reply to it, so the worker passes its reply to the starter.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_STARTER_WORKER_H
#define PAXSHM_TOOLS_PAXCTL_STARTER_WORKER_H

#include "tools/paxctl/common/paxctl.h"
#include "tools/paxctl/starter/request.h"

#define WORKER_REPLY_FD 3    /* a SOCK_SEQPACKET socket to the starter */
#define WORKER_LIFELINE_FD 4 /* a pipe that becomes readable when the starter has ended */

/* The argument of a request's handler. The handler's result becomes the reply's `rc`. */
struct worker {
	struct common common;
	paxshm_session *s;      /* the worker's own */
	const char *host;       /* this host's name */
	const char *job;        /* the starter's batch job; "": none */
	struct paxshm_who from; /* the caller, who is the starter's user */
	struct starter_request request;
	struct starter_reply reply;
};

/* Carries out the request, sends the reply to the starter and exits. It runs in the forked process; the caller has set
 * `common`, `host` and `job`. */
[[noreturn]] void worker_main(struct worker *w, const struct paxshm_message *message, int reply_fd, int lifeline_fd);

#endif
