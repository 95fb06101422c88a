/* SPDX-License-Identifier: Apache-2.0 */
/* leases: checks that leases survive a pause of all hosts, and expire on time when the leader is moved. */
#ifndef PAXSHM_TESTS_SIM_LEASES_H
#define PAXSHM_TESTS_SIM_LEASES_H

#include <stdbool.h>
#include <stdint.h>

struct sim;
struct host;

struct sim_leases {
	uint64_t thawed_ns; /* when the last host resumes from a pause of all hosts; 0: there is no pause */
	uint16_t lost;      /* the host that is stopped forever while the leader is moved; 0: none */
	uint64_t lost_ns, move_ns;
};

bool leases_may_grant(const struct sim *s, const struct host *h); /* over half of its lease is left, by its clock */
void leases_check_grant(struct sim *s, const struct host *h);
void leases_check_refusal(struct sim *s, const struct host *h); /* the host has answered "no quorum" */
void leases_check_down(struct sim *s, uint16_t host);

void leases_move_leader(struct sim *s);

/* The pause of all hosts, in the probing stage. */
void leases_pause_all(struct sim *s);
void leases_freeze(struct sim *s, struct host *h, uint64_t until_ns);
bool leases_pause_is_over(struct sim *s);

/* The loss of a host, in the moving stage. */
void leases_lose_host(struct sim *s);
bool leases_lost_host_is_down(struct sim *s);

#endif
