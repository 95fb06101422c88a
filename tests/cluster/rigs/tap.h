/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tap: a TCP proxy between two hosts that records their traffic, and corrupts it on request. A seed decides where. A
 * fault hits either a random range of bytes or all that one read returned, so that it also hits whole frames and TLS
 * records.
 *
 * The state is in shared memory, so a test can control the tap while tap_work() runs it in a child process.
 */
#ifndef PAXSHM_TESTS_CLUSTER_RIGS_TAP_H
#define PAXSHM_TESTS_CLUSTER_RIGS_TAP_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define TAP_RECORD (4u << 20) /* how many bytes of the traffic are recorded, before corruption */

enum tap_fault {
	TAP_NONE,
	TAP_FLIP,    /* one bit is flipped */
	TAP_REPEAT,  /* bytes come twice */
	TAP_DROP,    /* bytes are missing */
	TAP_REORDER, /* bytes are swapped with those that follow them */
	TAP_CUT,     /* the connection ends in the middle */
	TAP_FAULTS
};

struct tap;

/* Listens on a free loopback port (see tap_address()), and forwards each connection to `target`. */
struct tap *tap_new(const struct sockaddr_in *target);
struct sockaddr_in tap_address(const struct tap *r);
void tap_free(struct tap *r); /* also kills the process of tap_work() */

/* Forwards the pending bytes, after waiting up to wait_ms for some. */
void tap_turn(struct tap *r, int wait_ms);
/* Starts a child process that calls tap_turn() in a loop. */
void tap_work(struct tap *r);

/* Applies the fault once: to the next bytes that pass, or with `fresh` to the next connection's handshake. */
void tap_inject(struct tap *r, enum tap_fault fault, uint64_t seed, bool fresh);
bool tap_has_injected(const struct tap *r);

bool tap_saw(const struct tap *r, const void *bytes, size_t len);
uint64_t tap_passed(const struct tap *r); /* counts the bytes forwarded so far, in both directions */

#endif
