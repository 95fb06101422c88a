/* SPDX-License-Identifier: Apache-2.0 */
/*
 * message: 64 bytes to another process and back: paxshm_call() to the holder of a lock, which replies. On one host it
 * stands beside the alternative, a UNIX socket. Between two hosts it stands beside a floor: TCP, and shared memory at
 * each end. Many messages at once are measured in flood.c.
 */
#include <stdio.h>

#include "bench/harness/case.h"
#include "bench/cases/flood.h"
#include "bench/harness/floor.h"
#include "bench/harness/baseline.h"
#include "bench/harness/member.h"
#include "bench/harness/sync.h"

#define BYTES 64u
#define LAST 1u /* bytes of the last message of a turn */

struct message_with {
	const struct bench_cluster *cluster;
	const char *key;
	bool remote; /* the receiver is on another voter's host */
};

/* Worker 0 calls; worker 1 holds the lock and replies. */
static void message_begin(struct worker *w, const void *with)
{
	const struct message_with *m = with;
	struct paxshm_message none = PAXSHM_INIT(none);

	member_open_lock(w, m->cluster, -1, m->remote && w->index == 1 ? PART_VOTER : PART_HOME, m->key);
	if (w->index == 1 && member_lock(w)) {
		member_acquire(w, member_lock(w));
		paxshm_recv(((struct member *)w->own)->home, &none, 1); /* enables delivery to this session */
	}
	if (m->remote)
		member_stay(w);
}

static void answer(struct worker *w, paxshm_session *session)
{
	struct paxshm_message message = PAXSHM_INIT(message);
	int rc;

	do {
		rc = paxshm_recv(session, &message, paxshm_deadline_ms(MEMBER_TIMEOUT_MS));
		if (rc == 0)
			rc = paxshm_reply(session, &message, message.bytes, message.len);
	} while (rc == 0 && message.len != LAST);
	if (rc)
		worker_fail(w, "the receiver: %s", paxshm_strerror(rc));
}

static bool ask(struct worker *w, paxshm_session *session, const char *key, size_t len)
{
	static const char bytes[BYTES];
	struct paxshm_message reply = PAXSHM_INIT(reply);
	char address[sizeof("lock:") + KEY_BYTES];

	snprintf(address, sizeof(address), "lock:%s", key);
	int rc = paxshm_call(session, address, bytes, len, paxshm_deadline_ms(MEMBER_TIMEOUT_MS), &reply);
	if (rc)
		worker_fail(w, "a call: %s", paxshm_strerror(rc));
	return rc == 0;
}

static void message_turn(struct worker *w, const void *with)
{
	const struct message_with *m = with;
	const struct member *member = w->own;
	bool ok = member && member->home;

	if (ok && w->index == 1) {
		answer(w, member->home);
		return;
	}
	while (ok && worker_goes_on(w)) {
		uint64_t start = worker_start_ns(w);

		ok = ask(w, member->home, m->key, BYTES);
		if (ok)
			worker_saw(w, start, now_ns());
	}
	if (ok)
		ask(w, member->home, m->key, LAST);
	member_look(w);
}

static struct crew_plan message_plan(const struct message_with *with, const char *name)
{
	return (struct crew_plan){
		.name = name, .n = 2, .begin = message_begin, .turn = message_turn, .end = member_end, .with = with
	};
}

/* ---- the case ---- */

/* What is measured together; from TCP on, with another host. */
enum { UNIX, NEAR, TCP, MEMORY, OTHER, ALL, ONE_HOST = TCP };

static int run(struct bench *b)
{
	struct message_with near = { .cluster = &b->cluster, .key = KEY_DIRECTORY "message/near" };
	struct message_with other = { .cluster = &b->cluster, .key = KEY_DIRECTORY "message/other", .remote = true };
	struct crew_plan plans[ALL] = {
		[UNIX] = baseline_unix(PLACE_AS_SAID),
		[NEAR] = message_plan(&near, "same host"),
		[TCP] = floor_tcp(),
		[MEMORY] = floor_memory(),
		[OTHER] = message_plan(&other, "other host"),
	};
	struct series *all[ALL] = { 0 };
	bool two = member_host(&b->cluster, PART_LEADER) >= 0 && member_host(&b->cluster, PART_VOTER) >= 0;
	unsigned n = two ? ALL : ONE_HOST;

	if (!two)
		bench_left_out("message", "other host", "the leader and another voter are not both on this machine");
	for (unsigned i = 0; i < n; i++)
		all[i] = series_new(&plans[i]);
	series_measure(all, n, b->seconds, "message");
	struct beside local = { .name = "unix socket ping-pong", .part = { all[UNIX] } };
	struct beside wire = { .name = "polling tcp + 2 memory",
			       .part = { all[TCP], all[MEMORY] },
			       .weight = { 1, 2 } };
	report_latency(&b->report, "message", "same host", "us", all[NEAR], &local);
	if (two)
		report_latency(&b->report, "message", "other host", "us", all[OTHER], &wire);
	for (unsigned i = 0; i < n; i++)
		series_free(all[i]);
	flood_measure(b);
	return 0;
}

const struct bench_case case_message = {
	.name = "message",
	.what = "64 bytes to another process and back: same host, other host; locks beside many messages",
	.limit = "UNIX socket ping-pong; polling round trips; locks alone",
	.run = run
};
