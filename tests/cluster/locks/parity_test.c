/* SPDX-License-Identifier: Apache-2.0 */
/* The basic guarantees of a lock, which paxshm shares with the Elixir library Paxtor, from C and from paxctl. Those of
 * names are in ../names and ../messages. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "shm/sys.h"
#include "tests/cluster/rigs/remote.h"
#include "tests/cluster/rigs/rig.h"

RIG_SUITE(parity);

static bool died_of(int status, int signal)
{
	return WIFSIGNALED(status) && WTERMSIG(status) == signal;
}

static void three_hosts(void)
{
	rig_start(&(struct rig_plan){ .voters = 3 });
}

/* Takes the quorum from host n: stops all other agents, and waits until host n has noticed. */
static void leave_alone(unsigned n)
{
	for (unsigned i = 1; i <= rig->n; i++)
		if (i != n)
			rig_signal_agent(i, SIGSTOP);
	RIG_WAIT(!rig_status(n).quorum, "host %u alone knows it", n);
}

static void let_all_go_on(void)
{
	for (unsigned i = 1; i <= rig->n; i++)
		if (rig->host[i].stopped)
			rig_signal_agent(i, SIGCONT);
	rig_settle(0);
}

/* Starts "paxctl lock KEY" whose command writes one line into a pipe. */
static pid_t paxctl_lock(unsigned n, const char *key, int *ret_out)
{
	int ends[2];
	pid_t pid;

	cr_assert_eq(pipe2(ends, O_CLOEXEC), 0);
	pid = rig_spawn(-1, ends[1], (const char *const[]){ "paxctl", "lock", "--socket", rig->host[n].socket, key, "--", "sh", "-c", "echo ran $PAXSHM_KEY $PAXSHM_TOKEN", NULL });
	close(ends[1]);
	*ret_out = ends[0];
	return pid;
}

static bool silent(int fd)
{
	char byte;

	fcntl(fd, F_SETFL, O_NONBLOCK);
	bool nothing = read(fd, &byte, 1) < 0 && errno == EAGAIN;
	fcntl(fd, F_SETFL, 0);
	return nothing;
}

static void expect_holder(const struct paxshm_who *who, const struct remote *p)
{
	uint64_t start;

	cr_assert_eq(sys_start_time(p->process.pid, &start), 0);
	cr_assert_eq(who->host_id, p->host);
	cr_assert_str_eq(who->host, rig->host[p->host].name);
	cr_assert_eq(who->pid, (uint32_t)p->process.pid);
	cr_assert_eq(who->start_time, start);
	cr_assert_neq(who->session, 0);
}

/* ---- a lock call blocks until the caller holds the key, in the whole cluster ---- */

Test(parity, lock_waits_until_the_key_is_owned)
{
	three_hosts();
	struct remote *a = remote_new(1), *b = remote_new(2), *c = remote_new(1);
	struct answer first = remote_lock(a, "k"), second, third;

	cr_assert_eq(first.rc, 0);
	cr_assert_eq(first.grant.flags, 0);
	remote_queue(b, "k");
	RIG_WAIT(rig_waiting(1, "k") == 1);
	remote_queue(c, "k");
	cr_assert_not(remote_answered(b));
	cr_assert_not(remote_answered(c));

	cr_assert_eq(remote_unlock(a, "k"), 0);
	struct remote *winner = NULL, *loser;
	RIG_WAIT((winner = remote_answered(b) ? b : remote_answered(c) ? c
								       : NULL) != NULL);
	loser = winner == b ? c : b;
	second = remote_answer(winner);
	cr_assert_eq(second.rc, 0);
	cr_assert_gt(second.grant.token, first.grant.token);
	cr_assert_not(remote_answered(loser), "two own it at once");
	cr_assert_eq(remote_unlock(winner, "k"), 0);
	third = remote_answer(loser);
	cr_assert_eq(third.rc, 0);
	cr_assert_gt(third.grant.token, second.grant.token);
	cr_assert_eq(remote_unlock(loser, "k"), 0);
	remote_free(a), remote_free(b), remote_free(c);
	rig_end();
}

