/* SPDX-License-Identifier: Apache-2.0 */
/*
 * redis: Redis as a peer, through hiredis, in three ways:
 *
 *	alone        SET with NX and PX, repeated until it succeeds; a script that deletes the key if it is still ours
 *	replicated   the same on a primary with two replicas, with WAIT for one of them in the same write as the SET
 *	queue        BLPOP and RPUSH of a token: waiters sleep and are served in order, but nothing expires
 *
 * Redis has no shared locks. Here a reader joins a set beside the key, by a script, unless the key exists. A writer
 * takes the key, and then waits until that set is empty. The counter is INCR, replicated in the same way.
 *
 * Where there is a choice, Redis gets the faster one. It writes nothing to disk, and a release does not wait for a
 * replica. A waiter tries again at once, because a delay makes the lock change hands less often. Nobody else can have
 * taken a fresh key, so a plain DEL releases it.
 */
#include <string.h>
#include <sys/random.h>

#include "bench/peers/server.h"
#include "lib/base/base.h"

#define ALONE .id = "redis", .name = "Redis", .after_death = "freed at expiry"
#define REPLICATED .id = "replicated", .name = "Redis, replicated", .replicates = true, .after_death = "freed at expiry"
#define QUEUE \
	.id = "queue", .name = "Redis, queue", .after_death = "held for ever", \
	.lacks = { .fresh_keys = "each key needs its token beforehand", \
		   .shared = "a token has one holder", \
		   .recovery = "the token is lost with its holder" }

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
#define EXPIRY_S 60u
#define TIMEOUT_MS TEXT_OF(PEER_TIMEOUT_S) "000"
#define SHA_BYTES 41u

/* KEYS[1] is the lock, and KEYS[2] the set of its readers. ARGV[1] is the program, and ARGV[2] the expiry. */
static const char release_script[] = "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1])";
static const char read_script[] = "if redis.call('EXISTS', KEYS[1]) == 1 then return 0 end "
				  "redis.call('SADD', KEYS[2], ARGV[1]) "
				  "return redis.call('PEXPIRE', KEYS[2], ARGV[2])";

struct redis {
	struct server server;
	unsigned port;
};

struct client {
	redisContext *context;
	bool replicated;
	bool fresh, has_readers; /* whether the workload uses new keys, and shared locks */
	char name[24], expiry_ms[12];
	char release_sha[SHA_BYTES], read_sha[SHA_BYTES];
	char text[SHA_BYTES]; /* the last reply that was a string */
	char why[WORKER_WHY];
	bool holds_batch;
	struct peer_batch batch;
};

static struct {
	FUNCTIONS(POINTER)
} hiredis;

static struct redis alone, queue, replicated[PEER_HOSTS]; /* the primary is the first */
static char password[17];                                 /* protects the Redis servers from other users of this host */
static struct client client;                              /* each worker process has its own */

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

	if (r->type == REDIS_REPLY_STRING)
		snprintf(c->text, sizeof(c->text), "%s", r->str);
	if (r->type == REDIS_REPLY_ERROR) {
		snprintf(c->why, sizeof(c->why), "redis-server: %s", r->str);
		value = -1;
	}
	hiredis.freeReplyObject(taken);
	return value;
}

/* Reads a reply, and returns whether it is positive. If it is 0, `otherwise` becomes the client's error message. */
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

/* Writes redis.conf with a random password, which other users could read if it were on the command line. */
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
	peer_add_server(status, r->server.pid, core);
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

static void start_queue(const struct bench *b, struct peer_status *status)
{
	(void)b;
	launch_first(&queue, status);
}

/* ---- in a worker ---- */

static bool checked(struct worker *w, bool ok)
{
	if (!ok)
		worker_fail(w, "%s", client.why);
	return ok;
}

static bool load_script(const char *script, char ret_sha[SHA_BYTES])
{
	APPEND(&client, "SCRIPT", "LOAD", script);
	if (!confirmed(&client, "a script was refused"))
		return false;
	memcpy(ret_sha, client.text, SHA_BYTES);
	return true;
}

