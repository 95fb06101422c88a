/* SPDX-License-Identifier: Apache-2.0 */
/*
 * redis: Redis as a peer, through hiredis, in three ways:
 *
 *	alone        SET with NX and PX, repeated until it succeeds; DEL
 *	replicated   the same on a primary with two replicas, with WAIT for one of them in the same write as the SET
 *	queue        BLPOP and RPUSH of a token: waiters sleep and are served in order, but nothing expires
 *
 * The counter is INCR, replicated in the same way.
 *
 * Where there is a choice, Redis gets the faster one. It writes nothing to disk. A release is a plain DEL, without the
 * script that first compares the holder, and does not wait for a replica.
 */
#include <string.h>
#include <sys/random.h>

#include "bench/peers/server.h"
#include "lib/base/base.h"

#define ALONE .name = "Redis", .after_death = "freed at expiry"
#define REPLICATED .name = "Redis, replicated", .replicates = true, .after_death = "freed at expiry"
#define QUEUE .name = "Redis, queue", .only_hot = true, .after_death = "held for ever"

#ifndef HAVE_HIREDIS

static void start(const struct bench *b, struct peer_status *status)
{
	(void)b;
	peer_unavailable(status, PEER_MISSING,
			 "paxbench was built without hiredis (Debian: libhiredis-dev redis-server)");
}

const struct peer peer_redis = { ALONE, .start = start }, peer_redis_replicated = { REPLICATED, .start = start },
		  peer_redis_queue = { QUEUE, .start = start };

#else

#include <hiredis/hiredis.h>

#define TEXT(x) #x
#define TEXT_OF(x) TEXT(x)
#define FUNCTIONS(X) \
	X(redisConnect) X(redisSetTimeout) X(redisAppendCommandArgv) X(redisGetReply) X(freeReplyObject) X(redisFree)
#define POINTER(function) __typeof__(function) *(function);
#define SYMBOL(function) { #function, (void *)&hiredis.function },

#define APPEND(c, ...) append(c, (const char *[]){ __VA_ARGS__ }, ARRAY_LEN(((const char *[]){ __VA_ARGS__ })))
#define EXPIRY_MS "60000"
#define TIMEOUT_MS TEXT_OF(PEER_TIMEOUT_S) "000"
#define QUEUE_KEY "queue"

struct redis {
	struct server server;
	unsigned port;
};

struct client {
	redisContext *context;
	bool replicated;
	char why[WORKER_WHY];
	bool holds_batch;
	struct peer_batch batch;
};

static struct {
	FUNCTIONS(POINTER)
} hiredis;

static struct redis alone, queue, replicated[PEER_HOSTS]; /* the primary is the first */
static char password[17];                                 /* other users of this host can reach the ports */
static struct client client;                              /* in a worker */

/* ---- commands ---- */

static void append(struct client *c, const char **words, size_t n)
{
	hiredis.redisAppendCommandArgv(c->context, (int)n, words, NULL);
}

/* Sends what was appended, and takes the next reply. Returns the number in it, 0 for nil, 1 for any other value, or -1
 * with c->why. */
static long long reply(struct client *c)
{
	void *taken = NULL;

	if (hiredis.redisGetReply(c->context, &taken) != REDIS_OK) {
		snprintf(c->why, sizeof(c->why), "redis-server does not answer: %s", c->context->errstr);
		return -1;
	}
	const redisReply *r = taken;
	long long value = r->type == REDIS_REPLY_INTEGER ? r->integer : r->type != REDIS_REPLY_NIL;

	if (r->type == REDIS_REPLY_ERROR) {
		snprintf(c->why, sizeof(c->why), "redis-server: %s", r->str);
		value = -1;
	}
	hiredis.freeReplyObject(taken);
	return value;
}

/* Takes a reply that must be positive. `otherwise` says what 0 means. */
static bool confirmed(struct client *c, const char *otherwise)
{
	long long value = reply(c);

	if (value == 0)
		snprintf(c->why, sizeof(c->why), "%s", otherwise);
	return value > 0;
}

static bool connect_to(struct client *c, const struct redis *r)
{
	hiredis.redisFree(c->context);
	c->context = hiredis.redisConnect("127.0.0.1", (int)r->port);
	if (!c->context || c->context->err) {
		snprintf(c->why, sizeof(c->why), "redis-server: %s", c->context ? c->context->errstr : "no memory");
		return false;
	}
	hiredis.redisSetTimeout(c->context, (struct timeval){ .tv_sec = 2L * PEER_TIMEOUT_S });
	APPEND(c, "AUTH", password);
	return confirmed(c, "the password was refused");
}

/* ---- in paxbench ---- */

static bool is_installed(struct peer_status *status)
{
	const struct peer_symbol symbols[] = { FUNCTIONS(SYMBOL) };

	return server_installed("redis-server", "redis-server", status) &&
	       peer_load("libhiredis.so." TEXT_OF(HIREDIS_SONAME), "libhiredis-dev", symbols, ARRAY_LEN(symbols),
			 status) &&
	       server_version("redis-server", status);
}

/* The password is in a file, because other users can read a command line. */
static bool write_configuration(struct peer_status *status)
{
	unsigned long long secret;

	if (password[0])
		return true;
	FILE *file = getrandom(&secret, sizeof(secret), 0) > 0 ? fopen(server_path("redis.conf"), "we") : NULL;

	if (file) {
		snprintf(password, sizeof(password), "%016llx", secret);
		fprintf(file, "bind 127.0.0.1\nrequirepass %s\nmasterauth %s\nsave \"\"\nrepl-diskless-sync-delay 0\n",
			password, password);
	}
	return (file && fclose(file) == 0) || peer_unavailable(status, PEER_FAILED, "cannot write redis.conf");
}

