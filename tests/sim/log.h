/* SPDX-License-Identifier: Apache-2.0 */
/* log: what was accepted and chosen in each slot, as the checks of Paxos have seen it. */
#ifndef PAXSHM_TESTS_SIM_LOG_H
#define PAXSHM_TESTS_SIM_LOG_H

#include "lib/base/base.h"

struct sim;
struct host;

struct accepted {
	uint64_t ballot, hash;
	uint32_t voters;
	uint8_t kind;
	bool again;
};

struct log_entry {
	bool chosen;
	uint8_t kind;
	uint32_t len;
	uint64_t hash;
	unsigned char *bytes; /* until the reference has applied it */
	uint64_t state_hash;  /* of tables at this index */
	uint64_t applied_ns;  /* world time at which a leader first had it applied; 0: none has */
	uint64_t voters;      /* as in the reference, at this index */
	unsigned n_accepted;
	struct accepted *accepted; /* ballot by ballot */
};

struct log_entry *log_at(struct sim *s, uint64_t slot); /* valid until the next call */
void log_look(struct sim *s, struct host *h);           /* into an acceptor's memory */
void log_look_at_leader(struct sim *s, struct host *h);
void log_check_voters(struct sim *s, const struct host *h);
void log_apply(struct sim *s); /* what is known to be chosen, to the reference */
void log_check_said(struct sim *s, const struct host *h, const void *frame, size_t len);

#endif
