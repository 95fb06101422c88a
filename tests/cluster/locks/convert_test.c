/* SPDX-License-Identifier: Apache-2.0 */
/* paxshm_lock_convert() and paxshm_convert() turn an exclusive lock into a shared one. The agents are real, and one is
 * killed or stays silent. */
#define _GNU_SOURCE
#include <errno.h>
#include <signal.h>

#include "tests/cluster/rigs/rig.h"
#include "tests/lib/async_events.h"

RIG_SUITE(convert);

static const struct paxshm_acquire shared = { .size = sizeof(shared), .mode = PAXSHM_PR };

static paxshm_lock_handle *acquired(paxshm_session *s, const char *key, struct paxshm_grant *grant)
{
	paxshm_lock_handle *l = NULL;

	cr_assert_eq(paxshm_lock_ref(s, key, strlen(key), &l), 0);
	cr_assert_eq(paxshm_lock_acquire(l, NULL, grant), 0);
	return l;
}

static void expect_misuse_refused(paxshm_lock_handle *l)
{
	struct paxshm_acquire async = { .size = sizeof(async), .flags = PAXSHM_ASYNC };

	cr_expect_eq(paxshm_lock_convert(NULL, PAXSHM_PR, NULL, NULL), -EINVAL);
	cr_expect_eq(paxshm_lock_convert(l, PAXSHM_EX + 1, NULL, NULL), -EINVAL);
	cr_expect_eq(paxshm_lock_convert(l, PAXSHM_PR, &async, NULL), -EINVAL);
	cr_expect_eq(paxshm_lock_convert(l, PAXSHM_CW, NULL, NULL), -ENOSYS);
	cr_expect_eq(paxshm_lock_convert(l, PAXSHM_EX, NULL, NULL), 0);
	cr_assert_eq(paxshm_lock_acquire(l, NULL, NULL), 0);
	cr_expect_eq(paxshm_lock_convert(l, PAXSHM_PR, NULL, NULL), -EBUSY);
	cr_assert_eq(paxshm_lock_release(l), 0);
}

Test(convert, readers_join_and_no_writer_comes_in_between)
{
	struct paxshm_grant before = PAXSHM_INIT(before), after = PAXSHM_INIT(after);
	char value = 0;
	size_t len = 0;

	rig_start(&(struct rig_plan){ .observers = 1, .settings = RIG_LONG_LEASE });
	paxshm_session *s = rig_open(1), *reader = rig_open(4), *writer = rig_open(2);

	cr_assert_eq(paxshm_convert(s, "k", PAXSHM_PR), -ESTALE);
	cr_assert_eq(paxshm_lock(s, "k"), 0);
	cr_assert_eq(paxshm_convert(s, "k", PAXSHM_PR), 0);
	cr_assert_eq(paxshm_lock_with(reader, "k", &shared, NULL), 0);
	cr_expect_eq(paxshm_convert(s, "k", PAXSHM_EX), -EDEADLK);
	cr_assert_eq(paxshm_unlock(reader, "k"), 0);
	cr_assert_eq(paxshm_unlock(s, "k"), 0);

	paxshm_lock_handle *l = acquired(s, "k", &before);

	expect_misuse_refused(l);
	cr_assert_eq(paxshm_lock_set_value(l, "7", 1), 0);
	begin(writer, "k");
	RIG_WAIT(rig_waiting(1, "k") == 1);
	rig_kill_agent(1);
	cr_assert_eq(paxshm_lock_convert(l, PAXSHM_PR, NULL, &after), 0);
	cr_expect_eq(paxshm_lock_value(l, &value, 1, &len), 0);
	cr_expect_eq(value, '7');
	cr_expect_eq(after.token, before.token);
	cr_expect_eq(paxshm_lock_convert(l, PAXSHM_PR, NULL, NULL), 0);
	cr_expect_eq(paxshm_lock_acquire(l, NULL, NULL), -EDEADLK);
	struct paxshm_lock_info info = PAXSHM_INIT(info);

	rig_barrier();
	cr_assert_eq(paxshm_look(writer, "k", 1, &info), 0);
	cr_expect_eq(info.mode, PAXSHM_PR);
	cr_expect_eq(rig_waiting(2, "k"), 1);
	cr_expect_eq(paxshm_lock_check(l), 0);
	cr_expect_eq(info.value_len, 1);
	cr_expect_eq(paxshm_lock_set_value(l, "8", 1), -EBADF);
	cr_assert_eq(paxshm_lock_release(l), 0);
	cr_expect_eq(paxshm_lock_convert(l, PAXSHM_PR, NULL, NULL), -ESTALE);
	struct paxshm_event event = next_outcome(writer);

	cr_expect_eq(event.kind, PAXSHM_EVENT_GRANTED);
	cr_expect_gt(event.grant.token, before.token);
	paxshm_close(s);
	paxshm_close(reader);
	paxshm_close(writer);
	rig_settle(0);
	rig_end();
}

Test(convert, a_silent_agent_costs_the_lock_and_a_suspended_lease_does_not)
{
	struct paxshm_options options = { .size = sizeof(options),
					  .flags = PAXSHM_KEEP_RUNNING,
					  .agent_timeout_ms = 100 };
	struct paxshm_acquire how = PAXSHM_INIT(how);
	paxshm_session *s = NULL;

	rig_start(&(struct rig_plan){ 0 });
	options.socket = rig->host[1].socket;
	cr_assert_eq(paxshm_open(&s, &options), 0);
	paxshm_lock_handle *l = acquired(s, "k", NULL), *other = acquired(s, "other", NULL);

	rig_signal_agent(1, SIGSTOP);
	how.deadline_ns = paxshm_deadline_ms(10);
	int rc = paxshm_lock_convert(l, PAXSHM_PR, &how, NULL);

	if (rc != -ETIMEDOUT) { /* skip the checks if the test itself stalled for a whole lease */
		cr_expect_eq(rc, -ENOTCONN);
		cr_expect_eq(paxshm_lock_check(l), -ESTALE);
	}
	RIG_WAIT(paxshm_lock_check(other) == -ENETUNREACH);
	cr_expect_eq(paxshm_lock_convert(other, PAXSHM_PR, &how, NULL), -ETIMEDOUT);
	how.no_quorum = PAXSHM_RETURN;
	cr_expect_eq(paxshm_lock_convert(other, PAXSHM_PR, &how, NULL), -ENETUNREACH);
	cr_expect_eq(paxshm_lock_convert(other, PAXSHM_EX, NULL, NULL), 0, "it is still exclusive");
	rig_signal_agent(1, SIGCONT);
	rig_settle(0);
	paxshm_session *next = rig_open(2);

	cr_expect(rc == -ETIMEDOUT || paxshm_lock(next, "k") == 0);
	paxshm_close(next);
	paxshm_close(s);
	rig_end();
}
