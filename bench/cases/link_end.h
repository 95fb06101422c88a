/* SPDX-License-Identifier: Apache-2.0 */
/*
 * link_end: one end of a link between two hosts. It runs the agents' own link and event loop code without an agent. The
 * near end sends frames, and the far end echoes them. Both ends can either sleep or poll while they wait.
 *
 * Links are encrypted with a fixed, public key: it costs as much as a secret one, and needs no file.
 */
#ifndef PAXSHM_BENCH_CASES_LINK_END_H
#define PAXSHM_BENCH_CASES_LINK_END_H

#include <stdint.h>

#include "net/address.h"

struct link_end;

struct link_end_plan {
	uint16_t number; /* identifies this sender, from 0; must be unique at its far end */
	bool encrypted;
	bool awake; /* neither end sleeps while it waits */
	bool rdma;  /* the link must use RDMA */
};

/* Resolves "HOST:PORT" or "[ADDRESS]:PORT". With `passive` it also accepts "PORT", and gives addresses to listen at.
 * Returns their number, or prints an error and returns 0. */
unsigned link_end_addresses(const char *text, bool passive, union address ret[ADDRESSES_MAX]);

/* Accepts links on these listening sockets, and echoes their frames. It returns only after printing an error. */
void link_end_answer(const int *fds, unsigned n);

/* Creates the sending end of a link to `to`. Returns NULL on failure. */
struct link_end *link_end_new(const union address to[ADDRESSES_MAX], const struct link_end_plan *plan);
/* Sends a frame of 200 bytes and waits for its echo, after connecting if necessary. Returns false if the link breaks,
 * or no answer comes for ten seconds. */
bool link_end_ask(struct link_end *e);
const char *link_end_why(const struct link_end *e); /* describes the last failure of the link */
void link_end_free(struct link_end *e);             /* accepts NULL */

#endif
