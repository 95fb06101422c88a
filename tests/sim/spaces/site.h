/* SPDX-License-Identifier: Apache-2.0 */
/* site: the state of the simulated site (README.md). Each C file calls only those that are listed before it here. */
#ifndef PAXSHM_TESTS_SIM_SPACES_SITE_H
#define PAXSHM_TESTS_SIM_SPACES_SITE_H

#include "lib/base/base.h"
#include "tools/paxshmd/spaces/ledger/space_ledger.h"

#define HOSTS 7u  /* host ids are 1 .. HOSTS */
#define SPACES 8u /* space ids are 1 .. SPACES */
#define QUEUE 48u
#define NO_VOTE UINT32_MAX

#define EACH_HOST(h) for (struct host *h = site.hosts + 1; h <= site.hosts + HOSTS; h++)
#define EACH_OF(h, set) \
	EACH_HOST(h) \
		if (has(set, h))
#define EACH_SPACE(space) for (uint64_t space = 1; space <= SPACES; space++)

typedef uint32_t host_set; /* bit i: host i */

/* The voters of a space. */
struct list {
	host_set voters;
	uint64_t version;
};

struct space_files {
	bool has_era_file, has_mark;
	uint32_t era, locks;
	struct list list;
};

/* The in-memory state of a space's agent on one host. */
struct instance {
	uint32_t generation, locks; /* generation 0: the space does not run on this host */
	bool founds;                /* it will bootstrap, and has not written its founding mark yet */
	uint32_t vote;              /* the era in which it votes, or NO_VOTE */
	uint32_t slot;              /* the last slot that it knows */
	struct list list;
};

struct batch {
	bool is_used;
	uint64_t complete_for;
	host_set voters;
	struct space_batch_entry at[SPACES + 1]; /* indexed by space; generation 0: no entry */
};

struct queue {
	struct frame {
		size_t len;
		unsigned char bytes[40 + SPACES * (SPACE_RECORD_BYTES + 1)];
	} at[QUEUE];
	unsigned first, n;
	bool is_stalled;
};

struct host {
	uint16_t id;
	bool is_up;
	host_set configured;
	uint32_t configured_locks;
	unsigned side; /* its side of a network partition */

	/* The site's agent. */
	struct space_ledger *ledger; /* NULL: the host is off */
	uint64_t tick_ns;
	host_set current, links;
	bool knows_history;
	uint64_t ballot;
	uint16_t leader;
	struct queue from[HOSTS + 1];

	/* The keeper. */
	struct batch wanted, writing, answer;
	uint64_t seeded; /* the last space in `writing` whose files are on disk */
	bool disk_hangs;
	struct instance instances[SPACES + 1];

	struct disk {
		struct batch ledger;
		struct space_files files[SPACES + 1];
	} disk;
};

/* What has happened to a space, for the checks. */
struct past {
	uint64_t token;
	host_set voters; /* hosts that have voted in any era */
	uint32_t grants, decided_generation, done_generation, removed_generation;
	struct decided {
		bool is_known;
		uint32_t locks;
	} generations[256];
	bool has_voted[HOSTS + 1][256]; /* [host][era]: that host's vote has counted towards a grant */
};

#define MARKS(X) \
	X(GRANT, "grants") \
	X(FOUNDED_BY_MAJORITY, "spaces founded while a voter was off") \
	X(UNRECORDED, "spaces that a keeper found without a record") \
	X(REMOVED, "removals") \
	X(RESIZED, "resizes") \
	X(FOUNDED_AGAIN, "foundings after a removal") \
	X(NEW_ERA, "new eras") \
	X(REJOIN, "votes returned") \
	X(CUT_IN_WRITE, "power cuts during a write") \
	X(NEW_DISK, "new disks") \
	X(NEW_LIST, "lists of voters") \
	X(OBSERVER_STOPS, "spaces that an observer stopped on order")
#define MARK_NAME(name, text) MARK_##name,
enum mark { MARKS(MARK_NAME) MARKS_END };

