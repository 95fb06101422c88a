/* SPDX-License-Identifier: Apache-2.0 */
/*
 * value: the value beside a lock, and counters. Each call is a request to the agent
 * (tools/paxshmd/agent/locks/values.c).
 *
 * A job keeps the values of files in its own cluster, although their locks are elsewhere (lib/session/files.h). So they
 * start empty in each job. A holder that uses the value also takes the job's lock of the key, and keeps it until its
 * release, so that no count comes between its read and its write.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <time.h>

#include "lib/locks/lock.h"
#include "lib/session/files.h"

#define PAUSE_MAX_NS (NS_PER_S / 2)
#define NAP_NS (5 * NS_PER_MS) /* paxshm_cancel() ends a pause within this time */

static_assert(PAXSHM_VALUE_MAX == VALUE_MAX && PAXSHM_VALUE_KEY_MAX == VALUE_KEY_MAX, "the header states the limits");

static struct ring_request request_about(enum request_op op, const void *key, size_t len)
{
	struct ring_request request = { .op = op, .key_len = (uint8_t)len };

	memcpy(request.key, key, len);
	return request;
}

static int ask(struct paxshm_session *s, struct ring_request *request, struct wait_limit wait_limit,
	       struct ring_completion *ret)
{
	int rc = call_run(s, request, wait_limit, ret);

	if (rc < 0)
		return rc;
	return ret->result > 0 ? -EPROTO : ret->result;
}

/* ---- the value of a lock that is held ---- */

static int check_holder(struct paxshm_lock_handle *l)
{
	int rc = handle_check(l);

	if (rc < 0)
		return rc;
	return l->is_name ? -EINVAL : lock_check_after_pause(l);
}

/* Replaces a held handle with the one that holds the lock of its value. */
static int follow_to_job(struct paxshm_lock_handle **at)
{
	struct paxshm_lock_handle *l = *at, *known = atom_load_acquire(&l->of_value);
	struct paxshm_acquire how = { .size = sizeof(how), .no_quorum = PAXSHM_RETURN };
	struct paxshm_session *s = l->session;
	int rc = 0;

	if (!s->files.job || l->is_auxiliary) /* The library's own values are for all jobs. */
		return 0;
	if (!known && (rc = handle_ref(s->files.job, l->key, l->key_len, at)) == 0) {
		pthread_mutex_lock(&s->mutex);
		bias_share(&l->bias); /* the uncontended release knows nothing of `of_value` */
		pthread_mutex_unlock(&s->mutex);
		if (!atom_try_pointer_release(&l->of_value, &known, *at))
			paxshm_lock_unref(*at);
	}
	*at = atom_load_acquire(&l->of_value);
	how.mode = atom_load_relaxed(&l->mode);
	/* Threads that share the handle may both acquire here. That counts once. */
	if (rc == 0 && !atom_load_acquire(&(*at)->depth) && (rc = paxshm_lock_acquire(*at, &how, NULL)) == 0 &&
	    atom_load_relaxed(&(*at)->depth) > 1)
		rc = lock_release_now(*at);
	return rc ? rc : lock_check_after_pause(l);
}

/* Sends a request about the value of a held lock. It does not wait for a quorum, because these calls have no
 * deadline. */
static int ask_as_holder(struct paxshm_lock_handle *l, struct ring_request *request, struct ring_completion *ret)
{
	bool interrupted = false;
	struct wait_limit wait_limit = session_wait_limit(l->session, NEVER, &interrupted);
	int rc;

	request->flags = REQUEST_RETURN;
	do
		rc = ask(l->session, request, wait_limit, ret);
	while (rc == -EAGAIN && (rc = lock_check_after_pause(l)) == 0);
	return rc;
}

int paxshm_lock_value(paxshm_lock_handle *l, void *value, size_t cap, size_t *ret_len)
{
	int rc = ret_len && (value || !cap) ? check_holder(l) : -EINVAL;

	if (rc < 0 || (rc = follow_to_job(&l)))
		return rc;
	struct ring_request request = request_about(REQUEST_VALUE, l->key, l->key_len);
	struct ring_completion answer;

	rc = ask_as_holder(l, &request, &answer);
	/* The answer is the present value only if no other host can have had the lock meanwhile. */
	int held = lock_check_after_pause(l);

	if (held < 0 || rc < 0)
		return held < 0 ? held : rc;
	if (answer.value_len == 0 || answer.value_len > VALUE_MAX)
		return -EPROTO;
	if (answer.value_len > cap)
		return -ERANGE;
	memcpy(value, answer.value, answer.value_len);
	*ret_len = answer.value_len;
	return 0;
}

