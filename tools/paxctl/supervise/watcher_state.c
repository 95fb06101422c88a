/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/supervise/watcher_state.h"

#include <errno.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "tools/common/first_process.h"

/* The watcher of a lock goes on listening, so that `paxctl unlock` learns of the loss. */
void watcher_close_session(struct watcher *w)
{
	if (w->s)
		paxshm_close(w->s);
	else if (w->unclosed)
		paxshm_close(w->unclosed);
	w->s = w->unclosed = NULL;
	if (!w->plan->lock) {
		close(w->listener);
		close(w->caller_listener);
		w->listener = w->caller_listener = -1;
	}
}

bool watcher_refuses_first_process(const struct watcher *w)
{
	struct paxshm_status st = PAXSHM_INIT(st);
	bool must_be_stopped = w->plan->lock || w->plan->kill;

	if (w->plan->pid != FIRST_PROCESS || !must_be_stopped || paxshm_status(w->s, 0, &st) < 0)
		return false;
	/* An agent in another PID namespace sees this process under another pid. It can stop process 1 with a
	 * signal. */
	bool is_agent_outside = st.pid != (uint32_t)getpid();
	bool can_lease_end = st.lease_until_ns != NEVER;

	if (is_agent_outside || !can_lease_end || first_process_is_traceable())
		return false;
	print_error("paxctl: %s: process 1 of this container cannot be traced, so nothing could stop it after a loss: "
		    "start it with docker run --init, or as sh -c 'SCRIPT; exit'\n",
		    w->plan->command);
	return true;
}

int watcher_say_program_has_ended(const struct watcher *w, const char *escaped_key)
{
	print_error("paxctl: %s: process %d has ended\n", escaped_key, (int)w->plan->pid);
	return EXIT_CONFLICT;
}

int watcher_call_handles(const struct watcher *w, lock_call *of_key, lock_call *of_twin)
{
	int rc = of_key(w->handle);

	if (!w->twin.handle)
		return rc;
	int twin_rc = of_twin(w->twin.handle);

	if (rc == 0 || twin_rc == -ESTALE)
		return twin_rc;
	return rc;
}