Test(parity, lock_and_unlock_by_key)
{
	three_hosts();
	paxshm_session *s = rig_open(2);
	struct remote *other = remote_new(3);
	uint64_t token = 0;

	cr_assert_eq(paxshm_lock(s, "k"), 0);
	cr_assert_eq(paxshm_token(s, "k", &token), 0);
	cr_assert_eq(remote_try(other, "k").rc, -EBUSY);
	cr_assert_eq(paxshm_unlock(s, "k"), 0);
	cr_assert_eq(paxshm_unlock(s, "k"), -ESTALE);

	struct answer later = remote_lock(other, "k");
	cr_assert_eq(later.rc, 0);
	cr_assert_gt(later.grant.token, token);
	cr_assert_eq(paxshm_close(s), 0);
	remote_free(other);
	rig_end();
}

Test(parity, locks_of_other_keys_do_not_wait)
{
	three_hosts();
	struct remote *a = remote_new(1), *b = remote_new(2);

	cr_assert_eq(remote_lock(a, "one").rc, 0);
	cr_assert_eq(remote_lock(b, "another").rc, 0);
	cr_assert_eq(remote_try(b, "one").rc, -EBUSY);
	remote_free(a), remote_free(b);
	rig_end();
}

Test(parity, lock_waits_from_the_command_line)
{
	three_hosts();
	struct remote *p = remote_new(1);
	struct answer held = remote_lock(p, "k");
	char said[256] = "", key[32];
	unsigned long long token;
	int out, status;
	pid_t ctl;

	cr_assert_eq(held.rc, 0);
	ctl = paxctl_lock(2, "k", &out);
	RIG_WAIT(rig_waiting(1, "k") == 1);
	cr_assert(silent(out), "the command ran without the lock");
	cr_assert_eq(remote_unlock(p, "k"), 0);
	cr_assert(rig_exited(rig_wait(ctl), 0));
	cr_assert_gt(read(out, said, sizeof(said) - 1), 0);
	cr_assert_eq(sscanf(said, "ran %31s %llu", key, &token), 2);
	cr_assert_str_eq(key, "k");
	cr_assert_gt(token, held.grant.token);
	close(out);

	/* paxctl ends with its command's exit status or signal, and releases the lock. */
	cr_assert(rig_exited(rig_paxctl(said, 3, "lock", "k", "--", "sh", "-c", "exit 7"), 7));
	status = rig_paxctl(said, 3, "lock", "k", "--", "sh", "-c", "kill -TERM $$");
	cr_assert(died_of(status, SIGTERM));
	cr_assert(rig_exited(rig_paxctl(said, 3, "lock", "k", "--", "/nowhere"), 127));
	cr_assert_eq(remote_try(p, "k").rc, 0);
	remote_free(p);
	rig_end();
}

/* ---- PAXSHM_NOWAIT fails at once and names the holder ---- */

Test(parity, a_try_answers_with_the_holder)
{
	three_hosts();
	struct remote *holder = remote_new(1), *here = remote_new(1), *there = remote_new(2);
	struct answer a;

	cr_assert_eq(remote_try(holder, "k").rc, 0, "a free lock is taken by a try");
	a = remote_try(here, "k");
	cr_assert_eq(a.rc, -EBUSY);
	expect_holder(&a.grant.holder, holder);
	a = remote_try(there, "k");
	cr_assert_eq(a.rc, -EBUSY);
	expect_holder(&a.grant.holder, holder);

	cr_assert_eq(remote_unlock(holder, "k"), 0);
	cr_assert_eq(remote_try(there, "k").rc, 0);
	a = remote_try(here, "k");
	cr_assert_eq(a.rc, -EBUSY);
	expect_holder(&a.grant.holder, there);
	remote_free(holder), remote_free(here), remote_free(there);
	rig_end();
}

