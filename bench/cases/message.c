/* SPDX-License-Identifier: Apache-2.0 */
/* message: measures a round trip of 64 bytes: paxshm_call() to the holder of a lock, which replies. On one host the
 * baseline is a UNIX socket. Between two hosts it is the least possible time: TCP, plus shared memory at each end.
 * flood.c measures many messages at once. */
#include <stdio.h>

#include "bench/harness/case.h"
#include "bench/cases/flood.h"
#include "bench/harness/floor.h"
#include "bench/harness/baseline.h"
#include "bench/harness/client.h"
#include "bench/harness/sync.h"

#define BYTES 64u
#define LAST 1u /* a message of this length tells the receiver to stop */

struct message_with {
	const struct bench_cluster *cluster;
	const char *key;
	bool remote; /* the receiver is on another voter's host */
};

/* Worker 0 calls; worker 1 holds the lock and replies. */
static void message_begin(struct worker *w, const void *with)
{
	const struct message_with *cl = with;
	struct paxshm_message none = PAXSHM_INIT(none);

	client_open_lock(w, cl->cluster, -1, cl->remote && w->index == 1 ? ROLE_VOTER : ROLE_HOME, cl->key);
	if (w->index == 1 && client_lock(w)) {
		client_acquire(w, client_lock(w));
		paxshm_recv(((struct client *)w->own)->home, &none, 1); /* enables delivery to this session */
	}
	if (cl->remote)
		client_pin(w);
}

static void answer(struct worker *w, paxshm_session *session)
{
	struct paxshm_message message = PAXSHM_INIT(message);
	int rc;

	do {
		rc = paxshm_recv(session, &message, paxshm_deadline_ms(CLIENT_TIMEOUT_MS));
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
	int rc = paxshm_call(session, address, bytes, len, paxshm_deadline_ms(CLIENT_TIMEOUT_MS), &reply);
	if (rc)
		worker_fail(w, "a call: %s", paxshm_strerror(rc));
	return rc == 0;
}

static void message_turn(struct worker *w, const void *with)
{
	const struct message_with *cl = with;
	const struct client *client = w->own;
	bool ok = client && client->home;

	if (ok && w->index == 1) {
		answer(w, client->home);
		return;
	}
	while (ok && worker_goes_on(w)) {
		uint64_t start = worker_start_ns(w);

		ok = ask(w, client->home, cl->key, BYTES);
		if (ok)
			worker_record(w, start, now_ns());
	}
	if (ok)
		ask(w, client->home, cl->key, LAST);
	client_check_agents(w);
}

static struct group_plan message_plan(const struct message_with *with, const char *name)
{
	return (struct group_plan){
		.name = name, .n = 2, .begin = message_begin, .turn = message_turn, .end = client_end, .with = with
	};
}

/* ---- the case ---- */

/* Indices of the measurements, which run alternately. TCP and the later ones need a second host. */
enum { UNIX, NEAR, TCP, MEMORY, OTHER, ALL, ONE_HOST = TCP };

static int run(struct bench *b)
{
	struct message_with near = { .cluster = &b->cluster, .key = KEY_DIRECTORY "message/near" };
	struct message_with other = { .cluster = &b->cluster, .key = KEY_DIRECTORY "message/other", .remote = true };
	struct group_plan plans[ALL] = {
		[UNIX] = baseline_unix(PLACE_DEFAULT),
		[NEAR] = message_plan(&near, "same host"),
		[TCP] = floor_tcp(),
		[MEMORY] = floor_memory(),
		[OTHER] = message_plan(&other, "other host"),
	};
	struct series *all[ALL] = { 0 };
	bool two = client_host(&b->cluster, ROLE_LEADER) >= 0 && client_host(&b->cluster, ROLE_VOTER) >= 0;
	unsigned n = two ? ALL : ONE_HOST;

	if (!two)
		bench_skipped("message", "other host", "the leader and another voter are not both on this machine");
	for (unsigned i = 0; i < n; i++)
		all[i] = series_new(&plans[i]);
	series_measure(all, n, b->seconds, "message");
	struct baseline local = { .name = "unix socket ping-pong", .part = { all[UNIX] } };
	struct baseline wire = { .name = "polling tcp + 2 memory",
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
