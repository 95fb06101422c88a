/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peer: a lock service that `paxbench peers` and `counter` measure, paxshm included. A peer starts its servers and offers acquire
 * and release. The loops that call and time them are the same for all peers (cell.h).
 *
 * Used by: all of bench/peers, tests.
 */
#ifndef PAXSHM_BENCH_PEERS_PEER_H
#define PAXSHM_BENCH_PEERS_PEER_H

#include "bench/harness/case.h"
#include "bench/harness/key.h"

#define PEER_HOSTS 3u   /* programs are spread over so many hosts, and replicated services have so many servers */
#define PEER_BATCH 128u /* acquires that one program has in flight */
#define PEER_FILE 24u   /* bytes of a key behind KEY_FOLDER */
#define PEER_KEY (sizeof(KEY_FOLDER) - 1 + PEER_FILE) /* bytes of a key without its NUL */
#define PEER_HOT_KEY KEY_FOLDER "the-key-that-all-request"
#define PEER_COUNTER_KEY KEY_FOLDER "the-counter-that-all-use"
#define PEER_AGENTS "own, 3 voters, and 3 voters with 3 observers, on this machine" /* for the header */
#define PEER_TIMEOUT_S 10                                                           /* for an answer of a server */

enum work {
	WORK_COLD,     /* one program takes fresh keys; the acquire is timed */
	WORK_PROGRAMS, /* many programs take fresh keys, each one at a time */
	WORK_FLIGHT,   /* a program on each host takes PEER_BATCH fresh keys at a time */
	WORK_HOT,      /* a program on each host competes for PEER_HOT_KEY */
	WORKS
};

enum peer_state {
	PEER_READY,
	PEER_MISSING, /* something is not installed: no error */
	PEER_FAILED
};

/* What start() reports. */
struct peer_status {
	enum peer_state state;
	char version[32];
	char why[WORKER_WHY]; /* unless it is ready */
};

struct peer_batch {
	char key[PEER_BATCH][PEER_KEY + 1];
};

struct cell;

struct peer {
	const char *name;
	bool replicates, encrypts; /* as it is measured */
	const char *after_death;   /* what becomes of a lock whose holder dies */
	bool only_hot;             /* it has no locks for fresh keys */
	unsigned keeps;            /* released locks that a host keeps before it must evict one for each new key */

	/* In paxbench. servers_end() ends the processes of server_start(), so few peers need stop(). */
	void (*start)(const struct bench *b, struct peer_status *status);
	void (*stop)(void);

	/* In a worker, which has one connection. false: worker_fail() was called. */
	bool (*open)(struct worker *w, enum work work);
	bool (*acquire)(struct worker *w, const char *key);
	bool (*release)(struct worker *w, const char *key);
	bool (*pairs)(struct worker *w, const struct peer_batch *batch); /* NULL: it has no WORK_FLIGHT */
	void (*after_turn)(struct worker *w);                            /* may be NULL */
	void (*close)(struct worker *w, const void *with);               /* may be NULL */

	/* For the case counter, on PEER_COUNTER_KEY. draw() adds 1, and returns the number before that. */
	bool (*zero)(struct worker *w); /* NULL: the counter begins at 0 by itself */
	bool (*draw)(struct worker *w, int64_t *ret_number);

	/* Instead of workers, for a peer whose programs paxbench cannot fork. These fill the cell's series. */
	void (*begin)(struct cell *c);
	void (*turn)(struct cell *c, unsigned round, uint64_t ns);
	void (*end)(struct cell *c);
};

extern const struct peer peer_voters, peer_observers, peer_redis, peer_redis_replicated, peer_redis_queue, peer_etcd,
	peer_mpi, peer_flock;

/* With --pin, the server that decides has core 0 and the other servers have cores 1 and 2. Program i has this core, so
 * the first program is on another core than the server that decides. */
static inline int peer_core(unsigned i)
{
	return (int)((i + 1) % PEER_HOSTS);
}

/* Says why a peer that is not ready has no rows in this case. */
void peer_report_absence(struct bench *b, const char *bench, const struct peer *peer, const struct peer_status *status);

/* Sets the state, and why it is not PEER_READY. Returns false. */
bool peer_unavailable(struct peer_status *status, enum peer_state state, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

/* A function of a client library, and where its address belongs. */
struct peer_symbol {
	const char *name;
	void *pointer;
};

/* Opens a client library at run time, so that paxbench starts without it. false: it is missing, as *status says. */
bool peer_load(const char *soname, const char *package, const struct peer_symbol *symbols, size_t n,
	       struct peer_status *status);

#endif
