/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "bench/harness/client.h"

#include <dirent.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "bench/harness/sync.h"
#include "lib/base/clock.h"

#define REST_LOOK_NS (500 * NS_PER_US)
#define REST_LOOKS 4u /* a host is idle after this many polls without a change */
#define ELECTION_NS (5 * NS_PER_S)

static int open_one(paxshm_session **ret, const char *socket, const char *space)
{
	struct paxshm_options options = PAXSHM_INIT(options);

	options.socket = socket;
	options.space = space;
	options.agent_timeout_ms = CLIENT_TIMEOUT_MS / 2;
	return paxshm_open(ret, &options);
}

bool client_status_in(const char *socket, const char *space, struct paxshm_status *ret)
{
	paxshm_session *s;

	if (open_one(&s, socket, space) < 0)
		return false;
	*ret = (struct paxshm_status)PAXSHM_INIT(*ret);
	int rc = paxshm_status(s, 0, ret);
	paxshm_close(s);
	return rc == 0;
}

bool client_status(const char *socket, struct paxshm_status *ret)
{
	return client_status_in(socket, NULL, ret);
}

bool client_open(struct worker *w, const struct bench_cluster *c, int host)
{
	struct client *cl = calloc(1, sizeof(*cl));

	w->own = cl;
	if (!cl) {
		worker_fail(w, "no memory");
		return false;
	}
	cl->n = c->n;
	memcpy(cl->place, c->place, sizeof(cl->place));
	for (unsigned i = 0; i < c->n; i++) {
		if (host >= 0 && i != (unsigned)host)
			continue;
		if (open_one(&cl->session[i], c->socket[i], c->space) < 0) {
			worker_fail(w, "%s", paxshm_open_reason());
			cl->session[i] = NULL;
			client_end(w, NULL);
			return false;
		}
	}
	client_check_agents(w);
	return true;
}

bool client_open_at(struct worker *w, const struct bench_cluster *c, int host, enum role role, unsigned locks)
{
	if (!client_open(w, c, host))
		return false;
	struct client *cl = w->own;

	cl->home = client_find(w, role);
	cl->lock = calloc(locks, sizeof(*cl->lock));
	if (!cl->home)
		worker_fail(w, role == ROLE_VOTER ? "no second voter can be asked" : "no agent answers");
	else if (!cl->lock)
		worker_fail(w, "no memory");
	return cl->home && cl->lock;
}

void client_open_lock(struct worker *w, const struct bench_cluster *c, int host, enum role role, const char *key)
{
	if (!client_open_at(w, c, host, role, 1))
		return;
	struct client *cl = w->own;

	cl->n_locks = client_ref(w, cl->home, key, cl->lock) == 0;
}

paxshm_lock_handle *client_lock(const struct worker *w)
{
	const struct client *cl = w->own;

	return cl && cl->n_locks ? cl->lock[0] : NULL;
}

void client_end(struct worker *w, const void *with)
{
	struct client *cl = w->own;

	(void)with;
	if (!cl)
		return;
	for (unsigned i = 0; i < cl->n; i++)
		if (cl->session[i])
			paxshm_close(cl->session[i]);
	free(cl->lock);
	free(cl);
	w->own = NULL;
}

static bool has_role(const struct paxshm_status *st, enum role role)
{
	bool leads = st->leader_id == st->host_id;

	switch (role) {
	case ROLE_LEADER:
	case ROLE_HOME: return leads;
	case ROLE_VOTER: return !leads && st->role == PAXSHM_ROLE_VOTER;
	case ROLE_OBSERVER: return st->role == PAXSHM_ROLE_OBSERVER;
	default: return true;
	}
}

/* Returns the first host with this role, or -1. *ret_led tells whether any host that it asked knows a leader. */
static int look_for(const struct bench_cluster *c, enum role role, bool *ret_led)
{
	struct paxshm_status st;

	*ret_led = false;
	for (unsigned i = 0; i < c->n; i++) {
		if (!client_status(c->socket[i], &st))
			continue;
		if (has_role(&st, role))
			return (int)i;
		*ret_led |= st.leader_id != 0;
	}
	return -1;
}

int client_host(const struct bench_cluster *c, enum role role)
{
	uint64_t until_ns = now_ns() + ELECTION_NS;
	bool led = false;
	int host = look_for(c, role, &led);

	while (host < 0 && !led && now_ns() < until_ns) { /* retry while no leader is elected */
		usleep(20000);
		host = look_for(c, role, &led);
	}
	return host < 0 && role == ROLE_HOME ? look_for(c, ROLE_ANY, &led) : host;
}

