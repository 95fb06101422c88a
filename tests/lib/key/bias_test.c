/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of biased locking: a handle that one thread uses needs no mutex and no system call. A second thread revokes
 * the bias, and no acquire or release is lost. */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/membarrier.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/session/session.h"
#include "shm/atom.h"
#include "tests/lib/one_session.h"
#include "tests/skip.h"

static paxshm_lock_handle *shared;

static void start(void)
{
	testbed_start();
}

static void stop(void)
{
	if (session)
		paxshm_close(session);
	testbed_stop();
}

TestSuite(bias, .init = start, .fini = stop, .timeout = 60);

static paxshm_lock_handle *handle(const char *key)
{
	paxshm_lock_handle *l = NULL;

	cr_assert_eq(paxshm_lock_ref(session, key, strlen(key), &l), 0);
	return l;
}

/* Opens a session, and registers for membarrier(2) itself: paxshm_open() defers that in a process with threads. */
static void open_session(void)
{
	(void)bias_register();
	session = testbed_open(10000);
	shared = handle("k");
}

/* ---- system calls ---- */

static volatile sig_atomic_t trapped;

static void on_trap(int number)
{
	(void)number;
	trapped++;
}

/* From now on, each system call of this thread raises SIGSYS, except rt_sigreturn and exit. */
static void trap_all(void)
{
	struct sock_filter all[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, __NR_rt_sigreturn, 2, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, __NR_exit, 1, 0),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_TRAP),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
	};
	struct sock_fprog filter = { .len = sizeof(all) / sizeof(all[0]), .filter = all };
	struct sigaction act = { .sa_handler = on_trap };

	sigaction(SIGSYS, &act, NULL);
	cr_assert_eq(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), 0);
	cr_assert_eq(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter), 0);
}

static int failures;

static void *quietly(void *context)
{
	struct paxshm_acquire how = PAXSHM_INIT(how);
	struct paxshm_grant grant = PAXSHM_INIT(grant);
	const struct paxshm_acquire try = { .size = sizeof(try), .flags = PAXSHM_NOWAIT };
	paxshm_lock_handle *l = handle("k"), *other = handle("k");

	failures += paxshm_lock_acquire(l, NULL, NULL) != 0;
	failures += paxshm_lock_release(l) != 0;
	trap_all();
	for (int i = 0; i < 1000; i++) {
		failures += paxshm_lock_acquire(l, NULL, NULL) != 0;
		failures += paxshm_lock_acquire(l, &how, &grant) != 0;
		failures += paxshm_lock_check(l) != 0;
		failures += paxshm_lock_acquire(other, &try, NULL) != -EBUSY;
		failures += paxshm_lock_release(l) != 0;
		failures += paxshm_lock_release(l) != 0;
	}
	if (trapped == 0 && context)
		failures += (syscall(SYS_getpid), trapped != 1); /* check that the seccomp filter traps a call */
	else
		failures++;
	syscall(SYS_exit, 0); /* the normal exit of a thread would make other system calls */
	return NULL;
}

static void run_quietly(uint64_t lease_ns)
{
	pthread_t thread;

	open_session();
	if (!session->biased)
		SKIP_AFTER(stop, "no membarrier here: every handle goes by the mutex");
	testbed_lease(lease_ns);
	cr_assert_eq(pthread_create(&thread, NULL, quietly, &testbed), 0);
	pthread_join(thread, NULL);
	cr_expect_eq(failures, 0);
	cr_expect_eq(TESTBED_SAW(acquires), 1);
}

Test(bias, a_warm_pair_and_a_refused_try_make_no_system_call)
{
	run_quietly(3600 * NS_PER_S);
}

Test(bias, nor_does_it_where_leases_do_not_end)
{
	run_quietly(NEVER);
}

/* ---- the lease on the uncontended path, which only a biased handle takes ---- */

/* Acquires the lock without the agent, after another handle has brought it to this host. */
static void hold_warm(uint32_t mode)
{
	const struct paxshm_acquire how = { .size = sizeof(how), .mode = mode };

	open_session();
	paxshm_lock_handle *first = handle("k");

	cr_assert_eq(paxshm_lock_acquire(first, &how, NULL), 0);
	if (mode == PAXSHM_EX)
		cr_assert_eq(paxshm_lock_release(first), 0);
	cr_assert_eq(paxshm_lock_acquire(shared, &how, NULL), 0);
	cr_assert_eq(TESTBED_SAW(acquires), 1);
}

