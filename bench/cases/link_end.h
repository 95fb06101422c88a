/* SPDX-License-Identifier: Apache-2.0 */
/*
 * link_end: one end of a link between two hosts, without an agent: the agents' own code for links and for waiting, so
 * that what is measured is what they use. One end asks, the far one sends each frame back. Both also do so when they
 * stay awake all the time.
 *
 * Links are encrypted with a fixed, public key: it costs as much as a secret one, and needs no file.
 *
 * Used by: link.
 */
#ifndef PAXSHM_BENCH_CASES_LINK_END_H
#define PAXSHM_BENCH_CASES_LINK_END_H

#include <stdbool.h>
#include <stdint.h>

#include "net/address.h"

struct link_end;

struct link_end_plan {
	uint16_t number; /* from 0: of those that ask the same far end, each has another one */
	bool encrypted;
	bool awake; /* neither end sleeps while it waits */
	bool rdma;  /* encrypted, too */
};

/* "HOST:PORT", "[ADDRESS]:PORT"; `passive`: also "PORT", and where to listen. How many addresses of ret, or 0 and a
 * line on standard error. */
unsigned link_end_addresses(const char *text, bool passive, union address ret[ADDRESSES_MAX]);

/* Answers at these sockets, which listen, until the process is ended. Only returns when it cannot, with a line on
 * standard error. */
void link_end_answer(const int *fds, unsigned n);

/* NULL: no memory. */
struct link_end *link_end_new(const union address to[ADDRESSES_MAX], const struct link_end_plan *plan);
/* A frame of 200 bytes there and back; connects first where there is no link. False: nobody answered for ten seconds,
 * or the link broke. */
bool link_end_ask(struct link_end *e);
const char *link_end_why(const struct link_end *e); /* what happened last */
void link_end_free(struct link_end *e);             /* NULL is fine */

#endif
