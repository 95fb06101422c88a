/* SPDX-License-Identifier: Apache-2.0 */
/* cancel: paxshm_cancel() ends the waits of a session from another thread or a signal handler. */
#include "lib/session/session.h"

/* This function is async-signal-safe: it uses only atomic operations and system calls, and restores errno. A waiting
 * thread either sees the new value of `cancels`, or has already announced that it sleeps and is woken. */
int paxshm_cancel(paxshm_session *s)
{
	int saved = errno, rc = session_check(s);

	if (rc)
		return rc;
	for (; s; s = atom_load_acquire(&s->absent.successor)) {
		atom_add_seq_cst(&s->cancels, 1u);
		/* paxshm_lock_many() may sleep in one session and watch the count of the other. */
		(void)paxshm_cancel(atom_load_acquire(&s->files.session));
		call_cancel(s);
		message_cancel(s);
		local_wait_cancel(s);
		session_wake_threads(s);
	}
	errno = saved;
	return 0;
}
