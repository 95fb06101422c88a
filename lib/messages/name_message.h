/* SPDX-License-Identifier: Apache-2.0 */
/*
 * name_message: sends to a name, starts its program if necessary, and repeats the message after these results:
 *
 *   result        cause                                send, or call   patient   call with
 *                                                      without limit   call      a limit
 *   -ESRCH        the program is starting or ending    yes             yes       yes
 *   -ESRCH        a holder will start a program, and   no              yes       yes
 *                 the caller has no command
 *   (of a start)  the starter has just ended           no              yes       yes
 *   -EAGAIN       a mailbox or a link is full          no              yes       yes
 *   -EAGAIN       no process can start (ulimit -u)     no              no        yes
 *   -ENOSPC       64 messages are in flight            no              yes       yes
 *   -EPIPE        the call may have arrived            no              if it is idempotent
 *   -ENETUNREACH  no quorum, or no route to the host   no              no        yes
 *
 * A patient call has no limit; Python's Name makes it. At the limit a call returns its last refusal, or -ETIMEDOUT if
 * it awaits an answer, and a send returns -ETIMEDOUT. Once a copy may have arrived, -EPIPE replaces every refusal.
 *
 * No message is repeated for ever for a broken program. The result is -ECHILD if the program keeps ending before it
 * receives, and -EPIPE if it keeps ending while it handles this call.
 *
 * Used by: paxshm_name_send(), paxshm_name_call() and the Python package.
 */
#ifndef PAXSHM_LIB_MESSAGES_NAME_MESSAGE_H
#define PAXSHM_LIB_MESSAGES_NAME_MESSAGE_H

#include "lib/paxshm.h"

struct name_message {
	const struct paxshm_name *name;
	const char *address; /* of a lock or a process, in place of the name; only -EAGAIN is repeated then */
	const void *bytes;
	size_t len;
	struct paxshm_message *reply; /* NULL: none is expected */
	bool is_idempotent, is_patient;
	bool has_timed_out; /* set by name_message_deliver(): the limit has passed between two attempts */
};

/* Returns as paxshm_name_call(), or as paxshm_name_send() if no reply is expected. */
int name_message_deliver(paxshm_session *s, struct name_message *m, uint64_t deadline_ns);

#endif
