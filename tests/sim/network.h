/* SPDX-License-Identifier: Apache-2.0 */
/* network: the links between the simulated hosts. */
#ifndef PAXSHM_TESTS_SIM_NETWORK_H
#define PAXSHM_TESTS_SIM_NETWORK_H

#include "lib/base/base.h"

#define SIM_HOSTS 7u /* host ids are 1 .. SIM_HOSTS */

struct sim;
struct host;
struct client;

enum packet_kind { PACKET_HELLO, PACKET_FRAME, PACKET_END, PACKET_OPEN, PACKET_GONE, PACKET_RECORDED };

struct packet { /* an event on its way to a host, or in its inbox */
	struct packet *next;
	uint64_t at;         /* when it arrives */
	uint64_t connection; /* number of its connection; for PACKET_OPEN and PACKET_GONE, the program's id */
	uint8_t kind;
	uint16_t from;
	struct client *client; /* for PACKET_OPEN and PACKET_GONE */
	uint32_t len;
	unsigned char bytes[];
};

struct pipe { /* one direction of a link */
	struct packet *head, *tail;
	struct packet *held; /* frames held back for batching, oldest first; `at` is the sender's time of queueing */
	uint64_t last_at;    /* arrival time of the last packet that is delivered in order */
	unsigned blocked;    /* how many partitions block this direction */
	uint64_t slow_ns;    /* temporary extra delay */
	uint64_t pump_at;
};

struct link_state {          /* the state that both directions of a link share */
	uint64_t connection; /* number of the current or last connection */
	bool is_up;
	bool said_votes[2]; /* whether each side's hello said that it votes; [1]: the host with the greater id */
};

void network_start(struct sim *s);
void network_send(struct sim *s, struct host *from, uint16_t to, const void *bytes, size_t len, bool is_held);
void network_push(struct sim *s, const struct host *from, uint16_t to);
void network_forget_held(struct sim *s, uint16_t from, uint16_t to); /* drops held frames when the link ends */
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
