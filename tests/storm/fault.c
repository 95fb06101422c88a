/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tests/storm/fault_internal.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "lib/base/base.h"

#define RELAY_CHOSEN "event=relay.chosen host="
#define LONG_MS 1300

uint64_t fault_up_to(struct storm *s, uint64_t n)
{
	return random_next(&s->random) % (n + 1);
}

uint64_t fault_now_ns(void)
{
	return paxshm_deadline_ms(0);
}

void fault_nap_ms(uint64_t ms)
{
	struct timespec left = { .tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000) * 1000000 };

	while (nanosleep(&left, &left) < 0 && errno == EINTR)
		;
}

/* ---- choosing victims ---- */

unsigned fault_all(void)
{
	return ((1u << rig->n) - 1) << 1;
}

unsigned fault_members(unsigned set)
{
	return (unsigned)__builtin_popcount(set);
}

unsigned fault_one_of(struct storm *s, unsigned set)
{
	unsigned skip = (unsigned)fault_up_to(s, fault_members(set) - 1);

	while (skip--)
		set &= set - 1;
	return (unsigned)__builtin_ctz(set);
}

/* Returns the relay that this leader has chosen last, according to its log, or 0. */
static unsigned relay_of(unsigned leader)
{
	FILE *log = leader ? fopen(rig->host[leader].log, "re") : NULL;
	char line[4096], *event;
	unsigned relay = 0;

	while (log && fgets(line, sizeof(line), log))
		if ((event = strstr(line, RELAY_CHOSEN)))
			relay = (unsigned)strtoul(event + strlen(RELAY_CHOSEN), NULL, 10);
	if (log)
		fclose(log);
	return relay;
}

/* Chooses the leader with a chance of 1/2, its relay (if any) with 1/4, and otherwise a random host. */
unsigned fault_some_host(struct storm *s)
{
	unsigned relay = relay_of(s->leader), any = fault_one_of(s, fault_all());
	uint64_t which = fault_up_to(s, 3);

	if (s->leader && which < 2)
		return s->leader;
	return relay && which == 2 ? relay : any;
}

/* Chooses the fault's duration. Most are short, but a fault that hits the leader lasts long enough for an election. In
 * a storm that lets leases expire, one in four outlasts a host's lease. */
static void choose_time(struct storm *s, struct injection *inj)
{
	inj->lasts_ms = (unsigned)fault_up_to(s, fault_up_to(s, 1) ? FAULT_SHORT_MS : LONG_MS);
	if (inj->leader)
		inj->lasts_ms = MAX(inj->lasts_ms, FAULT_ELECTION_MS);
	if (s->leases && fault_up_to(s, 3) == 0)
		inj->lasts_ms += s->host_lease_ms;
}

void fault_set_victim(struct storm *s, struct injection *inj, unsigned victim)
{
	inj->victim = victim;
	inj->affected = 1u << victim;
	inj->leader = victim == s->leader;
}

void fault_now_begins(struct storm *s, struct injection *inj)
{
	choose_time(s, inj);
	inj->begin_ns = fault_now_ns();
}

/* ---- the table of faults ---- */