Test(parity, a_try_behind_waiters_does_not_wait)
{
	three_hosts();
	struct remote *holder = remote_new(1), *waiter = remote_new(2), *third = remote_new(3);
	struct answer a;

	cr_assert_eq(remote_lock(holder, "k").rc, 0);
	remote_queue(waiter, "k");
	RIG_WAIT(rig_waiting(1, "k") == 1);
	a = remote_try(third, "k");
	cr_assert_eq(a.rc, -EBUSY);
	expect_holder(&a.grant.holder, holder);
	cr_assert_not(remote_answered(waiter));
	cr_assert_eq(remote_unlock(holder, "k"), 0);
	cr_assert_eq(remote_answer(waiter).rc, 0);
	remote_free(holder), remote_free(waiter), remote_free(third);
	rig_end();
}

Test(parity, a_try_from_the_command_line)
{
	three_hosts();
	struct remote *p = remote_new(1);
	char said[512], who[64];

	cr_assert_eq(remote_lock(p, "k").rc, 0);
	snprintf(who, sizeof(who), "pid %d on h1", (int)p->process.pid);
	for (unsigned n = 1; n <= 2; n++) {
		cr_assert(rig_exited(rig_paxctl(said, n, "lock", "-n", "k", "--", "echo", "ran"), 1));
		cr_assert(strstr(said, who), "%s", said);
		cr_assert_not(strstr(said, "ran"));
	}
	cr_assert(rig_exited(rig_paxctl(said, 2, "lock", "-n", "-E", "9", "k", "--", "true"), 9));
	cr_assert(rig_exited(rig_paxctl(said, 2, "lock", "-w", "0.05", "-E", "9", "k", "--", "true"), 9));
	remote_free(p);
	cr_assert(rig_exited(rig_paxctl(said, 2, "lock", "k", "--", "true"), 0));
	rig_end();
}

/* ---- without a quorum, PAXSHM_RETRY keeps waiting ---- */

Test(parity, retry_waits_for_a_majority)
{
	three_hosts();
	struct remote *p = remote_new(1);
	int out;

	cr_assert_eq(remote_lock(p, "warm").rc, 0);
	leave_alone(1);
	remote_queue(p, "k");
	pid_t ctl = paxctl_lock(1, "other", &out);
	/* Both callers must keep waiting for two leases: twice the time that a host needs to notice a lost quorum. */
	uint64_t until = paxshm_deadline_ms(2 * RIG_LEASE_MS);
	while (paxshm_deadline_ms(0) < until) {
		cr_assert_not(remote_answered(p));
		cr_assert(silent(out));
		rig_nap();
	}
	let_all_go_on();
	cr_assert_eq(remote_answer(p).rc, 0);
	cr_assert(rig_exited(rig_wait(ctl), 0));
	cr_assert_not(silent(out));
	close(out);
	remote_free(p);
	rig_end();
}

Test(parity, a_deadline_and_a_cancel_end_the_wait)
{
	three_hosts();
	struct remote *p = remote_new(1);
	struct order o = { .op = DO_LOCK, .key = "k", .wait_ms = 50 };

	leave_alone(1);
	cr_assert_eq(remote_do(p, &o).rc, -ETIMEDOUT);
	o.wait_ms = 0;
	o.cancel = true;
	cr_assert_eq(remote_do(p, &o).rc, -ECANCELED);
	let_all_go_on();
	struct remote *q = remote_new(2);
	cr_assert_eq(remote_lock(q, "k").rc, 0);
	remote_free(p), remote_free(q);
	rig_end();
}

/* ---- without a quorum, PAXSHM_FAIL aborts the caller ---- */

