/* SPDX-License-Identifier: Apache-2.0 */
/* Power cuts: a majority of the voters loses its state at once. Restarting the hosts must be enough to recover. */
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "tests/storm/fault_internal.h"
#include "tests/storm/permanent.h"

#define BOOT_MS 150 /* the longest delay between the starts of two hosts */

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

/* Returns a random set of voters that is at least a majority. */
static unsigned most_voters(struct storm *s)
{
	unsigned set = all_voters();

	for (uint64_t spared = fault_up_to(s, (rig->plan.voters - 1) / 2); spared; spared--)
		set &= ~(1u << fault_one_of(s, set));
	return set;
}

/* ---- the power fails ---- */

/* Stops the agents of these hosts, so that none sees another one die, or opens another session. */
static void freeze_agents(unsigned hosts)
{
	struct process agents[RIG_HOSTS + 1] = { 0 };

	for (unsigned n = 1; n <= rig->n; n++)
		if (hosts >> n & 1) {
			agents[n] = rig_agent(n);
			rig_unwatch(n); /* close the test's session now: with a stopped agent that takes 1 s */
		}
	for (unsigned n = 1; n <= rig->n; n++)
		cr_assert(!(hosts >> n & 1) || process_signal(&agents[n], SIGSTOP));
	for (unsigned n = 1; n <= rig->n; n++)
		if (hosts >> n & 1) {
			RIG_WAIT(process_state(&agents[n]) == 'T');
			workload_host_will_end(n);
			workload_host_has_ended(n);
		}
}

/* Kills the keepers of these hosts all at once, because killing one after the other would take most of a lease. */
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

/* Kills the programs of host n and removes its lock file, as a reboot empties /run. The next keeper then knows of no
 * earlier program, and starts at once. */
static void end_programs(struct injection *inj, unsigned n)
{
	char path[sizeof(rig->host[n].socket) + 8];

	for (unsigned w = 0; w < workload_size(); w++)
		if (workload_host(w) == n) {
			workload_kill(w);
			inj->workers[inj->n_workers++] = w;
		}
	permanent_lose(n);
	snprintf(path, sizeof(path), "%s.lock", rig->host[n].socket);
	cr_assert_eq(unlink(path), 0);
}

/* Kills these hosts while their workers hold locks. A surviving holder must learn of its loss before the next grant. */
static bool cut_power(struct storm *s, struct injection *inj, unsigned hosts, bool programs_too)
{
	inj->powered_off = hosts;
	inj->affected = fault_all();
	for (unsigned n = 1; n <= rig->n; n++)
		workload_keep_locks(n, true); /* tell all hosts first, so that no host takes all contended keys */
	for (unsigned n = 1; n <= rig->n; n++) {
		inj->era = MAX(inj->era, era_on(n));
		fault_keep_locks(inj, n);
	}
	for (unsigned n = 1; n <= rig->n; n++)
		if (hosts >> n & 1) {
			fault_to_stop(inj, rig->host[n].keeper);
			fault_to_stop(inj, rig_agent(n));
		}
	fault_now_begins(s, inj);
	inj->lasts_ms = (unsigned)fault_up_to(s, FAULT_SHORT_MS); /* shorter than the old leases */
	freeze_agents(hosts);
	for (unsigned n = 1; n <= rig->n && programs_too; n++)
		if (hosts >> n & 1)
			end_programs(inj, n);
	kill_hosts(hosts);
	/* A reboot removes the socket, too. The socket of a killed host can accept connections for a moment, and a
	 * keeper without a lock file would take that for a running paxshmd. */
	for (unsigned n = 1; n <= rig->n && programs_too; n++)
		if (hosts >> n & 1)
			cr_assert_eq(unlink(rig->host[n].socket), 0);
	return true;
}

bool fault_power_of_all(struct storm *s, struct injection *inj)
{
	return cut_power(s, inj, fault_all(), true);
}

bool fault_power_of_most(struct storm *s, struct injection *inj)
{
	return cut_power(s, inj, most_voters(s), true);
}

/* Kills the keepers of all hosts or of most voters. Their programs survive, as in a restart without a service
 * manager. */
bool fault_most_keepers_end(struct storm *s, struct injection *inj)
{
	return cut_power(s, inj, fault_up_to(s, 1) ? fault_all() : most_voters(s), false);
}

/* ---- the power returns ---- */

/* Starts the hosts in random order. Some get --bootstrap, which an administrator may have left in a unit file. */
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

/* Cuts the power again at a random moment of the recovery: while era files are written, while old leases run out, or
 * just afterwards. */
static void fail_again(struct storm *s, const struct injection *inj)
{
	unsigned hosts = fault_up_to(s, 1) ? inj->powered_off : 1u << fault_one_of(s, inj->powered_off);

	fault_nap_ms(fault_up_to(s, fault_up_to(s, 1) ? BOOT_MS : s->host_lease_ms + FAULT_ELECTION_MS));
	freeze_agents(hosts);
	kill_hosts(hosts);
	switch_on(s, hosts);
}

static void expect_next_era(const struct injection *inj)
{
	rig_settle(0);
	for (unsigned n = 1; n <= rig->n; n++)
		RIG_WAIT(!rig_runs(n) || era_on(n) > inj->era, "host %u is in a later era than %u", n, inj->era);
	rig_settle(0);
}

void fault_power_is_back(struct storm *s, struct injection *inj)
{
	unsigned late = 0;

	fault_start_workers(inj);
	switch (fault_up_to(s, 2)) {
	case 0: /* only a majority returns at first, which must be enough */
		late = inj->powered_off & ~most_voters(s);
		switch_on(s, inj->powered_off & ~late);
		expect_next_era(inj);
		break;
	case 1:
		switch_on(s, inj->powered_off);
		fail_again(s, inj);
		break;
	default: switch_on(s, inj->powered_off);
	}
	switch_on(s, late);
	expect_next_era(inj);
	fault_release_locks(inj);
	for (unsigned n = 1; n <= rig->plan.voters; n++)
		RIG_WAIT(rig_status(n).role == 1, "host %u votes", n);
	s->voting = all_voters();
}
