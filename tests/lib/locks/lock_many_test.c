/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of acquiring several locks: a call gets all or none, and takes them one by one in the order of their keys. */
#include "lib/session/session.h"
#include "tests/lib/async_events.h"
#include "tests/lib/one_session.h"
#include "tests/path_key.h"

enum { B, AB, A, N }; /* the indexes are deliberately not in the order of the keys */

static paxshm_lock_handle *locks[N];
static struct paxshm_grant grants[N];
static struct paxshm_acquire how;
static int result;
static bool holds_before; /* lock_all() first acquires A by itself */

static void start(void)
{
	start_session();
	locks[B] = handle_of(session, "b");
	locks[AB] = handle_of(session, "ab");
	locks[A] = handle_of(session, "a");
	how.size = sizeof(how);
	for (unsigned i = 0; i < N; i++)
		grants[i].size = sizeof(grants[i]);
}

TestSuite(lock_many, .init = start, .fini = stop_session, .timeout = 60);

static void *lock_all(void *unused)
{
	result = holds_before ? paxshm_lock_acquire(locks[A], NULL, NULL) : 0;
	if (result == 0)
		result = paxshm_lock_many(locks, N, &how, grants);
	return unused;
}

static pthread_t waiting_for(const char *key)
{
	pthread_t thread;

	testbed_hold(key);
	cr_assert_eq(pthread_create(&thread, NULL, lock_all, NULL), 0);
	testbed_until_waiting(key, 1);
	return thread;
}

static unsigned held(void)
{
	return !!testbed_owner("a") + !!testbed_owner("ab") + !!testbed_owner("b");
}

Test(lock_many, it_waits_for_one_key_at_a_time_in_sorted_order)
{
	pthread_t thread = waiting_for("ab");

	cr_expect_neq(testbed_owner("a"), 0);
	cr_expect_eq(TESTBED_SAW(acquires), 2, "b is not requested yet");
	testbed_free("ab");
	pthread_join(thread, NULL);
	cr_assert_eq(result, 0);
	cr_expect_eq(grants[B].token, testbed_token("b"));
	cr_expect_eq(grants[A].token, testbed_token("a"));
	for (unsigned i = 0; i < N; i++)
		cr_expect_eq(paxshm_lock_release(locks[i]), 0);
}

static bool expect_all_announced(uint32_t slot, struct ring_request *r)
{
	(void)slot;
	cr_expect(r->op != REQUEST_ACQUIRE || testbed.fetches == N);
	return false;
}

Test(lock_many, free_locks_are_announced_before_the_first_is_requested)
{
	testbed.intercept = expect_all_announced;
	cr_assert_eq(paxshm_lock_many(locks, N, NULL, NULL), 0);
	cr_expect_eq(TESTBED_SAW(fetches), N);
	cr_assert_eq(paxshm_lock_many(locks, N, NULL, NULL), 0);
	cr_expect_eq(TESTBED_SAW(fetches), N, "this host has them by now");
}

Test(lock_many, no_lock_behind_a_held_one_is_announced)
{
	testbed_hold("ab");
	how.flags = PAXSHM_NOWAIT;
	cr_expect_eq(paxshm_lock_many(locks, N, &how, NULL), -EBUSY);
	cr_expect_eq(TESTBED_SAW(fetches), 1);
}

Test(lock_many, a_failure_holds_nothing_and_names_the_lock)
{
	testbed_hold("b");
	how.flags = PAXSHM_NOWAIT;
	cr_expect_eq(paxshm_lock_many(locks, N, &how, grants), -EBUSY);
	cr_expect(grants[B].flags == EBUSY && grants[B].holder.pid == BETA_PID && grants[A].flags == 0);
	how = (struct paxshm_acquire){ .size = sizeof(how), .deadline_ns = paxshm_deadline_ms(20) };
	cr_expect_eq(paxshm_lock_many(locks, N, &how, NULL), -ETIMEDOUT);
	cr_expect_eq(held(), 0);
}

Test(lock_many, a_cancel_keeps_what_the_caller_held_before)
{
	holds_before = true;
	pthread_t thread = waiting_for("b");

	paxshm_cancel(session);
	pthread_join(thread, NULL);
	cr_expect_eq(result, -ECANCELED);
	cr_expect_eq(held(), 1);
	cr_expect_eq(paxshm_lock_release(locks[A]), 0);
	cr_expect_eq(held(), 0);
}

/* A host that was suspended loses its locks without ever missing the quorum, so none of its requests is refused. */
static bool never_refuse(uint32_t slot, struct ring_request *r)
{
	(void)slot;
	r->flags &= ~REQUEST_RETURN;
	return false;
}

Test(lock_many, it_begins_again_if_a_lock_was_lost_meanwhile)
{
	TESTBED_SET(intercept, never_refuse);
	pthread_t thread = waiting_for("b");

	testbed_down();
	testbed_up();
	testbed_lease(NEVER);
	testbed_free("b");
	pthread_join(thread, NULL);
	cr_assert_eq(result, 0);
	for (unsigned i = 0; i < N; i++)
		cr_expect_eq(paxshm_lock_release(locks[i]), 0);
	cr_expect_eq(held(), 0);
}