Test(parity, fail_aborts_with_a_line_on_standard_error)
{
	three_hosts();
	struct order o = { .op = DO_LOCK, .key = "k", .no_quorum = PAXSHM_FAIL };
	char said[512] = "";
	int err[2], status;

	cr_assert_eq(pipe2(err, O_CLOEXEC), 0);
	struct remote *p = remote_new_err(1, err[1]);
	close(err[1]);
	cr_assert_eq(remote_do(p, &o).rc, 0, "with a majority nothing fails");
	o.key[0] = 'l';
	leave_alone(1);
	remote_send(p, &o);
	status = rig_wait(p->process.pid);
	cr_assert(died_of(status, SIGABRT));
	cr_assert_gt(read(err[0], said, sizeof(said) - 1), 0);
	cr_assert(strstr(said, "paxshm"), "%s", said);
	cr_assert_eq(strchr(said, '\n'), said + strlen(said) - 1, "one line: %s", said);
	close(err[0]);

	status = rig_paxctl(said, 1, "lock", "--no-quorum", "fail", "k", "--", "true");
	cr_assert(died_of(status, SIGABRT));
	let_all_go_on();
	rig_end();
}

Test(parity, fail_calls_the_handler_of_the_program)
{
	three_hosts();
	struct remote *p = remote_new(1);
	struct order o = { .op = DO_LOCK, .key = "k", .no_quorum = PAXSHM_FAIL, .custom_handler = true };
	struct answer a;

	/* Make one call while there is still a quorum, because the client opens its session at its first call. */
	cr_assert_eq(remote_do(p, &(struct order){ .op = DO_CHECK, .key = "k", .custom_handler = true }).rc, -ESTALE);
	leave_alone(1);
	a = remote_do(p, &o);
	cr_assert_eq(a.handled, 1);
	cr_assert_eq(a.rc, -ENETUNREACH, "a handler that returns makes the call return");
	o.flags = PAXSHM_NOWAIT;
	a = remote_do(p, &o);
	cr_assert_eq(a.handled, 2);
	cr_assert_eq(a.rc, -ENETUNREACH);
	let_all_go_on();
	a = remote_do(p, &o);
	cr_assert_eq(a.handled, 2);
	cr_assert_eq(a.rc, 0);
	remote_free(p);
	rig_end();
}

/* ---- without a quorum, PAXSHM_RETURN returns an error ---- */

Test(parity, return_answers_that_there_is_no_quorum)
{
	three_hosts();
	struct remote *p = remote_new(1);
	struct order o = { .op = DO_LOCK, .key = "k", .no_quorum = PAXSHM_RETURN };
	char said[512];

	leave_alone(1);
	cr_assert_eq(remote_do(p, &o).rc, -ENETUNREACH);
	o.flags = PAXSHM_NOWAIT;
	cr_assert_eq(remote_do(p, &o).rc, PAXSHM_NO_QUORUM);
	cr_assert(rig_exited(rig_paxctl(said, 1, "lock", "--no-quorum", "return", "k", "--", "echo", "ran"), 75));
	cr_assert_not(strstr(said, "ran"));
	cr_assert(rig_exited(rig_paxctl(said, 1, "status"), 75));
	let_all_go_on();
	cr_assert_eq(remote_do(p, &o).rc, 0);
	remote_free(p);
	rig_end();
}

Test(parity, return_also_ends_calls_that_wait_already)
{
	three_hosts();
	struct remote *holder = remote_new(2), *here = remote_new(1), *waiter = remote_new(1), *alone = remote_new(1);
	struct order o = { .op = DO_LOCK, .key = "k", .no_quorum = PAXSHM_RETURN };

	cr_assert_eq(remote_lock(holder, "k").rc, 0);
	cr_assert_eq(remote_lock(here, "l").rc, 0);
	remote_send(waiter, &o);
	RIG_WAIT(rig_waiting(1, "k") == 1);
	cr_assert_not(remote_answered(waiter));
	leave_alone(1);
	cr_assert_eq(remote_answer(waiter).rc, -ENETUNREACH);

	/* The cluster may grant "l" elsewhere at any time, so this host must not hand it to a local waiter. */
	strcpy(o.key, "l");
	cr_assert_eq(remote_check(here, "l"), -ENETUNREACH);
	remote_send(alone, &o);
	cr_assert_eq(remote_unlock(here, "l"), -ENETUNREACH);
	cr_assert_eq(remote_answer(alone).rc, -ENETUNREACH);
	let_all_go_on();

	/* The failed call has withdrawn its request, so the lock does not go to host 1. */
	cr_assert_eq(remote_unlock(holder, "k"), 0);
	cr_assert_eq(remote_lock(holder, "k").rc, 0);
	remote_free(holder), remote_free(here), remote_free(waiter), remote_free(alone);
	rig_end();
}

