/* SPDX-License-Identifier: Apache-2.0 */
/* The order of the tokens of shared locks and permits, as "Fencing tokens" in paxshm(7) describes it. */
#define _GNU_SOURCE
#include <signal.h>

#include "lib/base/base.h"
#include "tests/cluster/rigs/rig.h"
#include "tests/lib/async_events.h"

RIG_SUITE(tokens);

#define KEY "/scratch/projects/climate/ensemble-0041/member-017/restart/ocean.nc"

static uint64_t acquire(paxshm_lock_handle *l, uint32_t mode)
{
	struct paxshm_acquire how = { .size = sizeof(how), .mode = mode };
	struct paxshm_grant grant = PAXSHM_INIT(grant);

	cr_assert_eq(paxshm_lock_acquire(l, &how, &grant), 0);
	return grant.token;
}

static uint64_t visit(paxshm_lock_handle *l, uint32_t mode)
{
	uint64_t token = acquire(l, mode);

	cr_assert_eq(paxshm_lock_release(l), 0);
	return token;
}

static paxshm_lock_handle *semaphore_of(paxshm_session *s)
{
	paxshm_lock_handle *l = NULL;

	cr_assert_eq(paxshm_semaphore_ref(s, KEY, strlen(KEY), 2, &l), 0);
	return l;
}

/* Each host takes its readers' tokens from its own range, so the tokens of readers do not rise in order. */
Test(tokens, those_of_readers_differ_and_lie_between_those_of_writers)
{
	uint64_t tokens[6];

	rig_start(&(struct rig_plan){ .settings = RIG_LONG_LEASE });
	paxshm_session *s[] = { rig_open(1), rig_open(2) };
	paxshm_lock_handle *stays = handle_of(s[0], KEY), *visits[] = { handle_of(s[0], KEY), handle_of(s[1], KEY) };
	uint64_t converted = acquire(stays, PAXSHM_EX);

	cr_assert_eq(paxshm_lock_convert(stays, PAXSHM_PR, NULL, NULL), 0);
	for (size_t i = 0; i < ARRAY_LEN(tokens); i++)
		tokens[i] = visit(visits[i % 2], PAXSHM_PR);
	cr_assert_eq(paxshm_lock_release(stays), 0);
	uint64_t writer = visit(stays, PAXSHM_EX);

	for (size_t i = 0; i < ARRAY_LEN(tokens); i++) {
		cr_expect(converted < tokens[i] && tokens[i] < writer);
		for (size_t j = 0; j < i; j++)
			cr_expect_neq(tokens[i], tokens[j]);
	}
	paxshm_close(s[0]);
	paxshm_close(s[1]);
	rig_end();
}

Test(tokens, readers_get_more_while_one_of_them_stays)
{
	rig_start(&(struct rig_plan){ .observers = 1, .settings = RIG_LONG_LEASE });
	paxshm_session *s = rig_open(4), *other = rig_open(1);
	paxshm_lock_handle *stays = handle_of(s, KEY), *visits = handle_of(s, KEY);
	uint64_t last = acquire(stays, PAXSHM_PR);

	for (unsigned n = 0; n < 70000; n++) { /* more than the 65,536 tokens that a host gets at first */
		uint64_t token = visit(visits, PAXSHM_PR);

		if (token <= last)
			cr_assert_fail("reader %u has no new token", n);
		last = token;
	}
	cr_assert_eq(paxshm_lock_release(stays), 0);
	cr_assert_gt(visit(handle_of(other, KEY), PAXSHM_EX), last);
	paxshm_close(s);
	paxshm_close(other);
	rig_end();
}

/* A stopped host delivers its permit late, after the other permit has been granted again and released. */
Test(tokens, those_of_permits_rise_for_each_number)
{
	rig_start(&(struct rig_plan){ .observers = 1, .settings = RIG_LONG_LEASE });
	paxshm_session *s = rig_open(1), *slow = rig_open(4);
	paxshm_lock_handle *lock = handle_of(s, KEY), *permits[] = { semaphore_of(s), semaphore_of(s) };
	paxshm_lock_handle *waiter = semaphore_of(slow);
	uint64_t reader = visit(lock, PAXSHM_PR), first[] = { acquire(permits[0], 0), acquire(permits[1], 0) };

	cr_assert_eq(acquire_async(waiter, (struct paxshm_acquire){ 0 }), -EINPROGRESS);
	RIG_WAIT(rig_waiting(1, KEY) == 1);
	rig_signal_agent(4, SIGSTOP);
	cr_assert_eq(paxshm_lock_release(permits[0]), 0);
	cr_assert_eq(paxshm_lock_release(permits[1]), 0);
	uint64_t quick = visit(permits[1], 0);

	rig_signal_agent(4, SIGCONT);
	uint64_t late = expect_outcome(slow, waiter, 0).token;

	cr_expect_gt(MIN(first[0], first[1]), reader);
	cr_expect(PAXSHM_PERMIT(late) == PAXSHM_PERMIT(first[0]) && late > first[0]);
	cr_expect(PAXSHM_PERMIT(quick) == PAXSHM_PERMIT(first[1]) && quick > first[1]);
	cr_assert_eq(paxshm_lock_release(waiter), 0);
	cr_expect_gt(visit(lock, PAXSHM_PR), MAX(quick, late));
	paxshm_close(s);
	paxshm_close(slow);
	rig_end();
}