static int check_write(struct paxshm_lock_handle *l, size_t len)
{
	int rc = check_holder(l);

	if (rc < 0)
		return rc;
	if (len > VALUE_MAX)
		return -EMSGSIZE;
	if (l->key_len > VALUE_KEY_MAX)
		return -ENAMETOOLONG;
	return atom_load_relaxed(&l->mode) == PAXSHM_EX ? 0 : -EBADF;
}

int paxshm_lock_set_value(paxshm_lock_handle *l, const void *value, size_t len)
{
	int rc = value || !len ? check_write(l, len) : -EINVAL;

	if (rc < 0 || (rc = follow_to_job(&l)))
		return rc;
	struct ring_request request = request_about(REQUEST_SET_VALUE, l->key, l->key_len);
	struct ring_completion answer;

	request.gate_count = atom_load_relaxed(&l->gate_count);
	request.value_len = (uint32_t)len;
	request.key_len += (uint8_t)len;
	if (len)
		memcpy(request.key + l->key_len, value, len);
	return ask_as_holder(l, &request, &answer);
}

int paxshm_lock_init_value(paxshm_lock_handle *l, const void *value, size_t len)
{
	char present[VALUE_MAX];
	size_t present_len;
	int rc = value && len ? check_write(l, len) : -EINVAL;

	if (rc == 0)
		rc = paxshm_lock_value(l, present, sizeof(present), &present_len);
	if (rc != -ENODATA)
		return rc;
	rc = paxshm_lock_set_value(l, value, len);
	return rc < 0 ? rc : 1;
}

/* ---- counters ---- */

/*
 * Pauses before a count joins the queue of a held lock. A queued count makes its host a holder for a moment, and so
 * makes the counts of other hosts wait. If each joined at once, the queue would never drain: a convoy (Blasgen, Gray,
 * Mitoma, Price 1979). The pause leaves time for the holder and the waiting hosts, and estimates each turn from the
 * count's own round trip.
 */
static int let_queue_drain(uint32_t hosts_waiting, uint64_t round_trip_ns, struct wait_limit wait_limit)
{
	uint64_t now_ns = sys_now_ns(), left_ns = wait_limit.deadline_ns - MIN(wait_limit.deadline_ns, now_ns);
	uint64_t end_ns = now_ns + MIN(2 * (hosts_waiting + 2ull) * round_trip_ns, MIN(PAUSE_MAX_NS, left_ns / 2));
	int rc;

	for (; (rc = wait_limit_over(wait_limit)) == 0 && now_ns < end_ns; now_ns = sys_now_ns()) {
		struct timespec nap = { .tv_nsec = (long)MIN(end_ns - now_ns, NAP_NS) };

		if (nanosleep(&nap, NULL) && wait_limit.interrupted)
			*wait_limit.interrupted = true;
	}
	return rc;
}

static int check_count(struct paxshm_session *s, const void *key, size_t len)
{
	int rc = session_check_key(s, key, len);

	if (rc < 0)
		return rc;
	if (len > VALUE_KEY_MAX)
		return -ENAMETOOLONG;
	if (s->look_only)
		return -EACCES;
	return lock_held_by_thread(files_peek(s, key, len), key, len) ? -EDEADLK : 0;
}

int paxshm_count(paxshm_session *s, const void *key, size_t len, int64_t by, uint64_t deadline_ns, int64_t *ret_before)
{
	int rc = ret_before ? check_count(s, key, len) : -EINVAL;

	if (rc < 0)
		return rc;
	bool interrupted = false;
	struct wait_limit wait_limit = session_wait_limit(s, deadline_ns ? deadline_ns : NEVER, &interrupted);
	struct ring_request request = request_about(REQUEST_COUNT, key, len);
	struct ring_completion answer = { 0 };
	uint64_t begin_ns = sys_now_ns();

	request.addend = by;
	rc = ask(s, &request, wait_limit, &answer);
	if (rc == -EBUSY && (rc = let_queue_drain(answer.waiting_hosts, sys_now_ns() - begin_ns, wait_limit)) == 0) {
		request.options = COUNT_QUEUES;
		rc = ask(s, &request, wait_limit, &answer);
	}
	if (rc == 0)
		*ret_before = answer.counter_before;
	return rc;
}