/* ---- locks are reentrant ---- */

Test(parity, locks_are_reentrant_and_counted)
{
	three_hosts();
	struct remote *a = remote_new(1), *b = remote_new(2), *c = remote_new(1);
	struct answer first = remote_lock(a, "k"), again;

	cr_assert_eq(first.rc, 0);
	remote_queue(b, "k");
	remote_queue(c, "k");
	again = remote_lock(a, "k");
	cr_assert_eq(again.rc, 0, "before others that wait");
	cr_assert(again.grant.flags & PAXSHM_REENTERED);
	cr_assert_eq(again.grant.token, first.grant.token);
	cr_assert_eq(remote_try(a, "k").rc, 0);

	cr_assert_eq(remote_unlock(a, "k"), 0);
	cr_assert_eq(remote_unlock(a, "k"), 0);
	cr_assert_eq(remote_check(a, "k"), 0, "owned until the last release");
	cr_assert_not(remote_answered(b));
	cr_assert_not(remote_answered(c));
	cr_assert_eq(remote_unlock(a, "k"), 0);
	RIG_WAIT(remote_answered(b) || remote_answered(c));
	cr_assert_eq(remote_unlock(a, "k"), -ESTALE);
	remote_free(a), remote_free(b), remote_free(c);
	rig_end();
}

Test(parity, another_process_is_another_owner)
{
	three_hosts();
	char said[512], inner[512];
	struct remote *p = remote_new(1);

	cr_assert_eq(remote_lock(p, "k").rc, 0);
	cr_assert_eq(remote_lock(p, "k").rc, 0);
	cr_assert(rig_exited(rig_paxctl(said, 1, "lock", "-n", "k", "--", "true"), 1));
	remote_free(p);

	/* As with flock(1), a command does not inherit the right to reenter the lock that it runs under. */
	snprintf(inner, sizeof(inner), "%s lock -n -E 9 --socket %s k -- true", rig_program("paxctl"), rig->host[1].socket);
	cr_assert(rig_exited(rig_paxctl(said, 1, "lock", "k", "--", "sh", "-c", inner), 9));
	rig_end();
}

/* ---- a lock is freed when its holder ends, and one waiter gets it ---- */

enum ending { RELEASES,
	      CLOSES,
	      EXITS,
	      CRASHES };

static void one_waiter_gets_it(enum ending ending)
{
	struct remote *owner = remote_new(1), *near = remote_new(1), *far = remote_new(2), *winner = NULL;
	struct answer first = remote_lock(owner, "k"), second;

	cr_assert_eq(first.rc, 0);
	remote_queue(near, "k");
	remote_queue(far, "k");
	RIG_WAIT(rig_waiting(1, "k") == 1);
	switch (ending) {
	case RELEASES: cr_assert_eq(remote_unlock(owner, "k"), 0); break;
	case CLOSES:
		remote_begin(owner, DO_CLOSE, "");
		cr_assert_eq(remote_answer(owner).rc, 0);
		break;
	case EXITS: remote_free(owner); break;
	case CRASHES: remote_kill(owner); break;
	}
	RIG_WAIT((winner = remote_answered(near) ? near : remote_answered(far) ? far
									       : NULL) != NULL);
	second = remote_answer(winner);
	cr_assert_eq(second.rc, 0);
	cr_assert_gt(second.grant.token, first.grant.token);
	cr_assert_eq(!!(second.grant.flags & PAXSHM_OWNER_DIED), ending == CRASHES);
	cr_assert_eq(rig_holder(3, "k").pid, (uint32_t)winner->process.pid);
	cr_assert_not(remote_answered(winner == near ? far : near), "two own it at once");
	cr_assert_eq(remote_unlock(winner, "k"), 0);
	second = remote_answer(winner == near ? far : near);
	cr_assert_eq(second.rc, 0);
	cr_assert_not(second.grant.flags & PAXSHM_OWNER_DIED, "said once");
	if (ending != EXITS)
		remote_free(owner);
	remote_free(near), remote_free(far);
	RIG_WAIT(rig_holder(3, "k").host_id == 0);
}

