/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/core/session.h"

/* Async-signal-safe: atomic words and system calls; errno is restored. A thread that waits either sees that
 * `cancels` has moved, or its bell is rung after it has said that it sleeps. */
int paxshm_cancel(paxshm_session *s)
{
	int saved = errno, rc = session_check(s);

	if (rc)
		return rc;
	for (; s; s = atom_load_acquire(&s->absent.successor)) {
		atom_add_seq_cst(&s->cancels, 1u);
		call_cancel(s);
		message_cancel(s);
		local_wait_cancel(s);
		session_wake_threads(s);
	}
	errno = saved;
	return 0;
}
