/* SPDX-License-Identifier: Apache-2.0 */
/* eras: what outlives a cluster whose hosts have all lost their memory: their disks and configurations, and what the
 * oracle has seen of each era. */
#ifndef PAXSHM_TESTS_SIM_ERAS_H
#define PAXSHM_TESTS_SIM_ERAS_H

#include "tools/paxshmd/agent.h"

#define SIM_ERAS 256u

struct sim;
struct host;
struct log_entry;

struct era_log { /* [slot - era_begin()] */
	struct log_entry *entry;
	uint64_t n, cap;
};

/* ---- disks.c ---- */

#define DISK_IMAGES 8u

struct disk {
	struct agent_era_file record;             /* what the next state of its host finds */
	struct agent_era_file image[DISK_IMAGES]; /* earlier records: [n % DISK_IMAGES] */
	unsigned n_images;
	bool bootstrap;       /* paxshmd is started with that option */
	uint64_t fails_until; /* it is full, or read-only */
	unsigned failures;    /* of the last writes, in a row */

	bool writes; /* one is under way: */
	struct agent_era_file written;
	uint64_t done_ns;
	uint64_t n_writes, writer; /* its number; which agent of the host waits for the answer */

	/* what the oracle has seen: the last era in which a state of this host voted, and 1; 0: none did */
	uint32_t voted, voted_before; /* before: the present state is left out */
};

struct disks {
	uint64_t version;     /* of the latest list of voters that any disk has had */
	uint64_t stands_ns;   /* since when too few voters have a record, and nobody leads; 0: that is not so */
	bool some_lost;       /* a disk was, or its record */
	bool founder_is_lost; /* it began to vote, and lost its state before it had a record */

	uint32_t reserved_era; /* the latest one whose tokens a voter has begun to reserve */

	uint64_t history;           /* with which the last era began */
	bool history_is_kept;       /* a majority of the voters has had it on disk */
	bool founding_is_forgotten; /* before that, an era began with another one */
};

void disk_init(struct sim *s, struct host *h);
uint64_t disk_first_start_ns(struct sim *s, const struct host *h);
void disk_read(struct sim *s, struct host *h, bool fresh); /* what keeper and reactor tell an agent that starts */
void disk_write(struct sim *s, struct host *h, const struct agent_action *a);
void disk_written(struct sim *s, struct host *h, uint64_t number); /* it has done what it was told, or not */
void disk_state_lost(struct sim *s, struct host *h);

/* Faults. Those that take a disk away take the memory, too. False: not now, for paxshm does not promise to stand it. */
void disk_fail(struct sim *s, struct host *h);
bool disk_lose(struct sim *s, struct host *h);
bool disk_put_back(struct sim *s, struct host *h);

void disk_check_vote(struct sim *s, struct host *h);           /* it has got a vote in this step */
void disk_check_own_vote(struct sim *s, const struct host *h); /* and no leader gave it */
void disks_voter_added(struct sim *s, uint64_t nonce);         /* this state is given a vote with a new list */
void disks_founded(struct sim *s, uint64_t history);           /* the first command of an era is chosen */
/* it missed the founding, and the list has changed since */
bool disk_founds_apart(const struct sim *s, const struct host *h);
/* its tables are of a founding that the voters forgot */
bool disk_is_left_over(const struct sim *s, const struct host *h);
void disk_remove_left_over(struct sim *s, struct host *h); /* its record, if that is of such a founding */
bool disk_knows_votes(const struct host *h);               /* in which eras it may have voted */
bool disks_know_history(const struct sim *s);              /* the founding is over, also on the disks */
bool disks_too_few(const struct sim *s);                   /* no majority of the voters could begin an era */
bool disks_wait_for_person(struct sim *s);                 /* and nobody has led for as long as that would take */
uint64_t disks_retry_ns(const struct sim *s); /* by then every write has ended, and those that failed are repeated */

/* ---- desired_voters.c ---- */

struct wish_file { /* the voters of a configuration */
	uint16_t voters[PAXOS_VOTERS_MAX];
	uint32_t n;
};

#define WISHES_KEPT 4u

struct wished {
	struct wish_file now;                  /* as the configurations have it, or will soon */
	struct wish_file earlier[WISHES_KEPT]; /* [n % WISHES_KEPT] */
	unsigned n_earlier;
};

void wishes_init(struct sim *s);
void wishes_make(struct sim *s);                                   /* chooses another list */
void wishes_tell(struct sim *s, struct host *h);                   /* its configuration is given that */
void wishes_other_file(struct sim *s, struct host *h);             /* or an earlier one, or one that has lost its end */
bool wishes_fulfilled(const struct sim *s, char *why, size_t cap); /* all hosts have it in force */

#endif
