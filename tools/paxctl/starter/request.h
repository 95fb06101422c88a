/* SPDX-License-Identifier: Apache-2.0 */
/*
 * request: what a starter is asked, and what it replies. Each is one message; docs/dev/protocol.md has the format.
 *
 * A request is a sequence of fields "NAME=VALUE", each followed by a NUL. The first is "version=1". A reader skips the
 * fields that it does not know.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_STARTER_REQUEST_H
#define PAXSHM_TOOLS_PAXCTL_STARTER_REQUEST_H

#include "lib/paxshm.h"
#include "tools/paxctl/starter/inherited.h"

enum starter_kind {
	STARTER_START = 1, /* paxctl ensure, on the starter's host */
	STARTER_STAND_BY,  /* wait there for a permanent name */
	STARTER_EXEC,      /* paxctl exec --host */
	STARTER_KINDS
};

/* A string that is NULL and a number that is 0 are not sent. */
struct starter_request {
	enum starter_kind kind;
	const char *key;
	const char *directory; /* absolute; NULL: the starter's */
	const char *output;    /* absolute; NULL: that of output_path() */
	const char *job;       /* the caller's batch job; NULL: none */
	uint64_t restart;      /* 1: the name is permanent */
	uint64_t grace_ms;
	uint64_t token; /* STARTER_STAND_BY: the token of the running program that needs a standby */
	char **argv;
	char **envp; /* NULL: the starter's environment */
	struct inherited inherited;
};

#define STARTER_REPLY_MAX (PAXSHM_MESSAGE_MAX - 16)

struct starter_reply {
	int rc;                            /* 0, a negative errno, or the reason why a program ended at once */
	size_t len;                        /* of `bytes` */
	char bytes[STARTER_REPLY_MAX + 1]; /* followed by a NUL. After a failure: one line for the user, or nothing */
	bool is_busy; /* set by starter_call(): its -EAGAIN is not the starter's answer, but a full mailbox or link */
};

/* Returns the length, or -E2BIG. */
int starter_request_encode(const struct starter_request *request, char ret[PAXSHM_MESSAGE_MAX]);

/* The strings of *ret point into `bytes`; the caller frees `argv` and `envp`, also after a failure. Returns 0,
 * -EBADMSG, -ENOMEM, or -EPROTONOSUPPORT for an unknown version or kind. */
int starter_request_decode(char *bytes, size_t len, struct starter_request *ret);

/* Returns the length. */
size_t starter_reply_encode(const struct starter_reply *reply, char ret[PAXSHM_MESSAGE_MAX]);
/* Returns 0 or -EBADMSG. */
int starter_reply_decode(const char *bytes, size_t len, struct starter_reply *ret);

/* Makes *reply a failure with an explanation, and returns `rc`. */
int starter_reply_fail(struct starter_reply *reply, int rc, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

#endif
