/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tap: stands between two hosts, records what they say to each other, and spoils it when told to. A seed
 * decides where: at any byte, or whole pieces as they came, so that frames and records are met entire, too.
 *
 * Everything is in shared memory: a test turns it in its own process, or lets tap_work() do that in another and
 * goes on telling it what to do.
 */
#ifndef PAXSHM_TESTS_CLUSTER_RIGS_TAP_H
#define PAXSHM_TESTS_CLUSTER_RIGS_TAP_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define TAP_RECORD (4u << 20) /* so many bytes are kept of what went through, before any was spoilt */

enum tap_fault {
	TAP_NONE,
	TAP_FLIP,    /* one bit */
	TAP_REPEAT,  /* bytes come twice */
	TAP_DROP,    /* bytes are missing */
	TAP_REORDER, /* bytes come behind those that followed them */
	TAP_CUT,     /* the connection ends in the middle */
	TAP_FAULTS
};

struct tap;

/* Listens at `address` of the loopback and connects each connection on to `target`. */
struct tap *tap_new(const struct sockaddr_in *target);
struct sockaddr_in tap_address(const struct tap *r);
void tap_free(struct tap *r); /* ends its process, too */

/* Passes on what is there, after waiting for at most so long. */
void tap_turn(struct tap *r, int wait_ms);
/* From now on a process of its own does that. */
void tap_work(struct tap *r);

/* The next bytes that pass are spoilt, once. With `fresh`, those of the next connection: somewhere in its first
 * messages. */
void tap_spoil(struct tap *r, enum tap_fault fault, uint64_t seed, bool fresh);
bool tap_has_spoilt(const struct tap *r);

/* Whether these bytes went through. */
bool tap_saw(const struct tap *r, const void *bytes, size_t len);
uint64_t tap_passed(const struct tap *r); /* bytes so far, both ways */

#endif
