/* SPDX-License-Identifier: Apache-2.0 */
/*
 * mail: what the files behind paxshm_send(), paxshm_call(), paxshm_recv() and paxshm_reply() share with the session and
 * its events. shm/mail.h has the mailbox.
 */
#ifndef PAXSHM_LIB_MAIL_H
#define PAXSHM_LIB_MAIL_H

#include "../shm/mail.h"

struct paxshm_session;

struct mail {                /* under the session's mutex */
	struct mailbox *box; /* NULL: the agent or the session has none */
	uint64_t number;     /* of the last message */
	uint32_t told;       /* letters, when the last PAXSHM_EVENT_MAIL was told */
	uint32_t sleeps;     /* atomic: so many messages wait asleep before one polls again */
};

void mail_begin(struct paxshm_session *s);

/* For paxshm_cancel(): wakes all threads that wait for mail or an answer. Async-signal-safe. */
void mail_cancel(struct paxshm_session *s);

/* For events; the caller holds the mutex. Whether mail came that was not told yet, and waits. From then on the next letter
 * makes the session's socket readable (SOCKET_LOOK). mail_waiting() counts it as told. */
bool mail_watch(struct paxshm_session *s);
bool mail_waiting(struct paxshm_session *s);

/* ---- mail_address.c ---- */

/* Where a message goes. request->key has the key of a lock or name. 0, or the error of paxshm_send(). */
int mail_address(struct paxshm_session *s, const char *address, struct ring_request *request, struct mail_request *ret);
int mail_name_address(struct paxshm_session *s, const void *key, size_t len, struct ring_request *request, struct mail_request *ret);

#endif