Test(lock_many, it_holds_nothing_while_it_waits_for_a_quorum)
{
	pthread_t thread;

	cr_assert(paxshm_lock_acquire(locks[A], NULL, NULL) == 0 && paxshm_lock_release(locks[A]) == 0);
	testbed_hold("ab");
	testbed_forge(REQUEST_ACQUIRE, 1, (struct ring_completion){ .result = -ENETUNREACH });
	cr_assert_eq(pthread_create(&thread, NULL, lock_all, NULL), 0);
	testbed_until_waiting("ab", 1);
	cr_expect_eq(held(), 0);
	testbed_free("ab");
	pthread_join(thread, NULL);
	cr_expect(result == 0 && held() == N);
}

static void expect_nothing_held(paxshm_session *s, int rc, const char *message, void *context)
{
	(void)s, (void)context;
	cr_expect(strstr(message, "\"ab\"") && held() == 0, "%s", message);
	result = rc;
}

Test(lock_many, the_fatal_handler_finds_nothing_held)
{
	cr_assert(paxshm_lock_acquire(locks[A], NULL, NULL) == 0 && paxshm_lock_release(locks[A]) == 0);
	testbed_forge(REQUEST_ACQUIRE, 1, (struct ring_completion){ .result = -ENETUNREACH });
	session->fatal = expect_nothing_held;
	how.no_quorum = PAXSHM_FAIL;
	cr_expect_eq(paxshm_lock_many(locks, N, &how, NULL), -ENETUNREACH);
	cr_expect_eq(result, -ENETUNREACH);
}

/* Evicts all of the session's cached handles by 1,000 calls that name a key twice: each fails, but caches a handle. */
static void displace_cached_handles(paxshm_session *s, int rc, const char *message, void *context)
{
	(void)rc, (void)message, (void)context;
	for (unsigned i = 1; i <= 1000; i++) {
		struct path_key key = path_key(i);

		cr_assert_eq(paxshm_lock_keys(s, (const char *const[]){ key.text, key.text }, 2, NULL, NULL), -EINVAL);
	}
}

/* Relies on AddressSanitizer to report it if the failed call still uses a handle that its fatal handler has evicted. */
Test(lock_many, the_fatal_handler_may_displace_the_handle_of_the_call_that_failed)
{
	struct path_key key = path_key(0);

	cr_assert_eq(paxshm_lock_keys(session, (const char *const[]){ key.text, key.text }, 2, NULL, NULL), -EINVAL);
	testbed_lose_quorum();
	session->fatal = displace_cached_handles;
	how.no_quorum = PAXSHM_FAIL;
	cr_expect_eq(paxshm_lock_with(session, key.text, &how, NULL), -ENETUNREACH);
	displace_cached_handles(session, 0, NULL, NULL);
}

Test(lock_many, grants_may_be_longer_than_this_library_knows)
{
	struct {
		struct paxshm_grant grant;
		uint64_t later;
	} longer[2] = { { .grant.size = sizeof(longer[0]) }, { .grant.size = sizeof(longer[0]) } };

	cr_assert_eq(paxshm_lock_many(locks, 2, NULL, &longer[0].grant), 0);
	cr_expect_eq(longer[AB].grant.token, testbed_token("ab"));
	cr_expect_eq(longer[0].later, 0);
}

Test(lock_many, bad_arguments_acquire_nothing)
{
	paxshm_session *other = testbed_open(10000);
	paxshm_lock_handle *seconds[] = { locks[A], handle_of(session, "a"), handle_of(other, "b"), NULL };

	for (unsigned i = 0; i < ARRAY_LEN(seconds); i++)
		cr_expect_eq(paxshm_lock_many((paxshm_lock_handle *[]){ locks[A], seconds[i] }, 2, NULL, NULL),
			     -EINVAL);
	cr_expect_eq(paxshm_lock_many(NULL, 1, NULL, NULL), -EINVAL);
	cr_expect_eq(paxshm_lock_many(NULL, 0, NULL, NULL), 0);
	how.flags = PAXSHM_ASYNC;
	cr_expect_eq(paxshm_lock_many(locks, N, &how, NULL), -EINVAL);
	grants[N - 1].size = 0;
	cr_expect_eq(paxshm_lock_many(locks, N, NULL, grants), -EINVAL);
	cr_expect_eq(TESTBED_SAW(acquires), 0);
	paxshm_close(other);
}

Test(lock_many, keys_are_locked_for_the_calling_thread)
{
	const char *keys[] = { "b", "ab", "a", "b" };

	cr_expect_eq(paxshm_lock_keys(session, keys, 4, NULL, NULL), -EINVAL);
	cr_expect_eq(paxshm_lock_keys(session, (const char *[]){ "a", "" }, 2, NULL, NULL), -EINVAL);
	cr_assert_eq(paxshm_lock_keys(session, keys, N, NULL, grants), 0);
	for (unsigned i = 0; i < N; i++) {
		cr_expect_eq(grants[i].token, testbed_token(keys[i]));
		cr_expect_eq(paxshm_unlock(session, keys[i]), 0);
	}
	cr_expect_eq(held(), 0);
}
