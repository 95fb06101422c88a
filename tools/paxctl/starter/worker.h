/* SPDX-License-Identifier: Apache-2.0 */
/*
 * worker: the process that carries out one request for a starter. A file system that hangs or a start that waits so
 * delays no other request, and the worker may change its directory and environment.
 *
 * Only the session that received a message can reply to it, so the worker passes its reply to the starter.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_STARTER_WORKER_H
#define PAXSHM_TOOLS_PAXCTL_STARTER_WORKER_H

#include "tools/paxctl/common/paxctl.h"
#include "tools/paxctl/starter/request.h"

#define WORKER_REPLY_FD 3    /* a SOCK_SEQPACKET socket to the starter */
#define WORKER_LIFELINE_FD 4 /* a pipe that becomes readable when the starter has ended */

/* What the handler of a kind of request is given. It returns the reply's `rc`. */
struct worker {
	struct common common;
	paxshm_session *s;      /* the worker's own */
	const char *host;       /* this host's name */
	const char *job;        /* the starter's batch job; "": none */
	struct paxshm_who from; /* the caller, who is the starter's user */
	struct starter_request request;
	struct starter_reply reply;
};

/* In the new process, with `common`, `host` and `job` set. */
_Noreturn void worker_main(struct worker *w, const struct paxshm_message *message, int reply_fd, int lifeline_fd);

#endif
