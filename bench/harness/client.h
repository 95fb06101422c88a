/* SPDX-License-Identifier: Apache-2.0 */
/* client: a worker's sessions with the measured agents, and the calls that the cases make on them. Failures go to
 * worker_fail(). Every wait has a deadline, so an agent that dies during a measurement causes an error, not a hang. */
#ifndef PAXSHM_BENCH_HARNESS_CLIENT_H
#define PAXSHM_BENCH_HARNESS_CLIENT_H

#include "lib/paxshm.h"
#include "bench/harness/cluster.h"
#include "bench/harness/key.h"
#include "bench/harness/worker.h"

#define CLIENT_TIMEOUT_MS 10000u

enum role {
	ROLE_ANY,
	ROLE_LEADER,
	ROLE_VOTER, /* a voter that is not the leader */
	ROLE_OBSERVER,
	/* The leader if paxbench can reach it, or else any host. Benchmarks that need just one host use this. */
	ROLE_HOME
};

/* The sessions and lock handles of one worker, to which w->own points. */
struct client {
	paxshm_session *session[BENCH_HOSTS]; /* NULL for a host without a session */
	uint64_t agent_starts[BENCH_HOSTS];
	int place[BENCH_HOSTS]; /* each host's core, as in struct bench_cluster */
	unsigned n;
	paxshm_session *home;      /* the session that the worker uses, or NULL before one is chosen */
	paxshm_lock_handle **lock; /* the worker's handles in that session */
	unsigned n_locks;
};

/* Returns the index of the first host that has this role now, or -1. */
int client_host(const struct bench_cluster *c, enum role role);

/* Returns the index of the next host with this role after the index `after`, or -1. */
int client_next_host(const struct bench_cluster *c, enum role role, int after);

/* Opens a session with the given host, or with all hosts if that is -1. Sets w->own, or calls worker_fail(). */
bool client_open(struct worker *w, const struct bench_cluster *c, int host_or_minus_1);

/* Like client_open(). It also chooses a session with this role as `home`, and allocates `locks` handles. */
bool client_open_at(struct worker *w, const struct bench_cluster *c, int host_or_minus_1, enum role role,
		    unsigned locks);

/* Like client_open_at(), for a worker that uses only the lock `key`. */
void client_open_lock(struct worker *w, const struct bench_cluster *c, int host_or_minus_1, enum role role,
		      const char *key);

/* Returns the handle from client_open_lock(), or NULL if that failed. */
paxshm_lock_handle *client_lock(const struct worker *w);

/* Closes all sessions of the worker. It serves as the `end` of a struct group_plan. */
void client_end(struct worker *w, const void *with);

/* Returns the first session whose host has this role now, or NULL. */
paxshm_session *client_find(const struct worker *w, enum role role);

/* With --pin, pins the worker to the core of the host whose session it uses. */
void client_pin(const struct worker *w);

/* Like client_pin(), but also moves the other hosts off that core. That matters only with fewer cores than hosts. */
void client_pin_alone(const struct worker *w);

/* Fails the worker if an agent was restarted since the last call, because that spoils the figures. */
void client_check_agents(struct worker *w);

int client_ref(struct worker *w, paxshm_session *s, const char *key, paxshm_lock_handle **ret_handle);
bool client_acquire(struct worker *w, paxshm_lock_handle *lock);

/* Returns acquire options with a deadline. A tight loop should reuse them, to avoid reading the clock each time. */
struct paxshm_acquire client_options(void);
bool client_acquire_as(struct worker *w, paxshm_lock_handle *lock, const struct paxshm_acquire *how);
bool client_release(struct worker *w, paxshm_lock_handle *lock);

/* Writes a key that no run has ever used, so that acquiring it needs consensus. A used key may still be delegated to
 * its host. This function uses the worker's state[0] and state[1]. */
void client_fresh_key(struct worker *w, const char *bench, char ret_key[KEY_BYTES]);

uint64_t client_applied(struct worker *w, paxshm_session *s); /* the host's applied index; UINT64_MAX on failure */

/* Waits until the host has applied no command for a while, but at most `ms`. */
void client_await_idle(struct worker *w, paxshm_session *s, unsigned ms);

/* These get the status of the host at this socket, through a temporary session. They need no worker. */
bool client_status(const char *socket, struct paxshm_status *ret);
bool client_status_in(const char *socket, const char *space, struct paxshm_status *ret);

enum client_segment {
	CLIENT_TABLES, /* the largest segment that a session maps read-only */
	CLIENT_ARENA,  /* the largest that it maps writable */
};

/* Returns the size of this shared-memory segment per entry of the lock table, or 0 if that is unknown. */
double client_bytes_a_lock(const char *socket, enum client_segment segment);

/* Returns the size of this shared-memory segment, or 0 if unknown. *ret_locks gets the lock table's capacity. */
double client_bytes(const char *socket, enum client_segment segment, unsigned *ret_locks);

/* Returns "io_uring" or "epoll", according to the agent's descriptors in /proc, or `unknown` if it cannot see them. */
const char *client_engine(const struct paxshm_status *st, const char *unknown);

enum { LINKS_TCP = 1, LINKS_RDMA = 2, LINKS_PLAIN = 4 /* a link is not encrypted */ };

/* Returns the LINKS_ bits of all links that the session's host, `self`, has now; 0 if it has none. */
unsigned client_links(paxshm_session *s, uint32_t self);
unsigned client_links_at(const char *socket); /* the same through a temporary session */
const char *client_links_text(unsigned links);

#endif
