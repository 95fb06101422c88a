/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that the keeper replaces an agent that hangs, and leaves alone one that is idle or was stopped. */
#define _GNU_SOURCE
#include "lib/base/lease_times.h"
#include "tests/tools/paxshmd/keeper_rig.h"

#include "tools/paxctl/supervise/lease.h"
#include "tools/paxshmd/agent.h"
#include "tools/paxshmd/keeper/watchdog.h"

TestSuite(watchdog, .init = make_dir, .fini = remove_dir, .timeout = 60);

/* ---- the verdict of a check ---- */

Test(watchdog, an_agent_that_makes_progress_is_not_hung)
{
	struct watchdog p = { 0 };

	for (uint64_t at = 1; at < 100; at++)
		cr_assert_not(watchdog_check(&p, at / WATCHDOG_CHECKS, false));
}

Test(watchdog, an_agent_without_progress_is_hung)
{
	struct watchdog p = { 0 };

	for (unsigned n = 0; n < WATCHDOG_CHECKS; n++)
		cr_assert_not(watchdog_check(&p, 7, false));
	cr_assert(watchdog_check(&p, 7, false));
}

Test(watchdog, a_stopped_agent_is_not_hung_and_its_count_starts_again)
{
	struct watchdog p = { 0 };

	for (unsigned n = 0; n < WATCHDOG_CHECKS; n++)
		cr_assert_not(watchdog_check(&p, 7, false));
	for (int n = 0; n < 100; n++)
		cr_assert_not(watchdog_check(&p, 7, true));
	for (unsigned n = 1; n < WATCHDOG_CHECKS; n++)
		cr_assert_not(watchdog_check(&p, 7, false));
	cr_assert(watchdog_check(&p, 7, false));
}

/* Checks the worst case for all leases: the agent hangs just after a watchdog check, and just before a renewal. */
Test(watchdog, the_next_agent_has_half_a_second_before_any_guard_acts)
{
	for (uint64_t lease_ms = 10000; lease_ms <= 600000; lease_ms += 10000) {
		uint64_t check_ms = MAX(lease_ms / WATCHDOG_LEASE_PART, WATCHDOG_LEAST_MS);
		uint64_t killed_ms = lease_ms / LEASE_RENEWALS + (WATCHDOG_CHECKS + 1) * check_ms;

		cr_assert_leq(killed_ms + 500, lease_ms - lease_ms / 20 - lease_grace_ms(lease_ms, UINT64_MAX));
	}
}

static bool held_up(struct watchdog *p, char state, unsigned user, unsigned system)
{
	return watchdog_excused(p, &(struct process_stat){ .state = state, .user = user, .system = system });
}

/* On an overloaded host, a runnable agent may wait for a core for seconds. */
Test(watchdog, a_runnable_agent_that_gets_no_core_is_not_hung)
{
	struct watchdog p = { 0 };

	cr_assert_not(held_up(&p, 'R', 5, 2));
	cr_assert(held_up(&p, 'R', 5, 2));
	cr_assert_not(held_up(&p, 'R', 5, 3), "it had one, and took no step with it");
	cr_assert_not(held_up(&p, 'S', 5, 3), "nor would it take one");
	cr_assert(held_up(&p, 'T', 5, 4));
}

/* ---- the times of the checks ---- */

#define EVERY_NS (WATCHDOG_LEAST_MS * NS_PER_MS)

static struct tables agent_tables;

/* Its agent has no process, and so no excuse. */
static struct watchdog new_watchdog(void)
{
	return (struct watchdog){ .tables = &agent_tables, .every_ns = EVERY_NS, .check_at_ns = NS_PER_S };
}

/* Makes a check that finds progress, and returns the pause until the next. */
static uint64_t pause_after_check(struct watchdog *w, uint64_t now_ns, uint64_t wall_ns)
{
	agent_tables.clock_ns = now_ns;
	cr_assert_not(watchdog_hangs(w, now_ns, wall_ns));
	return w->check_at_ns - now_ns;
}

