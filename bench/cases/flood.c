/* SPDX-License-Identifier: Apache-2.0 */
/* flood: measures how much a flood of 100,000 messages a second delays acquires at the same agent. Each sender sleeps
 * for a millisecond, and then sends the messages that are due. Either four senders use paxshm_send_many(), or 64 use
 * paxshm_send(), which costs a sleep and a wake-up for each message if there are fewer cores than senders. */
#include "bench/cases/flood.h"

#include <stdio.h>

#include "bench/harness/client.h"
#include "bench/cases/quorum.h"
#include "bench/harness/sync.h"

#define BYTES 64u
#define RATE 100000.0 /* messages a second of all senders together */
#define AHEAD 1.05    /* senders exceed RATE by this factor, to make up for messages that stay unsent */
#define AT_ONCE 64u
#define RECEIVED 2u       /* the index in the receiver's state[] that counts its messages */
#define TICK_NS NS_PER_MS /* a sender that is ahead, or finds the mailbox full, sleeps so long */
#define LOOK_MS 1u        /* how often the receiver checks whether to stop */

enum {
	ACQUIRES, /* the index of the worker that is timed */
	RECEIVES,
	SENDS
};

struct flood {
	const char *name, *key;
	unsigned senders;
	bool batches;
	const struct quorum_with *acquire;
};

static void flood_begin(struct worker *w, const void *with)
{
	const struct flood *f = with;
	struct paxshm_message none = PAXSHM_INIT(none);

	if (w->index == ACQUIRES) {
		quorum_plan("", f->acquire).begin(w, f->acquire);
		return;
	}
	client_open_lock(w, f->acquire->cluster, -1, f->acquire->role, f->key);
	if (w->index == RECEIVES && client_lock(w)) {
		client_acquire(w, client_lock(w));
		paxshm_recv(((struct client *)w->own)->home, &none, 1);
	}
}

static void receive_all(struct worker *w, paxshm_session *session)
{
	struct paxshm_message message = PAXSHM_INIT(message);
	int rc = 0;

	while (worker_goes_on(w) && (rc == 0 || rc == -ETIMEDOUT)) {
		rc = paxshm_recv(session, &message, paxshm_deadline_ms(LOOK_MS));
		w->state[RECEIVED] += rc == 0;
	}
	if (rc && rc != -ETIMEDOUT)
		worker_fail(w, "the receiver: %s", paxshm_strerror(rc));
}

static void send_all(struct worker *w, const struct flood *f, paxshm_session *session)
{
	static char bytes[BYTES];
	struct iovec messages[AT_ONCE];
	char address[sizeof("lock:") + KEY_BYTES];
	uint64_t begun = now_ns(), done = 0;
	int rc = 0;

	snprintf(address, sizeof(address), "lock:%s", f->key);
	for (unsigned i = 0; i < AT_ONCE; i++)
		messages[i] = (struct iovec){ bytes, BYTES };
	while (worker_goes_on(w) && (rc == 0 || rc == -EAGAIN)) {
		uint64_t due = (uint64_t)((double)(now_ns() - begun) / NS_PER_S * RATE * AHEAD / f->senders) - done;
		size_t sent = 0;

		if (f->batches) {
			rc = paxshm_send_many(session, address, messages, MIN(due, AT_ONCE), &sent);
		} else if (due) {
			rc = paxshm_send(session, address, bytes, BYTES);
			sent = rc == 0;
		}
		done += sent;
		if (rc == -EAGAIN || sent == due)
			sleep_ns(TICK_NS);
	}
	if (rc && rc != -EAGAIN)
		worker_fail(w, "a message: %s", paxshm_strerror(rc));
}

static void flood_turn(struct worker *w, const void *with)
{
	const struct flood *f = with;
	const struct client *client = w->own;

	if (w->index == ACQUIRES)
		quorum_plan("", f->acquire).turn(w, f->acquire);
	else if (client && client->home && w->index == RECEIVES)
		receive_all(w, client->home);
	else if (client && client->home)
		send_all(w, f, client->home);
}

static void report(struct bench *b, const struct flood *f, struct series *busy, struct series *alone)
{
	struct baseline quiet = { .name = "without messages", .part = { alone } };
	uint64_t ns = 0, received = busy->group.shared ? group_worker(&busy->group, RECEIVES)->state[RECEIVED] : 0;
	char metric[40];

	for (unsigned i = 0; i < ROUNDS; i++)
		ns += busy->round[i].ns;
	report_value(&b->report, "message", f->name, "1/s", (double)received * NS_PER_S / (double)MAX(ns, 1u), received,
		     "100,000 a second", RATE);
	snprintf(metric, sizeof(metric), "locks beside %s", f->batches ? "batches" : "singles");
	report_latency(&b->report, "message", metric, "us", busy, &quiet);
}

void flood_measure(struct bench *b)
{
	const struct quorum_with acquire = { .cluster = &b->cluster, .role = ROLE_HOME, .host = -1 };
	const struct flood floods[] = {
		{ "batches, 4 to one", "message/batches", 4, true, &acquire },
		{ "singles, 64 to one", "message/singles", 64, false, &acquire },
	};
	struct group_plan alone = quorum_plan("acquire", &acquire);

	for (const struct flood *f = floods; f < floods + ARRAY_LEN(floods); f++) {
		struct group_plan plan = { .name = f->name,
					   .n = SENDS + f->senders,
					   .begin = flood_begin,
					   .turn = flood_turn,
					   .end = client_end,
					   .with = f };
		struct series *all[] = { series_new(&alone), series_new(&plan) };

		series_measure(all, ARRAY_LEN(all), b->seconds, "message");
		report(b, f, all[1], all[0]);
		for (unsigned i = 0; i < ARRAY_LEN(all); i++)
			series_free(all[i]);
	}
}
