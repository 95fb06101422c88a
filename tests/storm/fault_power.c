/* SPDX-License-Identifier: Apache-2.0 */
/* A majority of the voters loses its state at one instant. Nobody does more about it than to start the hosts again. */
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "tests/storm/fault_inside.h"
#include "tests/storm/permanent.h"

#define BOOT_MS 150 /* from the start of one host to that of the next, at most */

static unsigned all_voters(void)
{
	return ((1u << rig->plan.voters) - 1) << 1;
}

static uint32_t era_on(unsigned n)
{
	struct paxshm_era era = PAXSHM_INIT(era);

	cr_assert_eq(paxshm_era(rig_watch(n), &era), 0);
	return era.era;
}

/* At least a majority of them. */
static unsigned most_voters(struct storm *s)
{
	unsigned set = all_voters();

	for (uint64_t spared = fault_up_to(s, (rig->plan.voters - 1) / 2); spared; spared--)
		set &= ~(1u << fault_one_of(s, set));
	return set;
}

/* ---- the power goes ---- */

/* Before any of them ends, so that none sees another one go. From here on no program opens a session in this life. */
static void stand_still(unsigned hosts)
{
	struct process agents[RIG_HOSTS + 1] = { 0 };

	for (unsigned n = 1; n <= rig->n; n++)
		if (hosts >> n & 1) {
			agents[n] = rig_agent(n);
			rig_unwatch(n); /* which waits for a second when nobody answers */
		}
	for (unsigned n = 1; n <= rig->n; n++)
		cr_assert(!(hosts >> n & 1) || process_signal(&agents[n], SIGSTOP));
	for (unsigned n = 1; n <= rig->n; n++)
		if (hosts >> n & 1) {
			RIG_WAIT(process_state(&agents[n]) == 'T');
			crew_life_ends(n);
			crew_life_has_ended(n);
		}
}

/* All at once: one after the other would take most of a lease. */
static void kill_hosts(unsigned hosts)
{
	struct process agents[RIG_HOSTS + 1] = { 0 };

	for (unsigned n = 1; n <= rig->n; n++)
		if (hosts >> n & 1) {
			agents[n] = rig_agent(n);
			cr_assert(process_signal(&rig->host[n].keeper, SIGKILL));
		}
	for (unsigned n = 1; n <= rig->n; n++)
		if (hosts >> n & 1) {
			cr_assert(process_wait_gone(&rig->host[n].keeper, RIG_TIMEOUT_MS) &&
				  process_wait_gone(&agents[n], RIG_TIMEOUT_MS));
			waitpid(rig->host[n].keeper.pid, NULL, WNOHANG);
			rig->host[n].keeper = (struct process){ 0 };
		}
}

/* /run is empty after a boot: the next keeper knows of no earlier program, and starts at once. */
static void end_programs(struct blow *b, unsigned n)
{
	char path[sizeof(rig->host[n].socket) + 8];

	for (unsigned w = 0; w < crew_size(); w++)
		if (crew_host(w) == n) {
			crew_kill(w);
			b->workers[b->n_workers++] = w;
		}
	permanent_lose(n);
	snprintf(path, sizeof(path), "%s.lock", rig->host[n].socket);
	cr_assert_eq(unlink(path), 0);
}

/* Owners cling to their locks. Those that outlive it must have found out before anybody else is granted one. */
static bool cut_power(struct storm *s, struct blow *b, unsigned hosts, bool programs_too)
{
	b->dark = hosts;
	b->sick = fault_all();
	for (unsigned n = 1; n <= rig->n; n++)
		crew_cling(n, true); /* all at once: who clings first keeps the hot keys from the others */
	for (unsigned n = 1; n <= rig->n; n++) {
		b->era = MAX(b->era, era_on(n));
		fault_cling_on(b, n);
	}
	for (unsigned n = 1; n <= rig->n; n++)
		if (hosts >> n & 1) {
			fault_to_stop(b, rig->host[n].keeper);
			fault_to_stop(b, rig_agent(n));
		}
	fault_now_begins(s, b);
	b->lasts_ms = (unsigned)fault_up_to(s, FAULT_SHORT_MS); /* back while the old leases last */
	stand_still(hosts);
	for (unsigned n = 1; n <= rig->n && programs_too; n++)
		if (hosts >> n & 1)
			end_programs(b, n);
	kill_hosts(hosts);
	return true;
}

bool fault_power_of_all(struct storm *s, struct blow *b)
{
	return cut_power(s, b, fault_all(), true);
}

bool fault_power_of_most(struct storm *s, struct blow *b)
{
	return cut_power(s, b, most_voters(s), true);
}

/* As a restart without a service manager, of all hosts or of most voters. */
bool fault_most_keepers_end(struct storm *s, struct blow *b)
{
	return cut_power(s, b, fault_up_to(s, 1) ? fault_all() : most_voters(s), false);
}

/* ---- it comes back ---- */

/* In any order; --bootstrap may have stayed in any unit. */
static void switch_on(struct storm *s, unsigned hosts)
{
	while (hosts) {
		unsigned n = fault_one_of(s, hosts);

		hosts &= ~(1u << n);
		rig_start_host(n, fault_up_to(s, 1));
		fault_forget_kills(s, n);
		if (fault_up_to(s, 1))
			fault_nap_ms(fault_up_to(s, BOOT_MS));
	}
}

/* At any moment of the way back: while records are written, leases are waited for, or just after. */
static void fail_again(struct storm *s, const struct blow *b)
{
	unsigned hosts = fault_up_to(s, 1) ? b->dark : 1u << fault_one_of(s, b->dark);

	fault_nap_ms(fault_up_to(s, fault_up_to(s, 1) ? BOOT_MS : s->host_lease_ms + FAULT_ELECTION_MS));
	stand_still(hosts);
	kill_hosts(hosts);
	switch_on(s, hosts);
}

static void expect_next_era(const struct blow *b)
{
	rig_settle(0);
	for (unsigned n = 1; n <= rig->n; n++)
		RIG_WAIT(!rig_runs(n) || era_on(n) > b->era, "host %u is in a later era than %u", n, b->era);
	rig_settle(0);
}

void fault_power_is_back(struct storm *s, struct blow *b)
{
	unsigned late = 0;

	fault_start_workers(b);
	switch (fault_up_to(s, 2)) {
	case 0: /* a majority is enough */
		late = b->dark & ~most_voters(s);
		switch_on(s, b->dark & ~late);
		expect_next_era(b);
		break;
	case 1:
		switch_on(s, b->dark);
		fail_again(s, b);
		break;
	default: switch_on(s, b->dark);
	}
	switch_on(s, late);
	expect_next_era(b);
	fault_let_go(b);
	for (unsigned n = 1; n <= rig->plan.voters; n++)
		RIG_WAIT(rig_status(n).role == 1, "host %u votes", n);
	s->voting = all_voters();
}