int client_next_host(const struct bench_cluster *c, enum role role, int after)
{
	struct paxshm_status st;

	for (int i = after + 1; i < (int)c->n; i++)
		if (client_status(c->socket[i], &st) && has_role(&st, role))
			return i;
	return -1;
}

paxshm_session *client_find(const struct worker *w, enum role role)
{
	struct paxshm_status status = PAXSHM_INIT(status);
	const struct client *cl = w->own;

	for (unsigned i = 0; cl && i < cl->n; i++)
		if (cl->session[i] && paxshm_status(cl->session[i], 0, &status) == 0 && has_role(&status, role))
			return cl->session[i];
	return role == ROLE_HOME ? client_find(w, ROLE_ANY) : NULL;
}

void client_pin(const struct worker *w)
{
	const struct client *cl = w->own;

	for (unsigned i = 0; cl && cl->home && i < cl->n; i++)
		if (cl->session[i] == cl->home && cl->place[i])
			worker_pin(0, cl->place[i] - 1);
}

void client_pin_alone(const struct worker *w)
{
	struct paxshm_status status = PAXSHM_INIT(status);
	int rest = worker_cores() - 1, others = 0;
	struct client *cl = w->own;

	for (unsigned i = 0; i < cl->n; i++) {
		if (!cl->place[i] || !cl->session[i] || paxshm_status(cl->session[i], 0, &status) < 0)
			continue;
		cl->place[i] = 1 + (cl->session[i] == cl->home || rest < 1 ? 0 : 1 + others++ % rest);
		worker_pin((pid_t)status.agent_pid, cl->place[i] - 1);
	}
	client_pin(w);
}

void client_check_agents(struct worker *w)
{
	struct paxshm_status status = PAXSHM_INIT(status);
	struct client *cl = w->own;

	for (unsigned i = 0; cl && i < cl->n; i++) {
		if (!cl->session[i])
			continue;
		int rc = paxshm_status(cl->session[i], 0, &status);
		if (rc < 0) {
			worker_fail(w, "status: %s", paxshm_strerror(rc));
			continue;
		}
		if (cl->agent_starts[i] && cl->agent_starts[i] != status.agent_starts)
			worker_fail(w, "the agent of %s died during the measurement and was restarted", status.host);
		cl->agent_starts[i] = status.agent_starts;
	}
}

int client_ref(struct worker *w, paxshm_session *s, const char *key, paxshm_lock_handle **ret_handle)
{
	int rc = paxshm_lock_ref(s, key, strlen(key), ret_handle);

	if (rc < 0)
		worker_fail(w, "lock: %s", paxshm_strerror(rc));
	return rc;
}

struct paxshm_acquire client_options(void)
{
	struct paxshm_acquire how = PAXSHM_INIT(how);

	how.deadline_ns = paxshm_deadline_ms(CLIENT_TIMEOUT_MS);
	return how;
}

bool client_acquire_as(struct worker *w, paxshm_lock_handle *lock, const struct paxshm_acquire *how)
{
	int rc = paxshm_lock_acquire(lock, how, NULL);

	if (rc < 0)
		worker_fail(w, "acquire: %s", paxshm_strerror(rc));
	return rc == 0;
}

bool client_acquire(struct worker *w, paxshm_lock_handle *lock)
{
	struct paxshm_acquire how = client_options();

	return client_acquire_as(w, lock, &how);
}

bool client_release(struct worker *w, paxshm_lock_handle *lock)
{
	int rc = paxshm_lock_release(lock);

	if (rc < 0)
		worker_fail(w, "release: %s", paxshm_strerror(rc));
	return rc == 0;
}

void client_fresh_key(struct worker *w, const char *bench, char ret_key[KEY_BYTES])
{
	char name[49];

	if (!w->state[1]) /* set a start time once, to keep keys unique when a pid is reused */
		w->state[1] = clock_ns(CLOCK_REALTIME);
	snprintf(name, sizeof(name), "%.10s/%llx.%x/%llu", bench, (unsigned long long)w->state[1], (unsigned)getpid(),
		 (unsigned long long)w->state[0]);
	key_path(ret_key, w->state[0]++, name);
}

