/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fault: the faults that a storm injects into hosts, links and programs. An injection is one occurrence of a fault. It
 * begins, verifies its effect (dropped packets, stopped or dead processes), lasts for a while, and is undone as an
 * administrator would undo it. If the effect cannot be verified, the run fails as inconclusive.
 *
 * At most one fault of a host or link is active at a time. Faults of programs and kills of agents may overlap it.
 *
 * Call rig_start() and workload_begin() first. A set of hosts has bit n for host n.
 */
#ifndef PAXSHM_TESTS_STORM_FAULT_H
#define PAXSHM_TESTS_STORM_FAULT_H

#include "tests/storm/workload.h"
#include "tests/storm/cut.h"

#define FAULT_KILLS 4 /* the most kills of one agent in FAULT_KILLS_MS; five in 10 s would lose its state */
#define FAULT_KILLS_MS 12000
#define FAULT_GROUP 32 /* the most processes that one fault hits */
#define FAULT_KINDS 48

/* The configuration and current state of a storm. */
struct storm {
	uint64_t random;
	bool netns, leases, starters, spaces, racers;
	unsigned host_lease_ms;
	unsigned leader; /* 0 unless the leader is known for certain */
	unsigned voting; /* the set of voters that can vote: they have kept or regained their state */
	uint64_t kills_ns[RIG_HOSTS + 1][FAULT_KILLS];
	unsigned space_keepers_killed[RIG_HOSTS + 1], stops_missed;
	uint64_t bystander_killed_ns[RIG_HOSTS + 1]; /* the last kill of the site's or another space's agent */
	struct {                                     /* what the kills hit, for the report of kills_test.c */
		unsigned all, in_phase[WORKLOAD_PHASES], waiting_holders;
	} killed;
	struct {
		unsigned all, holders;
		unsigned went_on, waited; /* workers that continued, or waited, while another was stopped */
	} stopped;
};

struct fault;

struct injection {
	const struct fault *fault;
	unsigned victim;   /* the targeted host, or 0 */
	unsigned affected; /* the set of hosts that may get no grants during the fault */
	bool leader;       /* the fault separates the leader from the majority */
	bool quiet;        /* the cluster was healthy when the fault began */
	bool overlapped;   /* another fault was active at the same time */
	bool spares_all;   /* no host is declared down, although some are affected */
	bool is_alone;     /* no other fault may overlap this one */
	unsigned lasts_ms;
	uint64_t begin_ns, injected_ns, end_ns; /* before the injection, after it, and after it was undone */
	/* Only some kinds of fault use the remaining fields. */
	unsigned name;        /* the index of the targeted name (permanent.h) */
	struct process guard; /* that name's guard on the targeted host */
	unsigned host;        /* a host on which the fault hits only another space */
	uint64_t floods;      /* the count of flooding connections before the fault */
	struct cut cut;
	unsigned drops_from, drops_to;
	uint64_t dropped; /* the packets that the cut dropped */
	struct process stopped[FAULT_GROUP];
	unsigned n_stopped;
	unsigned workers[WORKLOAD_WORKERS], n_workers;
	unsigned keeping_locks; /* the set of hosts whose holders were told to keep their locks */
	uint64_t suspensions[RIG_HOSTS + 1], incarnation[RIG_HOSTS + 1]; /* their values before the fault */
	unsigned powered_off;                                            /* the set of hosts that lose power */
	uint32_t era;                                                    /* the era before the power cut */
};

struct fault {
	const char *name;
	bool needs_netns;
	bool can_overlap; /* this fault may be injected during another one */
	bool loses_state; /* a host loses its state */
	bool needs_leases, needs_starters, needs_spaces, needs_racers;
	bool loses_locks; /* the victim's locks become free only when its lease expires */
	unsigned needs_voters;
	bool (*begin)(struct storm *s, struct injection *inj); /* injects the fault, or returns false */
	bool (*proven)(struct injection *inj);
	void (*end)(struct storm *s, struct injection *inj);
};

extern const struct fault faults[];
extern const unsigned n_faults;

const struct fault *fault_find(const char *name);
bool fault_possible(const struct storm *s, const struct fault *f);
/* Injects a fault, verifies its effect, lets it last and undoes it. If `more` is not NULL, it is called once the effect
 * is verified. Returns false if the fault cannot be injected now. */
bool fault_inject(struct storm *s, const struct fault *f, struct injection *ret,
		  void (*more)(struct storm *s, struct injection *inj));

uint64_t fault_up_to(struct storm *s, uint64_t n); /* returns a random number from 0 to n */
uint64_t fault_now_ns(void);

#endif