static bool launch(struct redis *r, const struct redis *primary, int core, struct peer_status *status)
{
	char name[24], role[48] = "";

	r->port = server_port();
	snprintf(name, sizeof(name), "redis-%u", r->port);
	if (primary)
		snprintf(role, sizeof(role), "--replicaof 127.0.0.1 %u", primary->port);
	server_start(&r->server, name, "exec redis-server ./redis.conf --port %u --dbfilename %s.rdb %s", r->port, name,
		     role);
	struct client c = { 0 };

	while (!connect_to(&c, r) && server_pause(&r->server, status))
		;
	hiredis.redisFree(c.context);
	server_pin(r->server.pid, core);
	return status->state == PEER_READY;
}

static bool launch_first(struct redis *r, struct peer_status *status)
{
	return is_installed(status) && write_configuration(status) && launch(r, NULL, 0, status);
}

static void start_alone(const struct bench *b, struct peer_status *status)
{
	(void)b;
	launch_first(&alone, status);
}

static bool replicas_follow(struct client *c)
{
	if (!connect_to(c, replicated))
		return false;
	APPEND(c, "SET", "ready", "1");
	APPEND(c, "WAIT", "2", "100");
	return reply(c) > 0 && reply(c) == PEER_HOSTS - 1;
}

static void start_replicated(const struct bench *b, struct peer_status *status)
{
	struct client c = { 0 };

	(void)b;
	if (!launch_first(replicated, status))
		return;
	for (int i = 1; i < (int)PEER_HOSTS; i++)
		if (!launch(&replicated[i], replicated, i, status))
			return;
	while (!replicas_follow(&c) && server_pause(&replicated->server, status))
		;
	hiredis.redisFree(c.context);
}

static bool put_token(struct client *c)
{
	APPEND(c, "RPUSH", QUEUE_KEY, "1");
	return confirmed(c, "the queue refused the token");
}

static void start_queue(const struct bench *b, struct peer_status *status)
{
	struct client c = { 0 };

	(void)b;
	if (!launch_first(&queue, status))
		return;
	if (!connect_to(&c, &queue) || !put_token(&c))
		peer_unavailable(status, PEER_FAILED, "%s", c.why);
	hiredis.redisFree(c.context);
}

/* ---- in a worker ---- */

static bool checked(struct worker *w, bool ok)
{
	if (!ok)
		worker_fail(w, "%s", client.why);
	return ok;
}

static bool open_alone(struct worker *w, enum work work)
{
	(void)work;
	return checked(w, connect_to(&client, &alone));
}

static bool open_replicated(struct worker *w, enum work work)
{
	(void)work;
	client.replicated = true;
	return checked(w, connect_to(&client, replicated));
}

static bool open_queue(struct worker *w, enum work work)
{
	(void)work;
	return checked(w, connect_to(&client, &queue));
}

static void append_set(const char *key)
{
	APPEND(&client, "SET", key, "1", "NX", "PX", EXPIRY_MS);
}

static void append_wait(void)
{
	if (client.replicated)
		APPEND(&client, "WAIT", "1", TIMEOUT_MS);
}

static bool replica_has_it(void)
{
	return !client.replicated || confirmed(&client, "no replica acknowledged the write");
}

static bool acquire(struct worker *w, const char *key)
{
	long long set;

	do {
		append_set(key);
		append_wait();
		set = reply(&client);
		if (!checked(w, set >= 0 && replica_has_it()))
			return false;
	} while (!set);
	return true;
}

static bool release(struct worker *w, const char *key)
{
	APPEND(&client, "DEL", key);
	return checked(w, confirmed(&client, "a lock was gone before its release"));
}

/* One write and one wait: a single DEL releases the batch before, and the SETs of this batch follow it. */
static bool pairs(struct worker *w, const struct peer_batch *batch)
{
	const char *del[1 + PEER_BATCH] = { "DEL" };

	for (unsigned i = 0; i < PEER_BATCH; i++)
		del[1 + i] = client.batch.key[i];
	if (client.holds_batch)
		append(&client, del, ARRAY_LEN(del));
	for (unsigned i = 0; i < PEER_BATCH; i++)
		append_set(batch->key[i]);
	append_wait();
	bool ok = !client.holds_batch || reply(&client) >= 0;

	for (unsigned i = 0; ok && i < PEER_BATCH; i++)
		ok = confirmed(&client, "a fresh key was taken");
	client.batch = *batch;
	client.holds_batch = true;
	return checked(w, ok && replica_has_it());
}

static bool draw(struct worker *w, int64_t *ret_number)
{
	APPEND(&client, "INCR", PEER_COUNTER_KEY);
	append_wait();
	*ret_number = reply(&client) - 1;
	return checked(w, *ret_number >= 0 && replica_has_it());
}

static bool acquire_token(struct worker *w, const char *key)
{
	(void)key;
	APPEND(&client, "BLPOP", QUEUE_KEY, TEXT_OF(PEER_TIMEOUT_S));
	return checked(w, confirmed(&client, "the token did not come back"));
}

static bool release_token(struct worker *w, const char *key)
{
	(void)key;
	return checked(w, put_token(&client));
}

const struct peer peer_redis = {
	ALONE, .start = start_alone, .open = open_alone, .acquire = acquire, .release = release, .pairs = pairs
};

const struct peer peer_redis_replicated = { REPLICATED,         .start = start_replicated, .open = open_replicated,
					    .acquire = acquire, .release = release,        .pairs = pairs,
					    .draw = draw };

const struct peer peer_redis_queue = { QUEUE, .start = start_queue, .open = open_queue, .acquire = acquire_token,
				       .release = release_token };

#endif
