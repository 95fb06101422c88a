/* SPDX-License-Identifier: Apache-2.0 */
/*
 * message: what the files behind paxshm_send(), paxshm_call(), paxshm_recv() and paxshm_reply() share with the session
 * and its events. shm/session/mailbox.h has the mailbox.
 */
#ifndef PAXSHM_LIB_MESSAGES_MESSAGE_H
#define PAXSHM_LIB_MESSAGES_MESSAGE_H

#include "lib/session/wait_limit.h"
#include "shm/session/mailbox.h"

struct paxshm_message;
struct paxshm_name;
struct paxshm_session;

struct messaging {           /* under the session's mutex */
	struct mailbox *box; /* NULL: the session has no slot */
	uint64_t number;     /* of the last message */
	uint32_t told;       /* the mailbox's `put` at the last PAXSHM_EVENT_MAIL */
	uint32_t sleeps;     /* atomic: the number of waits that will skip spinning */
	/* For a language binding; written when the session is opened. Called when a signal interrupts the wait for
	 * the answer to a message or a count, without the mutex. true: the wait goes on. NULL: it ends with -EINTR. */
	bool (*resumes)(void);
};

void message_begin(struct paxshm_session *s);

/* Both return 0 if the session can use messages. The second also checks the structure that the call will fill. */
int message_check(const struct paxshm_session *s);
int message_check_with(const struct paxshm_session *s, const struct paxshm_message *ret);

/* Sends once to `address`, or if that is NULL to the program that has the name now. It is a call unless `ret_reply` is
 * NULL. */
int message_send_once(struct paxshm_session *s, const char *address, const struct paxshm_name *n, const void *bytes,
		      size_t len, struct wait_limit wait_limit, struct paxshm_message *ret_reply);

/* For paxshm_cancel(): wakes all threads that wait for a message or an answer. Async-signal-safe. */
void message_cancel(struct paxshm_session *s);

/* Returns whether a message is waiting that no event has reported, and makes the next message send SOCKET_LOOK.
 * message_waiting() also marks the message as reported. The caller holds the mutex. */
bool message_watch(struct paxshm_session *s);
bool message_waiting(struct paxshm_session *s);

/* ---- message_address.c ---- */

/* Parses the destination of a message into *ret, and the key of a lock or name into request->key. Returns 0, or an
 * error of paxshm_send(). */
int message_address(struct paxshm_session *s, const char *address, struct ring_request *request,
		    struct message_request *ret);
/* Parses "HOST/PID", where HOST may contain slashes. Returns 0, -EINVAL, or -ESRCH if there is no such host. */
int message_process_address(const struct paxshm_session *s, const char *process, struct message_request *ret);
int message_name_address(struct paxshm_session *s, const void *key, size_t len, struct ring_request *request,
			 struct message_request *ret);

#endif
