/* SPDX-License-Identifier: Apache-2.0 */
/* The caller process of named.h: it looks names up, ensures them and sends messages, and checks the answers. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "tests/storm/key.h"
#include "tests/storm/named.h"

struct caller {
	struct named_memory *m;
	const char *file; /* the path of the file that `m` maps */
	unsigned host;
	uint64_t random, sent[NAMES];
	paxshm_session *s;
};

void named_key(unsigned name, char key[PAXSHM_KEY_MAX + 1])
{
	strcpy(key, storm_key(name).text);
}

static void count(uint64_t *what)
{
	__atomic_fetch_add(what, 1, __ATOMIC_RELAXED);
}

/* ---- the ways to call ---- */

static int look_up(struct caller *c, unsigned name, const char *key)
{
	struct named_before before = named_look(c->m, name);
	struct paxshm_who who = PAXSHM_INIT(who);
	int rc = paxshm_lookup(c->s, key, strlen(key), PAXSHM_LINEARIZABLE, &who);

	if (rc == 0) {
		named_found(c->m, name, before, who.token, "a lookup");
		count(&c->m->found);
	} else if (rc == -ESRCH) {
		named_found_nobody(c->m, name, before);
		count(&c->m->nobody);
	}
	return rc;
}

/* Waits until the name has a program that is not known to have ended. It needs no deadline: a standby takes over. */
static int find_newer(struct caller *c, unsigned name, const char *key)
{
	struct paxshm_name_info info = PAXSHM_INIT(info);
	struct paxshm_find how = PAXSHM_INIT(how);
	struct named_before before = named_look(c->m, name);

	how.flags = PAXSHM_FIND_READY;
	how.newer = before.since ? before.since - 1 : 0;
	int rc = paxshm_find(c->s, key, strlen(key), &how, &info);
	if (rc)
		return rc;
	named_found(c->m, name, before, info.who.token, "a wait for a newer program");
	if (strtoull(info.address, NULL, 10) != info.who.token)
		named_fail(c->m, "host %u: name %u, token %llu has the address \"%s\"", c->host, name,
			   (unsigned long long)info.who.token, info.address);
	count(&c->m->newer);
	return 0;
}

static int ensure(struct caller *c, unsigned name, const char *key)
{
	char number[8];
	char *argv[] = { getenv("NAMED_PROGRAM"), (char *)(uintptr_t)c->file, number, NULL };
	struct paxshm_child child = { .size = sizeof(child), .argv = argv };
	struct paxshm_who who = PAXSHM_INIT(who);
	struct paxshm_name n;

	snprintf(number, sizeof(number), "%u", name);
	int rc = paxshm_name_init(&n, key, strlen(key), &child);
	if (rc == 0)
		rc = paxshm_ensure(c->s, &n, 0, &who);
	if (rc == 0)
		count(&c->m->ensured);
	return rc == -ECHILD || rc == -ECONNREFUSED ? 0 : rc; /* no error: the program or the agent was killed */
}

static int send_message(struct caller *c, unsigned name, const char *key)
{
	struct named_message message = { name, c->host, ++c->sent[name] };
	char address[sizeof("name:") + PAXSHM_KEY_MAX];

	snprintf(address, sizeof(address), "name:%s", key);
	named_sends(c->m, &message);
	int rc = paxshm_send(c->s, address, &message, sizeof(message));

	named_sent(c->m, &message, rc);
	if (rc == 0)
		count(&c->m->sent);
	return rc;
}

/* ---- a caller ---- */

static bool is_expected(int rc)
{
	static const int expected[] = { 0, -ESRCH, -ENETUNREACH, -ENOTCONN, -EAGAIN, -EPIPE, -ETIMEDOUT };

	for (unsigned i = 0; i < ARRAY_LEN(expected); i++)
		if (rc == expected[i])
			return true;
	return false;
}

static int call_once(struct caller *c)
{
	static const struct {
		const char *what;
		int (*call)(struct caller *c, unsigned name, const char *key);
		unsigned names; /* the call uses only names with a smaller index */
	} ways[] = { { "lookup", look_up, NAMES },
		     { "find", find_newer, NAMED_RESTARTED },
		     { "ensure", ensure, NAMED_PERMANENT },
		     { "send", send_message, NAMES } };
	unsigned way = random_next(&c->random) % ARRAY_LEN(ways);
	unsigned name = random_next(&c->random) % MIN(ways[way].names, c->m->n_names);
	char key[PAXSHM_KEY_MAX + 1];

	named_key(name, key);
	int rc = ways[way].call(c, name, key);
	if (!is_expected(rc))
		named_fail(c->m, "host %u: %s of name %u: %s", c->host, ways[way].what, name, paxshm_strerror(rc));
	if (is_expected(rc) && rc != -ENOTCONN && rc != -ENETUNREACH)
		count(&c->m->turns[c->host]);
	return rc;
}

static bool is_over(const struct caller *c)
{
	return __atomic_load_n(&c->m->stop, __ATOMIC_ACQUIRE) || __atomic_load_n(&c->m->broken, __ATOMIC_ACQUIRE);
}

static void nap_ms(uint64_t ms)
{
	nanosleep(&(struct timespec){ .tv_nsec = (long)(ms * NS_PER_MS) }, NULL);
}

_Noreturn void named_call(struct named_memory *m, const char *file, unsigned host, uint64_t seed)
{
	struct caller c = { .m = m, .file = file, .host = host, .random = hash_mix(seed + host) };
	struct paxshm_options options = PAXSHM_INIT(options);

	options.socket = m->socket[host];
	for (; !is_over(&c); nap_ms(5)) {
		if (paxshm_open(&c.s, &options))
			continue;
		while (!is_over(&c) && call_once(&c) != -ENOTCONN)
			nap_ms(random_next(&c.random) % 10 * m->slowness);
		(void)!paxshm_close(c.s);
	}
	_exit(0);
}