Test(watchdog, checks_align_with_the_wall_clock_again_after_each_of_its_jumps)
{
	struct watchdog w = new_watchdog();

	for (uint64_t jump = 0; jump < 100; jump++) {
		uint64_t gap_ns = jump % 2 * 3600 * NS_PER_S + jump * jump * NS_PER_MS; /* forward and back in turn */

		for (unsigned n = 0; n < 2 * WATCHDOG_SLEW; n++) {
			uint64_t now_ns = w.check_at_ns + NS_PER_MS; /* poll(2) returns a little late */

			pause_after_check(&w, now_ns, now_ns + gap_ns);
		}
		cr_assert_eq((w.check_at_ns + gap_ns) % EVERY_NS, 0);
	}
}

/* A wall clock that jumps or stands still, or a keeper that was suspended, can cause any of these times. */
Test(watchdog, no_time_of_the_wall_clock_delays_a_verdict_or_hastens_it_by_more_than_4_percent)
{
	struct watchdog w = new_watchdog();

	for (uint64_t wall_ns = 0; wall_ns <= 2 * EVERY_NS; wall_ns += NS_PER_MS / 2) {
		uint64_t pause_ns = pause_after_check(&w, w.check_at_ns + wall_ns, wall_ns);

		cr_assert_leq(pause_ns, EVERY_NS);
		cr_assert_geq(pause_ns, EVERY_NS / 100 * 96);
	}
}

/* ---- real agents ---- */

static void hang(int signal_number)
{
	(void)signal_number;
	for (;;)
		;
}

/* Installs hang() in the agent. Priority 101 runs this before keeper_rig's constructor, which never returns. */
__attribute__((constructor(101))) static void may_hang(int argc, char **argv)
{
	if (argc == 2 && !strcmp(argv[1], "--agent"))
		signal(SIGUSR1, hang);
}

Test(watchdog, an_agent_that_hangs_is_replaced_and_sessions_stay)
{
	config.host_lease_ms = WATCHDOG_LEAST_MS;
	struct keeper_process k = start_keeper(NULL);
	struct client c;
	pid_t first = wait_agent(&k);

	cr_assert_eq(greet(&c), 0);
	kill(first, SIGUSR1);
	wait_log(&k, "event=agent.hung pid=");
	wait_log(&k, "signal=Killed sessions=1\n");
	cr_assert_neq(wait_agent(&k), first);
	cr_assert_not(is_hung_up(c.socket), "the socket stands");
	cr_assert(agent_answers());
	cr_assert_eq(stop_keeper(&k), 0);
}

Test(watchdog, an_agent_that_has_nothing_to_do_or_is_stopped_is_left_alone)
{
	config.host_lease_ms = WATCHDOG_LEASE_PART * WATCHDOG_LEAST_MS * 5 / 4;
	be_a_cluster(); /* a cluster that is never bootstrapped, so the observer has no lease to renew */
	config.hosts[1] = config.hosts[0];
	config.hosts[1].id++;
	config.hosts[1].name[0]++;
	config.n_hosts = 2;
	be_a_cluster();
	config.hosts[0].role = HOST_OBSERVER;
	config.heartbeat_ms = config.host_lease_ms / 4;
	config.leader_lease_ms = 3 * config.heartbeat_ms;
	struct keeper_process idle = start_keeper(NULL), stopped;
	pid_t idles = wait_agent(&idle);

	strcat(config.socket, "2");
	strcat(config.state, "2");
	config.self = 1;
	stopped = start_keeper(NULL);
	pid_t stops = wait_agent(&stopped);
	wait_log(&idle, "event=link.up");
	kill(stops, SIGSTOP);
	usleep(3 * WATCHDOG_CHECKS * WATCHDOG_LEAST_MS * 5 / 4 * 1000);
	kill(stops, SIGCONT);
	cr_assert(agent_answers());
	cr_assert_eq(stop_keeper(&stopped), 0);
	cr_assert_eq(kill(idles, 0), 0);
	cr_assert_eq(stop_keeper(&idle), 0);
	for (struct keeper_process *k = &idle; k; k = k == &idle ? &stopped : NULL) {
		while (k->len < sizeof(k->text) - 1) {
			ssize_t n = read(k->log, k->text + k->len, sizeof(k->text) - k->len - 1);

			if (n <= 0)
				break;
			k->len += (size_t)n;
		}
		cr_assert_not(strstr(k->text, "event=agent.hung"), "%s", k->text);
		cr_assert_not(strstr(k->text, "event=agent.died"), "%s", k->text);
	}
}