Test(bias, a_warm_acquire_needs_a_lease)
{
	const struct paxshm_acquire how = { .size = sizeof(how), .no_quorum = PAXSHM_RETURN };

	hold_warm(PAXSHM_EX);
	cr_assert_eq(paxshm_lock_release(shared), 0);
	testbed_lease(0);
	cr_expect_eq(paxshm_lock_acquire(shared, &how, NULL), -ENETUNREACH);
}

Test(bias, a_warm_release_reports_that_the_lease_has_ended)
{
	hold_warm(PAXSHM_EX);
	testbed_cut_off();
	cr_expect_eq(paxshm_lock_release(shared), -ENETUNREACH);
}

Test(bias, a_warm_release_of_a_reader_reports_that_the_lease_has_ended)
{
	hold_warm(PAXSHM_PR);
	testbed_cut_off();
	cr_expect_eq(paxshm_lock_release(shared), -ENETUNREACH);
}

/* ---- many threads ---- */

enum { THREADS = 4, TURNS = 2000 };

/* Many threads acquire and release one handle. They take turns, and the lock is free at the end. */
static void *come_and_go(void *context)
{
	for (int i = 0; i < TURNS; i++) {
		if (paxshm_lock_acquire(shared, NULL, NULL) != 0 || paxshm_lock_check(shared) != 0 ||
		    paxshm_lock_release(shared) != 0)
			return context;
	}
	return NULL;
}

static void all_come_and_go(void)
{
	pthread_t thread[THREADS];
	void *wrong;

	for (int i = 0; i < THREADS; i++)
		cr_assert_eq(pthread_create(&thread[i], NULL, come_and_go, &testbed), 0);
	for (int i = 0; i < THREADS; i++) {
		pthread_join(thread[i], &wrong);
		cr_expect_null(wrong);
	}
	cr_expect_eq(shared->depth, 0);
	cr_expect_eq(testbed_owner("k"), 0);
	cr_expect_eq(paxshm_lock_release(shared), -ESTALE);
}

Test(bias, threads_of_one_handle_lose_no_count)
{
	open_session();
	all_come_and_go();
	cr_expect(shared->bias.shared);
}

/* Uses the shared handle until *stop is set, so that another thread revokes the bias while this one is at work. */
static void *keep_going(void *stop)
{
	while (!atom_load_acquire((uint32_t *)stop))
		if (paxshm_lock_acquire(shared, NULL, NULL) != 0 || paxshm_lock_release(shared) != 0)
			return stop;
	return NULL;
}

Test(bias, a_second_thread_that_comes_at_any_moment_loses_nothing)
{
	open_session();
	for (int i = 0; i < 200; i++) {
		uint32_t end = 0;
		pthread_t first;
		void *wrong;

		shared = handle("k");
		cr_assert_eq(pthread_create(&first, NULL, keep_going, &end), 0);
		while (atom_load_acquire(&shared->bias.thread) == BIAS_NOBODY)
			sched_yield();
		for (int j = 0; j < 20; j++) {
			cr_assert_eq(paxshm_lock_acquire(shared, NULL, NULL), 0);
			cr_assert_eq(paxshm_lock_check(shared), 0);
			cr_assert_eq(paxshm_lock_release(shared), 0);
		}
		atom_store_release(&end, 1u);
		pthread_join(first, &wrong);
		cr_assert_null(wrong);
		cr_assert_eq(shared->depth, 0);
		cr_assert_eq(testbed_owner("k"), 0);
	}
}

static void *bias_here(void *context)
{
	return paxshm_lock_acquire(shared, NULL, NULL) == 0 ? NULL : context;
}

Test(bias, a_second_thread_waits_until_the_first_has_left)
{
	pthread_t thread;
	uint32_t *inside;
	void *wrong;

	open_session();
	if (!session->biased)
		SKIP_AFTER(stop, "no membarrier here");
	cr_assert_eq(paxshm_lock_acquire(shared, NULL, NULL), 0);
	cr_assert_eq(paxshm_lock_release(shared), 0);
	inside = &shared->bias.inside;
	cr_assert(bias_enter(&shared->bias));
	cr_assert_eq(pthread_create(&thread, NULL, bias_here, &testbed), 0);
	while (!atom_load_acquire(&shared->bias.shared))
		sched_yield();
	usleep(5000);
	cr_expect_eq(shared->depth, 0);
	cr_expect_eq(*inside, 1);
	bias_leave(&shared->bias);
	pthread_join(thread, &wrong);
	cr_expect_null(wrong);
	cr_expect_eq(shared->depth, 1);
	cr_expect_not(bias_enter(&shared->bias), "for ever");
}

