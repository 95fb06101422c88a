/* SPDX-License-Identifier: Apache-2.0 */
/* network: the links between the simulated hosts. */
#ifndef PAXSHM_TESTS_SIM_NETWORK_H
#define PAXSHM_TESTS_SIM_NETWORK_H

#include "lib/base/base.h"

#define SIM_HOSTS 7u /* host ids are 1 .. SIM_HOSTS */

struct sim;
struct host;
struct client;

enum parcel_kind { PARCEL_HELLO, PARCEL_FRAME, PARCEL_END, PARCEL_OPEN, PARCEL_GONE, PARCEL_RECORDED };

struct parcel { /* something under way to a host, or in its inbox */
	struct parcel *next;
	uint64_t at;         /* when it arrives */
	uint64_t connection; /* it belongs to; of OPEN and GONE the program's id */
	uint8_t kind;
	uint16_t from;
	struct client *client; /* OPEN, GONE */
	uint32_t len;
	unsigned char bytes[];
};

struct pipe { /* one direction of a link */
	struct parcel *head, *tail;
	struct parcel *held; /* in the sender's queue, the oldest first; `at` is since when, by the sender's clock */
	uint64_t last_at;    /* of the youngest parcel that keeps its place */
	unsigned blocked;    /* partitions that stand in the way */
	uint64_t slow_ns;    /* more delay, for a while */
	uint64_t pump_at;
};

struct wiring {              /* both directions */
	uint64_t connection; /* number of the present or last one */
	bool stands;
	bool said_votes[2]; /* in their hellos; [1]: the host with the greater id */
};

void network_start(struct sim *s);
void network_send(struct sim *s, struct host *from, uint16_t to, const void *bytes, size_t len, bool is_held);
void network_push(struct sim *s, const struct host *from, uint16_t to);
void network_forget_held(struct sim *s, uint16_t from, uint16_t to); /* the sender's link has ended */
void network_pump(struct sim *s, uint16_t from, uint16_t to);
void network_ask_for_link(struct sim *s, uint16_t from, uint16_t to);
void network_connect(struct sim *s, uint16_t a, uint16_t b);
void network_reset_if_vote_changed(struct sim *s, const struct host *h, uint16_t other);
void network_reset(struct sim *s, uint16_t a, uint16_t b);
void network_close(struct sim *s, struct host *h, uint16_t other);
void network_host_died(struct sim *s, struct host *h);
void network_block(struct sim *s, uint16_t from, uint16_t to, int more);
void network_drop(struct sim *s);

#endif
