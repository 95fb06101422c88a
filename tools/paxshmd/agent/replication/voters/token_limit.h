/* SPDX-License-Identifier: Apache-2.0 */
/* token_limit: keeps all tokens below those of every later era, and raises that limit. */
#ifndef PAXSHM_TOOLS_PAXSHMD_AGENT_REPLICATION_VOTERS_TOKEN_LIMIT_H
#define PAXSHM_TOOLS_PAXSHMD_AGENT_REPLICATION_VOTERS_TOKEN_LIMIT_H

#include <stdint.h>

struct agent;
struct reader;

struct token_limit {
	uint32_t wanted, proposed; /* eras for the token floor */
	uint32_t exhausted;        /* an acquire was refused because the floor had not reached this era */
	uint64_t asked, ask_ns;    /* how often this host has asked for `wanted`, and when it asks again */
	uint64_t logged_ns[2];
};

void receive_tokens_low(struct agent *a, struct reader *r);
void receive_reserve(struct agent *a, uint16_t from, struct reader *r);
void receive_reserved(struct agent *a, uint16_t from, struct reader *r);
/* Returns true if this host must not ask for a range of tokens that begins at `next`, because the era's tokens are used
 * up. Long before that, it makes this host ask for the next era to be reserved. */
bool tokens_exhausted_at(struct agent *a, uint64_t next);
bool tokens_are_refused(const struct agent *a);
/* On the leader: returns whether a majority of the current voters has the reserved era on disk. Asks the voters that
 * have not confirmed it. */
bool token_limit_is_durable(struct agent *a);
void token_limit_tick(struct agent *a);

#endif
