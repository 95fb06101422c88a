/* SPDX-License-Identifier: Apache-2.0 */
/* deadlock: paxshm_deadlock(): lets the agent search for a cycle, and reads it piece by piece. */
#include <time.h>

#include "lib/session/absent.h"
#include "lib/session/files.h"
#include "lib/session/lease.h"
#include "lib/session/owner.h"
#include "shm/session/wait_report.h"

#define NAP_FIRST_NS 50000l /* about a round trip between two agents; it doubles … */
#define NAP_DOUBLINGS 9u    /* … up to 26 ms */

static_assert(PAXSHM_DEADLOCK_MAX == DEADLOCK_MEMBERS_MAX, "the header states the limit");

/* Reads member `i` of the cycle in pieces, up to the end of its key. Returns the number of members, or an error. */
static int read_member(struct paxshm_session *s, struct ring_request *request, unsigned i, struct wait_limit limit,
		       struct deadlock_member *ret)
{
	struct ring_completion answer = { 0 };

	*ret = (struct deadlock_member){ 0 };
	for (size_t at = 0; at < offsetof(struct deadlock_member, key) + ret->key_len; at += DEADLOCK_PIECE) {
		request->offset = (uint32_t)(i * sizeof(*ret) + at);
		int rc = call_run(s, request, limit, &answer);

		if (rc || answer.result <= 0)
			return rc ? rc : answer.result;
		memcpy((uint8_t *)ret + at, answer.piece, DEADLOCK_PIECE);
	}
	return answer.result <= PAXSHM_DEADLOCK_MAX ? answer.result : -EPROTO;
}

static void add_member(const struct paxshm_session *s, const struct deadlock_member *m, struct answers *members)
{
	struct paxshm_deadlock_member out = {
		.size = (uint32_t)members->stride,
		.flags = (m->kind == HOLD_BY_HANDLE ? PAXSHM_BY_HANDLE : 0) |
			 (m->kind == HOLD_ENCLOSING ? PAXSHM_ENCLOSED : 0),
		.who.size = sizeof(out.who),
		.held_mode = m->held_mode,
		.wanted_mode = m->wanted_mode,
		.key_len = m->key_len,
	};

	who_from_host(s, m->host, &out.who);
	out.who.pid = m->pid;
	out.who.session = m->session;
	out.who.start_time = m->start;
	out.who.token = m->token;
	memcpy(out.who.program, m->program, sizeof(out.who.program) - 1);
	memcpy(out.key, m->key, m->key_len);
	answers_add(members, &out, sizeof(out));
}

/* Returns the number of members, 0 if there is no cycle, or an error. -EAGAIN means that the search is still running,
 * or that the agent dropped the cycle before all of it was read. */
static int read_cycle(struct paxshm_session *s, struct ring_request *request, struct wait_limit limit,
		      struct answers members)
{
	struct deadlock_member member;
	int n;

	do {
		n = read_member(s, request, (unsigned)members.n, limit, &member);
		if (n <= 0)
			return n;
		add_member(s, &member, &members);
	} while (members.n < MIN((size_t)n, members.max));
	return n;
}

int paxshm_deadlock(paxshm_session *s, const void *key, size_t len, uint64_t deadline_ns,
		    struct paxshm_deadlock_member *ret_members, size_t max)
{
	s = absent_follow(s);
	struct ring_request request = { .op = REQUEST_DEADLOCK, .question = sys_now_ns(), .key_len = (uint8_t)len };
	bool interrupted = false;
	int rc = session_check(s);

	if (rc == 0)
		rc = max && (!ret_members || ret_members->size < sizeof(*ret_members)) ? -EINVAL
										       : files_check_key(&s, key, len);
	if (rc)
		return rc;
	if (s->absent.reopen)
		return 0;
	if (!s->slot)
		return -EACCES;
	struct answers members = { .at = (unsigned char *)ret_members,
				   .stride = max ? ret_members->size : 0,
				   .max = max };
	struct wait_limit limit =
		session_wait_limit(s, deadline_ns ? deadline_ns : sys_now_ns() + s->agent_timeout_ns, &interrupted);

	memcpy(request.key, key, len);
	/* This keeps the ids of two threads distinct if they read the same time. */
	request.question ^= bias_this_thread() << 20;
	for (unsigned turn = 0; rc == 0; turn++) {
		rc = read_cycle(s, &request, limit, members);
		if (rc != -EAGAIN)
			return rc;
		if (nanosleep(&(struct timespec){ .tv_nsec = NAP_FIRST_NS << MIN(turn, NAP_DOUBLINGS) }, NULL) < 0)
			interrupted = true;
		rc = wait_limit_over(limit);
	}
	return rc;
}