uint64_t client_applied(struct worker *w, paxshm_session *s)
{
	struct paxshm_status status = PAXSHM_INIT(status);
	int rc = paxshm_status(s, 0, &status);

	if (rc < 0)
		worker_fail(w, "status: %s", paxshm_strerror(rc));
	return rc < 0 ? UINT64_MAX : status.applied;
}

void client_await_idle(struct worker *w, paxshm_session *s, unsigned ms)
{
	uint64_t give_up = now_ns() + ms * NS_PER_MS, applied = 0;

	for (unsigned still = 0; still < REST_LOOKS && now_ns() < give_up; still++) {
		uint64_t now = client_applied(w, s);
		if (now == UINT64_MAX)
			return;
		if (now != applied)
			still = 0;
		applied = now;
		sleep_ns(REST_LOOK_NS);
	}
}

/* Returns the size of the largest memfd that this process maps with the permissions `how`. */
static size_t largest_mapped(const char *how)
{
	FILE *maps = fopen("/proc/self/maps", "re");
	unsigned long from, to;
	char line[512], access[8];
	size_t largest = 0;

	while (maps && fgets(line, sizeof(line), maps))
		if (strstr(line, "/memfd:") && sscanf(line, "%lx-%lx %7s", &from, &to, access) == 3 &&
		    strcmp(access, how) == 0)
			largest = MAX(largest, to - from);
	if (maps)
		fclose(maps);
	return largest;
}

double client_bytes(const char *socket, enum client_segment segment, unsigned *ret_locks)
{
	struct paxshm_status status = PAXSHM_INIT(status);
	double bytes = 0;
	paxshm_session *s;

	if (open_one(&s, socket, NULL) < 0)
		return 0;
	if (paxshm_status(s, 0, &status) == 0 && status.locks_max) {
		bytes = (double)largest_mapped(segment == CLIENT_TABLES ? "r--s" : "rw-s");
		*ret_locks = status.locks_max;
	}
	paxshm_close(s);
	return bytes;
}

double client_bytes_a_lock(const char *socket, enum client_segment segment)
{
	unsigned locks = 1;
	double bytes = client_bytes(socket, segment, &locks);

	return bytes / locks;
}

const char *client_engine(const struct paxshm_status *st, const char *unknown)
{
	const char *engine = unknown;
	int pid = st->foreign_pids ? 0 : (int)st->agent_pid;
	char path[300], target[64];

	snprintf(path, sizeof(path), "/proc/%d/fd", pid);
	DIR *dir = opendir(path);
	for (struct dirent *entry; dir && (entry = readdir(dir));) {
		snprintf(path, sizeof(path), "/proc/%d/fd/%s", pid, entry->d_name);
		ssize_t n = readlink(path, target, sizeof(target) - 1);
		target[MAX(n, 0)] = '\0';
		if (strcmp(target, "anon_inode:[io_uring]") == 0)
			engine = "io_uring";
		else if (strcmp(target, "anon_inode:[eventpoll]") == 0 && strcmp(engine, "io_uring") != 0)
			engine = "epoll";
	}
	if (dir)
		closedir(dir);
	return engine;
}

unsigned client_links(paxshm_session *s, uint32_t self)
{
	struct paxshm_host host = PAXSHM_INIT(host);
	unsigned links = 0;

	for (uint32_t cursor = 0; paxshm_next_host(s, &cursor, &host) == 1;) {
		int link = host.id == self ? 0 : paxshm_link(s, host.id);

		if (link > 0)
			links |= (link & PAXSHM_LINK_RDMA ? LINKS_RDMA : LINKS_TCP) |
				 (link & PAXSHM_LINK_SEALED ? 0 : LINKS_PLAIN);
	}
	return links;
}

unsigned client_links_at(const char *socket)
{
	struct paxshm_status st = PAXSHM_INIT(st);
	paxshm_session *s;

	if (open_one(&s, socket, NULL) < 0)
		return 0;
	unsigned links = paxshm_status(s, 0, &st) == 0 ? client_links(s, st.host_id) : 0;

	paxshm_close(s);
	return links;
}

const char *client_links_text(unsigned links)
{
	static const char *const encrypted[] = { "none", "encrypted TCP", "encrypted RDMA",
						 "encrypted, partly RDMA and partly TCP" };
	static const char *const plain[] = { "none", "plain TCP", "plain RDMA", "plain, partly RDMA and partly TCP" };

	return (links & LINKS_PLAIN ? plain : encrypted)[links & (LINKS_TCP | LINKS_RDMA)];
}