Test(parity, one_waiter_follows_a_release_close_exit_or_crash)
{
	three_hosts();
	one_waiter_gets_it(RELEASES);
	one_waiter_gets_it(CLOSES);
	one_waiter_gets_it(EXITS);
	one_waiter_gets_it(CRASHES);
	rig_end();
}

Test(parity, the_lock_of_a_command_goes_to_a_waiter)
{
	three_hosts();
	struct remote *p = remote_new(2);
	int in[2];

	cr_assert_eq(pipe2(in, O_CLOEXEC), 0);
	pid_t ctl = rig_spawn(in[0], -1, (const char *const[]){ "paxctl", "lock", "--socket", rig->host[1].socket, "k", "--", "cat", NULL });
	close(in[0]);
	RIG_WAIT(!strcmp(rig_holder(1, "k").program, "cat"));
	remote_queue(p, "k");
	RIG_WAIT(rig_waiting(1, "k") == 1);
	cr_assert_not(remote_answered(p));
	close(in[1]);
	cr_assert_eq(remote_answer(p).rc, 0);
	cr_assert(rig_exited(rig_wait(ctl), 0));
	remote_free(p);
	rig_end();
}

/* ---- every host can name a lock's holder ---- */

Test(parity, every_host_knows_the_process_that_owns_a_lock)
{
	three_hosts();
	struct remote *p = remote_new(2);
	char said[1024], who[64];
	struct answer a = remote_lock(p, "k");

	cr_assert_eq(a.rc, 0);
	rig_barrier(); /* let all hosts catch up, because the queries below read only their own tables */
	for (unsigned n = 1; n <= 3; n++) {
		struct paxshm_who seen = PAXSHM_INIT(seen);

		for (uint32_t flags = 0; flags <= PAXSHM_LINEARIZABLE; flags++) {
			cr_assert_eq(paxshm_holder(rig_watch(n), "k", 1, flags, &seen), 0);
			expect_holder(&seen, p);
			cr_assert_eq(seen.token, a.grant.token);
		}
		cr_assert_eq(paxshm_resolve(rig_watch(n), "lock:k", &seen), 0);
		expect_holder(&seen, p);
		snprintf(who, sizeof(who), "%d", (int)p->process.pid);
		cr_assert(rig_exited(rig_paxctl(said, n, "holder", "k"), 0));
		cr_assert(strstr(said, "h2") && strstr(said, who), "%s", said);
		cr_assert(rig_exited(rig_paxctl(said, n, "holder", "--json", "--linearizable", "k"), 0));
		cr_assert(strstr(said, "\"host\"") && strstr(said, who), "%s", said);
	}
	cr_assert_eq(remote_unlock(p, "k"), 0);
	for (unsigned n = 1; n <= 3; n++) {
		struct paxshm_who untouched = PAXSHM_INIT(untouched);

		cr_assert_eq(paxshm_holder(rig_watch(n), "k", 1, PAXSHM_LINEARIZABLE, &untouched), -ESRCH);
		cr_assert_eq(untouched.pid, 0);
		cr_assert(rig_exited(rig_paxctl(said, n, "holder", "--linearizable", "k"), 1));
	}
	remote_free(p);
	rig_end();
}

/* ---- a call to a name starts its program if none runs ---- */

