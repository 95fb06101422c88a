/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/supervise/watcher_name.h"

#include <errno.h>
#include <string.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/private.h"
#include "tools/paxctl/common/capacity.h"
#include "tools/paxctl/common/conflict.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/common/print_name.h"
#include "tools/paxctl/supervise/watcher_socket.h"

/* Opens the sockets for paxctl unregister. With --kill, it also asks a pool's agent to terminate the program when the
 * job script exits; that request lasts as long as the watcher. Errors are ignored, because the name works without
 * either. */
static void open_sockets(struct watcher *w)
{
	struct paxshm_status st = PAXSHM_INIT(st);
	struct paxshm_name_info name = PAXSHM_INIT(name); /* has the pid that others see */

	if (paxshm_status(w->s, 0, &st) < 0 || name_look(w->s, w->plan->common->key, &name) < 0)
		return;
	w->uid = st.uid;
	w->listener = watcher_listen(watcher_address_of_name(st.history, w->plan->common->key, &name.who));
	w->caller_listener =
		watcher_listen(watcher_address_of_caller(st.history, w->plan->common->key, &name.who, w->plan->caller));
	if (w->plan->kill)
		paxshm_declare(w->s, SESSION_ENDS_WITH_JOB, 0);
}

/* Registers the name in the open session. The program is adopted only after that: if the watcher were killed while it
 * is queued, its session would live on with the program, and get a name that no watcher keeps. */
static int take_name(struct watcher *w, uint32_t flags, uint64_t deadline_ns, struct paxshm_grant *grant)
{
	const char *key = w->plan->common->key;
	struct paxshm_acquire how = PAXSHM_INIT(how);
	struct paxshm_name_report report = PAXSHM_INIT(report);

	if (deadline_ns > paxshm_deadline_ms(0)) {
		how.flags = flags;
		how.no_quorum = PAXSHM_RETRY;
		how.deadline_ns = deadline_ns;
	} else {
		how.flags = flags | PAXSHM_NOWAIT;
		how.no_quorum = PAXSHM_RETURN;
	}
	report.state = PAXSHM_NAME_READY;
	report.pid = (uint32_t)w->plan->pid;
	report.address = w->plan->address;
	int rc = paxshm_name_ref(w->s, key, strlen(key), &w->handle);

	if (rc == 0)
		rc = conflict_acquire(&(struct wanted){ .s = w->s, .key = key, .is_name = true }, &w->handle, 1, &how,
				      grant);
	if (rc == 0)
		rc = paxshm_adopt(w->s, w->plan->pidfd);
	if (rc == 0)
		rc = paxshm_name_report(w->handle, &report, &w->token);
	if (rc == 0)
		open_sockets(w);
	return rc;
}

/* Prints who holds the name. Without a quorum the holder is unknown, so it reports the missing quorum instead. Returns
 * the exit status. */
static int say_taken(const struct watcher *w, const char *text, struct paxshm_who holder, int rc)
{
	const char *key = w->plan->common->key, *begin = rc == -ETIMEDOUT ? "timed out: " : "";
	struct paxshm_status st = PAXSHM_INIT(st);
	char silence[PAXSHM_SILENCE_BYTES];

	if (paxshm_status(w->s, 0, &st) == 0 && !st.quorum)
		return fail_for_name(text, PAXSHM_NO_QUORUM);
	holder.size = sizeof(holder);
	if (rc == -ETIMEDOUT)
		(void)!paxshm_lookup(w->s, key, strlen(key), 0, &holder);
	if (paxshm_silence(w->s, holder.host_id, silence))
		print_error("paxctl: %s: %sthe name is taken, but %s\n", text, begin, silence);
	else if (holder.pid)
		print_error("paxctl: %s: %sthe name is taken by pid %u on %s\n", text, begin, holder.pid, holder.host);
	else if (holder.host[0])
		print_error("paxctl: %s: %sthe name is taken on %s\n", text, begin, holder.host);
	else if (rc == -ETIMEDOUT && wanted_is_free(&(struct wanted){ .s = w->s, .key = key, .is_name = true }))
		print_error("paxctl: %s: %s" NO_QUORUM_OR_SLOW "\n", text, begin);
	else
		print_error("paxctl: %s: %sthe name is taken\n", text, begin);
	return EXIT_CONFLICT;
}

static int say_refusal(const struct watcher *w, const struct paxshm_who *holder, int rc)
{
	const char *key = w->plan->common->key;
	char text[ESCAPED_MAX];

	escape_key(key, strlen(key), text);
	if (rc == -EBUSY || rc == -ETIMEDOUT)
		return say_taken(w, text, *holder, rc);
	if (rc == -ESRCH)
		return watcher_say_program_has_ended(w, text);
	return fail_for_name_room(w->s, text, rc);
}

void watcher_name_take_again(struct watcher *w)
{
	struct paxshm_grant grant = PAXSHM_INIT(grant);

	if (try_session(w->plan->common, 0, 0, &w->s) < 0)
		w->s = NULL;
	else if (take_name(w, 0, 0, &grant) < 0)
		watcher_close_session(w);
}

int watcher_name_take(struct watcher *w)
{
	const struct watcher_plan *plan = w->plan;
	struct paxshm_grant grant = PAXSHM_INIT(grant);

	w->s = open_session_until(plan->common, plan->deadline_ns ? PAXSHM_OPEN_WAIT : PAXSHM_OPEN_RETURN,
				  plan->deadline_ns);
	if (watcher_refuses_first_process(w))
		return EXIT_OS;
	int rc = take_name(w, ACQUIRE_OUTWAITS_MISSING, plan->deadline_ns, &grant);

	if (rc < 0)
		return say_refusal(w, &grant.holder, rc);
	return 0;
}