const struct fault faults[] = {
	{ "a host is cut off", .needs_netns = true, .begin = fault_isolate, .proven = fault_links_dropped,
	  .end = fault_links_heal },
	{ "a host hears nothing", .needs_netns = true, .begin = fault_deafen, .proven = fault_links_dropped,
	  .end = fault_links_heal },
	{ "a host is not heard", .needs_netns = true, .begin = fault_mute, .proven = fault_links_dropped,
	  .end = fault_links_heal },
	{ "leader and one follower", .needs_netns = true, .begin = fault_part_leader_and_one,
	  .proven = fault_links_dropped, .end = fault_links_heal },
	{ "two halves", .needs_netns = true, .begin = fault_halve, .proven = fault_links_dropped,
	  .end = fault_links_heal },
	{ "a bridge between halves", .needs_netns = true, .needs_voters = 5, .begin = fault_bridge,
	  .proven = fault_links_dropped, .end = fault_links_heal },
	{ "packets get lost", .needs_netns = true, .begin = fault_lose_some, .proven = fault_links_dropped,
	  .end = fault_links_heal },
	{ "agent stopped", .begin = fault_stop_agent, .proven = fault_all_stopped, .end = fault_all_go_on },
	{ "keeper, agent stopped", .begin = fault_stop_agent_and_keeper, .proven = fault_all_stopped,
	  .end = fault_all_go_on },
	{ "a whole host stopped", .begin = fault_freeze, .proven = fault_all_stopped, .end = fault_all_go_on },
	{ "programs stopped", .can_overlap = true, .begin = fault_stop_programs, .proven = fault_all_stopped,
	  .end = fault_all_go_on },
	{ "programs killed", .can_overlap = true, .begin = fault_kill_programs, .proven = fault_all_gone,
	  .end = fault_start_programs_again },
	{ "a program with a name killed", .can_overlap = true, .begin = fault_kill_named, .proven = fault_gone,
	  .end = fault_restart_names },
	{ "a host is cut off past its lease", .needs_netns = true, .needs_leases = true, .loses_locks = true,
	  .begin = fault_isolate_past_lease, .proven = fault_links_dropped, .end = fault_heal_past_lease },
	{ "agent stopped past its lease", .needs_leases = true, .loses_locks = true,
	  .begin = fault_stop_agent_past_lease, .proven = fault_all_stopped, .end = fault_agent_goes_on_past_lease },
	{ "all agents stopped past leases", .needs_leases = true, .begin = fault_stop_all_agents,
	  .proven = fault_all_stopped, .end = fault_all_agents_go_on },
	{ "the leader moves", .begin = fault_move_leader, .proven = fault_leader_moved, .end = fault_nothing_to_undo },
	{ "SIGHUP", .can_overlap = true, .begin = fault_reload, .proven = fault_agent_gone,
	  .end = fault_agent_is_back },
	{ "agent killed", .can_overlap = true, .begin = fault_kill_agent, .proven = fault_agent_gone,
	  .end = fault_agent_is_back },
	{ "a whole host killed", .loses_state = true, .begin = fault_kill_host, .proven = fault_all_gone,
	  .end = fault_reboot_host },
	{ "a host gone, programs left", .loses_state = true, .loses_locks = true, .begin = fault_leave_programs_alone,
	  .proven = fault_left_alone, .end = fault_restart_and_resume },
	{ "a host gone, programs run", .loses_state = true, .needs_leases = true, .loses_locks = true,
	  .begin = fault_kill_daemons, .proven = fault_gone, .end = fault_restart_daemons },
	{ "a host told to end", .loses_state = true, .begin = fault_stop_host, .proven = fault_gone,
	  .end = fault_start_host_again },
	{ "power cut of all hosts", .loses_state = true, .needs_leases = true, .begin = fault_power_of_all,
	  .proven = fault_all_gone, .end = fault_power_is_back },
	{ "power cut of most voters", .loses_state = true, .needs_leases = true, .begin = fault_power_of_most,
	  .proven = fault_all_gone, .end = fault_power_is_back },
	{ "power cut that programs outlive", .loses_state = true, .needs_leases = true, .begin = fault_most_keepers_end,
	  .proven = fault_gone, .end = fault_power_is_back },
	{ "starter killed", .needs_starters = true, .can_overlap = true, .begin = fault_kill_starter,
	  .proven = fault_gone, .end = fault_restart_names },
	{ "guard or standby killed", .needs_starters = true, .can_overlap = true, .begin = fault_kill_guard,
	  .proven = fault_gone, .end = fault_nothing_to_undo },
	{ "permanent program killed", .needs_starters = true, .can_overlap = true, .begin = fault_kill_permanent,
	  .proven = fault_gone, .end = fault_nothing_to_undo },
	{ "a name's hosts vanish", .needs_starters = true, .loses_locks = true, .begin = fault_lose_named_hosts,
	  .proven = fault_all_stopped, .end = fault_name_has_moved },
	{ "a name is stopped", .needs_starters = true, .can_overlap = true, .begin = fault_stop_name,
	  .proven = fault_was_answered, .end = fault_nothing_to_undo },
	{ "requests come after a stop", .needs_starters = true, .begin = fault_delay_requests,
	  .proven = fault_all_stopped, .end = fault_requests_arrive },
	{ "a host misses a stop", .needs_starters = true, .begin = fault_miss_stop, .proven = fault_all_stopped,
	  .end = fault_return_after_stop },
	{ "site's agent killed", .needs_spaces = true, .can_overlap = true, .begin = fault_kill_site_agent,
	  .proven = fault_gone, .end = fault_death_is_logged },
	{ "all site's agents stopped", .needs_spaces = true, .begin = fault_stop_site_agents,
	  .proven = fault_all_stopped, .end = fault_site_agents_go_on },
	{ "other space's agent killed", .needs_spaces = true, .can_overlap = true, .begin = fault_kill_hostile_agent,
	  .proven = fault_gone, .end = fault_death_is_logged },
	{ "other space stopped", .needs_spaces = true, .begin = fault_stop_hostile_space, .proven = fault_all_stopped,
	  .end = fault_hostile_space_goes_on },
	{ "space's keeper killed", .needs_spaces = true, .loses_state = true, .loses_locks = true,
	  .begin = fault_kill_space_keeper, .proven = fault_gone, .end = fault_space_is_back },
	{ "agent killed in a flood", .needs_spaces = true, .begin = fault_flood, .proven = fault_is_flooded,
	  .end = fault_come_through_flood },
	{ "racers killed", .needs_racers = true, .can_overlap = true, .begin = fault_kill_racers,
	  .proven = fault_all_gone, .end = fault_start_programs_again },
	{ "racer stopped", .needs_racers = true, .begin = fault_stop_racer, .proven = fault_all_stopped,
	  .end = fault_others_race_on },
};
const unsigned n_faults = ARRAY_LEN(faults);

const struct fault *fault_find(const char *name)
{
	unsigned i = 0;

	while (i < n_faults && strcmp(faults[i].name, name) != 0)
		i++;
	cr_assert_lt(i, n_faults, "no fault is called \"%s\"", name);
	return &faults[i];
}

bool fault_possible(const struct storm *s, const struct fault *f)
{
	return (s->netns || !f->needs_netns) && (s->leases || !f->needs_leases) &&
	       (s->starters || !f->needs_starters) && (s->spaces || !f->needs_spaces) &&
	       (s->racers || !f->needs_racers) && rig->plan.voters >= f->needs_voters;
}

bool fault_inject(struct storm *s, const struct fault *f, struct injection *ret,
		  void (*more)(struct storm *s, struct injection *inj))
{
	struct injection inj = { .fault = f, .quiet = s->leader != 0 };

	if (!f->begin(s, &inj))
		return false;
	inj.injected_ns = fault_now_ns();
	RIG_WAIT(f->proven(&inj), "inconclusive: the fault had no visible effect: %s", f->name);
	if (more && !inj.is_alone)
		more(s, &inj);
	uint64_t past = (fault_now_ns() - inj.begin_ns) / NS_PER_MS;
	if (past < inj.lasts_ms)
		fault_nap_ms(inj.lasts_ms - past);
	f->end(s, &inj);
	inj.end_ns = fault_now_ns();
	*ret = inj;
	return true;
}
