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

bool leases_may_grant(const struct sim *s, const struct host *h); /* over half of the host's lease is left */
void leases_check_grant(struct sim *s, const struct host *h);
void leases_check_refusal(struct sim *s, const struct host *h); /* is called when `h` answers "no quorum" */
void leases_check_down(struct sim *s, uint16_t host);

void leases_move_leader(struct sim *s);

/* Pausing all hosts at once, in STAGE_PROBING. */
void leases_pause_all(struct sim *s);
void leases_freeze(struct sim *s, struct host *h, uint64_t until_ns);
bool leases_pause_is_over(struct sim *s);

/* Losing one host while leadership is handed over repeatedly, in STAGE_MOVING. */
void leases_lose_host(struct sim *s);
bool leases_lost_host_is_down(struct sim *s);

#endif
