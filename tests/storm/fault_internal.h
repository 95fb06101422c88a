/* SPDX-License-Identifier: Apache-2.0 */
/* fault_internal: what the fault_*.c files share. Each file has the functions that begin, verify and undo some kinds of
 * fault. fault.c lists them in one table and runs them. */
#ifndef PAXSHM_TESTS_STORM_FAULT_INTERNAL_H
#define PAXSHM_TESTS_STORM_FAULT_INTERNAL_H

#include "tests/storm/fault.h"

#define FAULT_SHORT_MS 300
#define FAULT_ELECTION_MS 600 /* a leader that is away for this long is replaced */

typedef bool fault_begin(struct storm *s, struct injection *inj);
typedef bool fault_proof(struct injection *inj);
typedef void fault_end(struct storm *s, struct injection *inj);

/* ---- fault.c ---- */

void fault_nap_ms(uint64_t ms);
unsigned fault_all(void); /* returns the set of all hosts */
unsigned fault_members(unsigned set);
unsigned fault_one_of(struct storm *s, unsigned set); /* returns a random member of a non-empty set */
unsigned fault_some_host(struct storm *s);            /* chooses the leader half of the time */
/* Records the host that a fault targets, and whether it is the leader. That host may get no grants meanwhile. */
void fault_set_victim(struct storm *s, struct injection *inj, unsigned victim);
void fault_now_begins(struct storm *s, struct injection *inj); /* records the start, and chooses a duration */

/* ---- links ---- */

fault_begin fault_isolate, fault_deafen, fault_mute, fault_part_leader_and_one, fault_halve, fault_bridge,
	fault_lose_some;
fault_proof fault_links_dropped;
fault_end fault_links_heal;

/* Starts dropping the packets that inj->cut selects. The fault counts as effective once it has dropped a packet from a
 * host in `drops_from`, and one to a host in `drops_to`. */
bool fault_cut_now(struct storm *s, struct injection *inj, unsigned drops_from, unsigned drops_to);

/* ---- processes that stop ---- */

fault_begin fault_stop_agent, fault_stop_agent_and_keeper, fault_freeze, fault_stop_programs;
fault_proof fault_all_stopped;
fault_end fault_all_go_on;

void fault_to_stop(struct injection *inj, struct process p);
bool fault_all_live(const struct injection *inj); /* whether all processes in inj->stopped are alive */
void fault_stop_now(struct storm *s, struct injection *inj);
void fault_pause_workers_of(struct injection *inj, unsigned host);
unsigned fault_some_program(struct storm *s); /* returns a random worker, but no WORKLOAD_PROBE */
/* Stops a worker while it holds a lock, on `host` (0: any host). Returns false if it finds none in time. */
bool fault_catch_owner(struct storm *s, struct injection *inj, unsigned host);

/* ---- leases that end ---- */

fault_begin fault_isolate_past_lease, fault_stop_agent_past_lease, fault_stop_all_agents;
fault_end fault_heal_past_lease, fault_agent_goes_on_past_lease, fault_all_agents_go_on;

/* Makes the workers of this host keep their locks until the lease ends. Returns false if none gets a lock in time. */
bool fault_keep_locks(struct injection *inj, unsigned host);
void fault_release_locks(struct injection *inj);

/* ---- programs and agents that end ---- */

fault_begin fault_kill_programs, fault_kill_agent, fault_reload, fault_move_leader;
fault_proof fault_gone, fault_all_gone, fault_agent_gone, fault_leader_moved;
fault_end fault_start_programs_again, fault_agent_is_back, fault_nothing_to_undo;

void fault_start_workers(struct injection *inj);
/* Returns whether host n's agent can be killed again without losing the agent state. If so, it counts the kill. */
bool fault_may_kill_agent(struct storm *s, unsigned n);

/* ---- workers that are killed at any instruction ---- */

fault_begin fault_kill_racers, fault_stop_racer;
fault_end fault_others_race_on;

/* ---- names that lose their programs ---- */

fault_begin fault_kill_named;
fault_end fault_restart_names;

/* ---- starters and permanent names ---- */

fault_begin fault_kill_starter, fault_kill_guard, fault_kill_permanent, fault_lose_named_hosts, fault_stop_name,
	fault_delay_requests, fault_miss_stop;
fault_proof fault_was_answered;
fault_end fault_name_has_moved, fault_requests_arrive, fault_return_after_stop;

/* ---- a site with spaces ---- */

fault_begin fault_kill_site_agent, fault_kill_hostile_agent, fault_stop_site_agents, fault_stop_hostile_space,
	fault_kill_space_keeper, fault_flood;
fault_proof fault_is_flooded;
fault_end fault_death_is_logged, fault_site_agents_go_on, fault_hostile_space_goes_on, fault_space_is_back,
	fault_come_through_flood;

/* ---- hosts that lose their state ---- */

fault_begin fault_kill_host, fault_leave_programs_alone, fault_kill_daemons, fault_stop_host;
fault_proof fault_left_alone;
fault_end fault_reboot_host, fault_restart_and_resume, fault_restart_daemons, fault_start_host_again;

void fault_forget_kills(struct storm *s, unsigned host); /* resets the count of agent kills for a new keeper */

/* ---- a majority that loses its state ---- */

fault_begin fault_power_of_all, fault_power_of_most, fault_most_keepers_end;
fault_end fault_power_is_back;

#endif
