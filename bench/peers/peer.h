/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peer: a lock service that `paxbench peers` and `counter` measure, paxshm included. A peer starts its servers and
 * offers acquire and release. The loops that call and time them are the same for all peers (program.h).
 */
#ifndef PAXSHM_BENCH_PEERS_PEER_H
#define PAXSHM_BENCH_PEERS_PEER_H

#include "bench/harness/case.h"
#include "bench/peers/program.h"

#define PEER_SERVERS (5 + PEER_HOSTS) /* five voters and their observers */
#define PEER_BATCH 128u               /* the number of acquires that one program has in flight */
#define PEER_COUNTER_KEY KEY_DIRECTORY "the-counter-from-which-all-programs-draw"
#define PEER_AGENTS "own, on this machine; 3 voters unless a row says otherwise" /* for the report's header */
#define PEER_TIMEOUT_S 10                                                        /* for a server's answer */
#define PEER_LEASE_S 1u /* the lease of a holder that will be killed, for peers that free locks only at expiry */

enum peer_state {
	PEER_READY,
	PEER_MISSING, /* the peer is not installed, which is no error */
	PEER_FAILED,
	PEER_NOT_CHOSEN
};

/* Whether a lock service has started, and which processes it has. Its start() fills this in. */
struct peer_status {
	enum peer_state state;
	char version[32];
	char why[WORKER_WHY]; /* why the peer is not ready */
	pid_t leader;         /* the server that decides on grants, or 0 */
	unsigned links;       /* for paxshm, the LINKS_ bits (client.h) of its agents */
	unsigned servers;
	pid_t pid[PEER_SERVERS];
	int core[PEER_SERVERS]; /* each server's core under --pin */
};

struct peer_batch {
	char key[PEER_BATCH][PEER_KEY + 1];
};

struct cell;

struct peer {
	const char *id, *name;     /* its name on the command line, and in rows */
	bool replicates, encrypts; /* its properties in the measured configuration */
	bool baseline;             /* it runs only workloads in which one program reuses one lock */
	bool on_request;           /* it is measured only if --peer names it */
	const char *after_death;   /* what becomes of a lock whose holder dies */
	unsigned keeps;            /* how many released locks a host keeps before each new key evicts one */

	/* Each is the reason why the peer lacks that feature, or NULL if it has the feature. */
	struct {
		const char *fresh_keys, *batches, *shared, *recovery;
	} lacks;

	/* These start and stop the servers. stop() may be NULL, because servers_end() kills those of server_start(). */
	void (*start)(const struct bench *b, struct peer_status *status);
	void (*stop)(void);

	/* These run in a worker, which has one connection. They return false after calling worker_fail(). */
	bool (*open)(struct worker *w, const struct program *p); /* may be NULL */
	struct lock_calls calls;
	bool (*pairs)(struct worker *w, const struct peer_batch *batch); /* is needed unless lacks.batches is set */
	void (*after_turn)(struct worker *w);                            /* may be NULL */
	void (*close)(struct worker *w, const void *with);               /* may be NULL */

	/* `paxbench counter` calls these on PEER_COUNTER_KEY. draw() adds 1, and returns the previous number. */
	bool (*zero)(struct worker *w); /* resets the counter; NULL if it begins at 0 by itself */
	bool (*draw)(struct worker *w, int64_t *ret_number);

	/* A service that starts its own programs, as MPI does, has these instead of workers. They fill c->series. */
	void (*begin)(struct cell *c);
	void (*turn)(struct cell *c, unsigned round, uint64_t ns);
	void (*end)(struct cell *c);
};

extern const struct peer peer_voters, peer_observers, peer_single, peer_five, peer_redis, peer_redis_replicated,
	peer_redis_queue, peer_etcd, peer_mpi, peer_flock, peer_rwlock;

/* Returns the core of program i under --pin. The leading server has core 0, and the others have cores 1 and 2. So the
 * first program does not share the leader's core. */
static inline int peer_core(unsigned i)
{
	return (int)((i + 1) % PEER_HOSTS);
}

/* Registers a server process, so that paxbench pins it and counts its frames. */
void peer_add_server(struct peer_status *status, pid_t pid, int core);

/* Initializes a program and connects it to the service. Set p->pattern and p->host first. May call worker_fail(). */
bool peer_open(const struct peer *peer, struct worker *w, struct program *p);

/* Reports why a lock service that could not start has no results. */
void peer_report_absence(struct bench *b, const char *bench, const struct peer *peer, const struct peer_status *status);

/* Sets the peer's state and the reason for it. Always returns false. */
bool peer_unavailable(struct peer_status *status, enum peer_state state, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

/* A function of a client library, and the pointer that receives its address. */
struct peer_symbol {
	const char *name;
	void *pointer;
};

/* Opens a client library at run time, so that paxbench starts without it. On failure *status has the reason. */
bool peer_load(const char *soname, const char *package, const struct peer_symbol *symbols, size_t n,
	       struct peer_status *status);

#endif