extern struct site {
	uint64_t seed, random, now_ns;
	bool traces;
	struct host hosts[HOSTS + 1];
	host_set connected[HOSTS + 1];
	host_set current, desired;
	host_set known; /* hosts that have confirmed the current voters to the leader */
	uint64_t ballot;
	uint16_t leader;
	struct past past[SPACES + 1];
	struct space_verdict verdict; /* the last answer that any host got to a request about a space */
} site;
extern uint64_t marks[MARKS_END]; /* coverage counters, summed over all seeds */

static inline uint32_t pick(uint32_t n)
{
	return (uint32_t)(random_next(&site.random) % n);
}

static inline struct host *pick_host(void)
{
	return &site.hosts[1 + pick(HOSTS)];
}

static inline host_set set_of(const struct host *h)
{
	return 1u << h->id;
}

static inline bool has(host_set set, const struct host *h)
{
	return set & set_of(h);
}

static inline bool is_majority(host_set some, host_set of)
{
	return 2 * __builtin_popcount(some & of) > __builtin_popcount(of);
}

static inline host_set reach_of(const struct host *h)
{
	return site.connected[h->id] | set_of(h);
}

/* Returns the next set of voters on the way from `now` to `desired`: it adds one missing voter, or else removes one. */
static inline host_set next_list(host_set now, host_set desired)
{
	host_set differ = desired & ~now ? desired & ~now : now & ~desired;

	return now ^ (differ & -differ);
}

/* ---- checks.c ---- */

void trace(const char *format, ...) __attribute__((format(printf, 1, 2)));
_Noreturn void fail(const char *format, ...) __attribute__((format(printf, 1, 2)));
void check_new_vote(const struct host *h, uint64_t space, uint32_t era);
void check_seed(const struct host *h, const struct space_record *record, bool founds);
void check_grant(uint64_t space, uint64_t token, uint32_t generation);
void check_replaced(const struct space_record *before); /* is called when a leader creates a new generation */
void check_verdict(const struct space_verdict *v);
void check_leader_knows(const struct space_record *record);
void check_complete(const struct host *h);
void check_converged(void);

/* ---- cluster.c: the spaces' own clusters ---- */

void instance_start(struct host *h, const struct space_record *record, bool founds);
void instance_stop(struct host *h, uint64_t space);
void instance_step(struct host *h, uint64_t space);

/* ---- keeper.c ---- */

struct space_record keeper_record(const struct host *h, uint64_t space); /* the record on the host's disk */
void keeper_boot(struct host *h);
void keeper_reload(struct host *h);
void keeper_take(struct host *h, const struct ledger_action *write);
void keeper_start(struct host *h, const struct space_record *record);
void keeper_step(struct host *h);
/* Return the keeper's IPC_LEDGER or IPC_RECORDED message, valid until the next call; NULL if none is pending. */
const struct space_batch *keeper_ledger(struct host *h);
const struct space_batch *keeper_answer(struct host *h);

/* ---- network.c ---- */

struct voter_list voters_of(host_set set);
void network_send(const struct host *from, uint16_t to, const void *bytes, size_t len);
void network_cut(const struct host *a, const struct host *b); /* breaks a link; each host notices later */

/* ---- host.c ---- */

void host_boot(struct host *h);
void host_power_off(struct host *h);
void host_restart_agent(struct host *h);
void host_ask(struct host *h, const struct space_question *question);
void host_step(struct host *h); /* passes the keeper's answer and the time to the ledger */
void host_connect(struct host *a, struct host *b);
void host_notice_cut(struct host *h, const struct host *peer);
void host_receive(struct host *h, const struct host *from, bool is_faulty);
void host_stand(struct host *h); /* tries to become the site's leader */
void host_follow(struct host *h);
void host_change_voters(void);

/* ---- play.c ---- */

void play(uint64_t seed, bool traces); /* exits with 1 if a check fails */

#endif