static void *release_here(void *context)
{
	return paxshm_lock_release(shared) == 0 ? NULL : context;
}

Test(bias, a_second_thread_that_only_releases_revokes_the_bias_too)
{
	pthread_t thread;
	void *wrong;

	open_session();
	cr_assert_eq(paxshm_lock_acquire(shared, NULL, NULL), 0);
	cr_assert_eq(pthread_create(&thread, NULL, release_here, &testbed), 0);
	pthread_join(thread, &wrong);
	cr_expect_null(wrong);
	cr_expect_not(bias_enter(&shared->bias));
}

Test(bias, a_thread_without_a_number_enters_no_handle_that_is_nobodys)
{
	open_session();
	cr_assert_eq(shared->bias.thread, BIAS_NOBODY);
	cr_expect_not(bias_enter(&shared->bias));
}

/* ---- a process with threads ---- */

static void pairs(paxshm_lock_handle *l, unsigned n)
{
	while (n--)
		if (paxshm_lock_acquire(l, NULL, NULL) != 0 || paxshm_lock_release(l) != 0)
			cr_assert_fail("a pair has failed");
}

static bool is_registered(void)
{
	return syscall(SYS_membarrier, MEMBARRIER_CMD_PRIVATE_EXPEDITED, 0, 0) == 0;
}

Test(bias, a_process_with_threads_registers_after_many_acquires_even_if_it_holds_a_lock)
{
	session = testbed_open(10000);
	testbed_lease(NEVER);
	shared = handle("k");
	paxshm_lock_handle *outer = handle("outer"), *own = handle("own"), *early = handle("early");

	all_come_and_go();
	pairs(early, 1);
	cr_assert_eq(paxshm_lock_acquire(outer, NULL, NULL), 0);
	pairs(own, HANDLE_BIAS_AFTER / 2);
	cr_assert_not(is_registered());
	pairs(own, HANDLE_BIAS_AFTER / 2);
	pairs(early, 1);
	pairs(shared, 1);
	cr_expect_eq(early->bias.shared, own->bias.shared);
	bool is_biased = bias_enter(&own->bias);

	bias_leave(&own->bias);
	cr_expect_eq(is_biased, bias_register());
	cr_expect_not(bias_enter(&shared->bias), "several threads have used it");
}

Test(bias, a_process_without_threads_registers_at_once)
{
	int status;
	pid_t child = fork();

	if (child == 0)
		_exit(!bias_registers_at_once());
	cr_assert_eq(waitpid(child, &status, 0), child);
	cr_expect_eq(status, 0);
	cr_expect_not(bias_registers_at_once());
}

/* ---- a kernel without membarrier(2) ---- */

static void forbid_membarrier(void)
{
	struct sock_filter one[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, __NR_membarrier, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
	};
	struct sock_fprog filter = { .len = sizeof(one) / sizeof(one[0]), .filter = one };

	cr_assert_eq(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), 0);
	cr_assert_eq(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter), 0);
}

Test(bias, without_a_barrier_every_handle_is_shared_from_the_start)
{
	forbid_membarrier();
	open_session();
	cr_expect_not(session->biased);
	cr_expect(shared->bias.shared);
	all_come_and_go();
	cr_expect_eq(paxshm_lock_acquire(shared, NULL, NULL), 0);
	cr_expect_eq(paxshm_lock_acquire(shared, NULL, NULL), 0);
	cr_expect_eq(paxshm_lock_release(shared), 0);
	cr_expect_eq(paxshm_lock_release(shared), 0);
	cr_expect_eq(TESTBED_SAW(acquires), 1, "the gate is used all the same");
}

Test(bias, a_barrier_that_is_forbidden_later_is_made_up_for)
{
	open_session();
	cr_assert_eq(paxshm_lock_acquire(shared, NULL, NULL), 0);
	cr_assert_eq(paxshm_lock_release(shared), 0);
	forbid_membarrier();
	all_come_and_go();
}