static void expect_answer(unsigned host, const struct paxshm_name *to, const char *text, const char *expected)
{
	struct paxshm_message reply = PAXSHM_INIT(reply);

	cr_assert_eq(paxshm_name_call(rig_watch(host), to, text, strlen(text), paxshm_deadline_ms(RIG_TIMEOUT_MS), &reply), 0);
	cr_assert_eq(reply.len, strlen(expected));
	cr_assert_eq(memcmp(reply.bytes, expected, reply.len), 0, "%.*s", (int)reply.len, (const char *)reply.bytes);
}

Test(parity, a_call_to_a_name_starts_it)
{
	char *server[] = { (char *)rig_program("paxctl"), "recv", "--", "tr", "a-z", "A-Z", NULL };
	struct paxshm_child child = { .size = sizeof(child), .argv = server };
	struct paxshm_who first, now;
	struct paxshm_name n;

	three_hosts();
	setenv("PAXSHM_PAXCTL", rig_program("paxctl"), 1);
	first = now = (struct paxshm_who)PAXSHM_INIT(now);
	cr_assert_eq(paxshm_name_init(&n, "n", 1, &child), 0);
	cr_assert_eq(paxshm_send(rig_watch(2), "name:n", "x", 1), -ESRCH, "an address alone starts nothing");
	expect_answer(2, &n, "started", "STARTED");
	cr_assert_eq(paxshm_lookup(rig_watch(2), "n", 1, PAXSHM_LINEARIZABLE, &first), 0);
	cr_assert_eq(first.host_id, 2);
	RIG_WAIT(paxshm_alive(rig_watch(1), "n", 1) == 1);
	expect_answer(1, &n, "from another host", "FROM ANOTHER HOST");
	cr_assert_eq(paxshm_send(rig_watch(1), "name:n", "x", 1), 0);
	cr_assert_eq(paxshm_lookup(rig_watch(1), "n", 1, PAXSHM_LINEARIZABLE, &now), 0);
	cr_assert_eq(now.token, first.token, "it was started once");
	cr_assert_eq(paxshm_stop(rig_watch(3), "n", 1, 0, paxshm_deadline_ms(RIG_TIMEOUT_MS)), 0);
	rig_end();
}

/* ---- a majority of the voters is necessary and sufficient ---- */

Test(parity, two_of_three_suffice_one_alone_waits)
{
	three_hosts();
	unsigned leader = rig_leader(), other = rig_follower(0), alone = 6 - leader - other;
	struct remote *p = remote_new(alone), *q = remote_new(other), *r = remote_new(alone);

	/* When the leader is stopped, the other two voters elect a new one. */
	cr_assert_eq(remote_lock(r, "before").rc, 0);
	rig_signal_agent(leader, SIGSTOP);
	cr_assert_eq(remote_lock(p, "k").rc, 0);
	cr_assert_eq(remote_try(q, "k").rc, -EBUSY);
	cr_assert_eq(remote_unlock(p, "k"), 0);
	cr_assert_eq(remote_lock(q, "k").rc, 0);

	rig_signal_agent(other, SIGSTOP);
	RIG_WAIT(!rig_status(alone).quorum);
	remote_queue(p, "l");
	struct order o = { .op = DO_HOLDER, .key = "k" };
	cr_assert_eq(remote_do(r, &o).rc, -ENETUNREACH, "it cannot know");
	cr_assert_not(remote_answered(p));
	/* Retry: the calls above fail a little before the lease expires, so this check may still succeed at first. */
	RIG_WAIT(remote_check(r, "before") == -ENETUNREACH, "what it had, it may have no more");

	let_all_go_on();
	cr_assert_eq(remote_check(r, "before"), 0, "it was suspended, and is not");
	cr_assert_eq(remote_answer(p).rc, 0);
	cr_assert_eq(remote_unlock(q, "k"), 0);
	cr_assert_eq(remote_lock(r, "k").rc, 0);
	remote_free(p), remote_free(q), remote_free(r);
	rig_end();
}
