/* SPDX-License-Identifier: Apache-2.0 */
/* Observers get the log late, in batches and through a relay. Programs and paxctl there must still see a new lock. */
#include <errno.h>
#include <stdio.h>

#include "tests/cluster/rigs/rig.h"
#include "tests/path_key.h"

RIG_SUITE(observers);

#define HOLDER 5 /* host 4 relays the log to HOLDER and OTHER */
#define OTHER 6

static paxshm_session *on[RIG_HOSTS + 1];

/* Makes so many changes to the tables that the leader begins to send them to the observers in batches. */
static void load(void)
{
	static unsigned n;

	for (unsigned i = 0; i < 40; i++) {
		struct path_key key = path_key(n++);

		cr_assert_eq(paxshm_lock(on[1], key.text), 0);
		cr_assert_eq(paxshm_unlock(on[1], key.text), 0);
	}
}

static bool is_relayed(void)
{
	load();
	return rig_log_count(1, "event=relay.chosen");
}

static void begin(void)
{
	rig_start(&(struct rig_plan){ .voters = 1, .observers = 5, .settings = "relay_group = 3\nkeep_ms = 0\n" });
	for (unsigned n = 1; n <= rig->n; n++)
		on[n] = rig_open(n);
	RIG_WAIT(is_relayed());
}

static void end(void)
{
	for (unsigned n = 1; n <= rig->n; n++)
		cr_assert_eq(paxshm_close(on[n]), 0);
	rig_end();
}

Test(observers, a_message_reaches_a_holder_right_after_its_grant)
{
	struct paxshm_message message = PAXSHM_INIT(message);

	begin();
	cr_assert_eq(paxshm_recv(on[HOLDER], &message, 1), -ETIMEDOUT);
	for (unsigned i = 0; i < 20; i++) {
		load();
		cr_assert_eq(paxshm_lock(on[HOLDER], "k"), 0);
		cr_assert_eq(paxshm_send(on[OTHER], "lock:k", "hello", 5), 0);
		cr_assert_eq(paxshm_recv(on[HOLDER], &message, paxshm_deadline_ms(RIG_TIMEOUT_MS)), 0);
		cr_assert_eq(paxshm_unlock(on[HOLDER], "k"), 0);
		cr_assert_eq(paxshm_send(on[OTHER], "lock:k", "hello", 5), -ESRCH);
	}
	end();
}

/* Checks by counting requests that paxctl catches up with the log: each command must make more requests than `paxctl
 * leader`. Stale tables cannot be observed directly, because paxctl takes longer to start than an observer of this
 * small cluster lags. */
Test(observers, paxctl_brings_the_tables_up_to_date_before_it_shows_locks)
{
	static const char *const commands[][2] = { { "holder", "free" }, { "why", "free" }, { "ls", NULL } };
	char out[4096];

	begin();
	for (unsigned i = 0; i < sizeof(commands) / sizeof(commands[0]); i++) {
		uint64_t before = rig_requests(OTHER);

		rig_paxctl(out, OTHER, "leader", NULL);
		uint64_t between = rig_requests(OTHER);

		rig_paxctl(out, OTHER, commands[i][0], commands[i][1]);
		cr_assert_gt(rig_requests(OTHER) - between, between - before, "paxctl %s", commands[i][0]);
	}
	end();
}