static bool open_at(const struct redis *r, struct worker *w, const struct program *p)
{
	client.replicated = r == replicated;
	client.fresh = !p->pattern->keys;
	client.has_readers = p->pattern->shared_percent > 0;
	snprintf(client.name, sizeof(client.name), "%x-%x", (unsigned)getpid(), (uint32_t)now_ns());
	snprintf(client.expiry_ms, sizeof(client.expiry_ms), "%u", 1000 * (p->doomed ? PEER_LEASE_S : EXPIRY_S));
	return checked(w, connect_to(&client, r) && load_script(release_script, client.release_sha) &&
				  load_script(read_script, client.read_sha));
}

static bool open_alone(struct worker *w, const struct program *p)
{
	return open_at(&alone, w, p);
}

static bool open_replicated(struct worker *w, const struct program *p)
{
	return open_at(replicated, w, p);
}

static void append_set(const char *key)
{
	APPEND(&client, "SET", key, client.name, "NX", "PX", client.expiry_ms);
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

/* Returns the name of the lock's set of readers. It is valid until the next call. */
static const char *readers_of(const struct lock *lock)
{
	static char key[PEER_KEY + sizeof(".readers")];

	memcpy(key, lock->key, PEER_KEY);
	memcpy(key + PEER_KEY, ".readers", sizeof(".readers"));
	return key;
}

/* Returns 1 if granted, 0 if the lock is taken, and -1 on error. *ret_readers is 1 if a writer must await readers. */
static long long try_acquire(const struct lock *lock, long long *ret_readers)
{
	bool asks = client.has_readers && !lock->shared;

	if (lock->shared)
		APPEND(&client, "EVALSHA", client.read_sha, "2", lock->key, readers_of(lock), client.name,
		       client.expiry_ms);
	else
		append_set(lock->key);
	if (asks)
		APPEND(&client, "EXISTS", readers_of(lock));
	append_wait();
	long long granted = reply(&client);

	*ret_readers = asks && granted >= 0 ? reply(&client) : 0;
	return granted >= 0 && *ret_readers >= 0 && replica_has_it() ? granted : -1;
}

static bool acquire(struct worker *w, const struct lock *lock)
{
	long long granted, readers;

	do
		granted = try_acquire(lock, &readers);
	while (granted == 0);
	while (granted > 0 && readers > 0) {
		APPEND(&client, "EXISTS", readers_of(lock));
		readers = reply(&client);
	}
	return checked(w, granted > 0 && readers == 0);
}

static bool release(struct worker *w, const struct lock *lock)
{
	if (lock->shared)
		APPEND(&client, "SREM", readers_of(lock), client.name);
	else if (client.fresh)
		APPEND(&client, "DEL", lock->key);
	else
		APPEND(&client, "EVALSHA", client.release_sha, "1", lock->key, client.name);
	return checked(w, confirmed(&client, "a lock was gone before its release"));
}

/* Pipelines a batch in one round trip: a single DEL releases the previous batch, and this batch's SETs follow. */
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

static bool acquire_token(struct worker *w, const struct lock *lock)
{
	APPEND(&client, "BLPOP", lock->key, TEXT_OF(PEER_TIMEOUT_S));
	return checked(w, confirmed(&client, "the token did not come back"));
}

static bool release_token(struct worker *w, const struct lock *lock)
{
	APPEND(&client, "RPUSH", lock->key, "1");
	return checked(w, confirmed(&client, "the queue refused the token"));
}

/* Connects to Redis. The first program also resets each key's list to one element: popping it acquires the lock. */
static bool open_queue(struct worker *w, const struct program *p)
{
	bool ok = checked(w, connect_to(&client, &queue));

	for (unsigned i = 0; ok && w->index == 0 && i < p->pattern->keys; i++) {
		APPEND(&client, "DEL", p->locks[i].key);
		ok = checked(w, reply(&client) >= 0) && release_token(w, &p->locks[i]);
	}
	return ok;
}

const struct peer peer_redis = { ALONE, .start = start_alone, .open = open_alone,
				 .calls = { .acquire = acquire, .release = release }, .pairs = pairs };

const struct peer peer_redis_replicated = { REPLICATED,
					    .start = start_replicated,
					    .open = open_replicated,
					    .calls = { .acquire = acquire, .release = release },
					    .pairs = pairs,
					    .draw = draw };

const struct peer peer_redis_queue = { QUEUE, .start = start_queue, .open = open_queue,
				       .calls = { .acquire = acquire_token, .release = release_token } };

#endif
