/* SPDX-License-Identifier: Apache-2.0 */
/*
 * relay: stands between two hosts, records what they say to each other, and spoils it when told to. A seed
 * decides where: at any byte, or whole pieces as they came, so that frames and records are met entire, too.
 *
 * Everything is in shared memory: a test turns it in its own process, or lets relay_work() do that in another and
 * goes on telling it what to do.
 */
#ifndef PAXSHM_TESTS_CLUSTER_RELAY_H
#define PAXSHM_TESTS_CLUSTER_RELAY_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define RELAY_RECORD (4u << 20) /* so many bytes are kept of what went through, before any was spoilt */

enum relay_fault {
	RELAY_NONE,
	RELAY_FLIP,    /* one bit */
	RELAY_REPEAT,  /* bytes come twice */
	RELAY_DROP,    /* bytes are missing */
	RELAY_REORDER, /* bytes come behind those that followed them */
	RELAY_CUT,     /* the connection ends in the middle */
	RELAY_FAULTS
};

struct relay;

/* Listens at `address` of the loopback and connects each connection on to `target`. */
struct relay *relay_new(const struct sockaddr_in *target);
struct sockaddr_in relay_address(const struct relay *r);
void relay_free(struct relay *r); /* ends its process, too */

/* Passes on what is there, after waiting for at most so long. */
void relay_turn(struct relay *r, int wait_ms);
/* From now on a process of its own does that. */
void relay_work(struct relay *r);

/* The next bytes that pass are spoilt, once. With `fresh`, those of the next connection: somewhere in its first
 * messages. */
void relay_spoil(struct relay *r, enum relay_fault fault, uint64_t seed, bool fresh);
bool relay_has_spoilt(const struct relay *r);

/* Whether these bytes went through. */
bool relay_saw(const struct relay *r, const void *bytes, size_t len);
uint64_t relay_passed(const struct relay *r); /* bytes so far, both ways */

#endif
