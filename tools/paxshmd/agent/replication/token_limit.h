/* SPDX-License-Identifier: Apache-2.0 */
/* token_limit: keeps all tokens below those of every later era, and raises that limit. */
#ifndef PAXSHM_TOOLS_PAXSHMD_AGENT_REPLICATION_TOKEN_LIMIT_H
#define PAXSHM_TOOLS_PAXSHMD_AGENT_REPLICATION_TOKEN_LIMIT_H

#include <stdbool.h>
#include <stdint.h>

struct agent;
struct reader;

struct token_limit {
	uint32_t wanted, proposed; /* eras for the token floor */
	uint32_t exhausted;        /* an acquire was refused because the floor had not reached this era */
	uint64_t asked, ask_ns;    /* how often this host has asked for `wanted`; when it asks again */
	uint64_t logged_ns[2];
};

void receive_tokens_low(struct agent *a, struct reader *r);
void receive_reserve(struct agent *a, uint16_t from, struct reader *r);
void receive_reserved(struct agent *a, uint16_t from, struct reader *r);
/* A host must not ask for a range that begins at this token. It asks for more tokens long before. */
bool tokens_exhausted_at(struct agent *a, uint64_t next);
bool tokens_are_refused(const struct agent *a);
bool token_limit_is_durable(struct agent *a); /* leading: on a majority of the current voters; else they are asked */
void token_limit_tick(struct agent *a);

#endif
