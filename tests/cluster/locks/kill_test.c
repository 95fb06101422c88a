/* SPDX-License-Identifier: Apache-2.0 */
/* Holders, waiters, agents and whole hosts are killed. No lock is lost, and none has two holders. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/compat.h"
#include "tests/cluster/rigs/client.h"
#include "tests/cluster/rigs/counter.h"
#include "tests/cluster/rigs/rig.h"

RIG_SUITE(kill);

static void three_hosts(void)
{
	rig_start(&(struct rig_plan){ .voters = 3 });
}

/* Waits until host n has noticed all deaths of its programs so far: kills one more holder, and waits for its lock. */
static void let_notice_deaths(unsigned n)
{
	struct client *p = client_new(n);

	cr_assert_eq(client_lock(p, "a death to be noticed").rc, 0);
	client_kill(p);
	RIG_WAIT(rig_holder(n, "a death to be noticed").host_id == 0);
	client_free(p);
}

/* ---- programs ---- */

Test(kill, a_killed_owner_is_followed_by_one_who_is_told)
{
	three_hosts();
	uint64_t token = 0;

	for (unsigned turn = 0; turn < 9; turn++) {
		/* Vary the hosts, so that the next holder is sometimes on the killed holder's host. */
		struct client *owner = client_new(1 + turn % 3), *next = client_new(1 + (turn + turn / 3) % 3);
		struct answer a = client_lock(owner, "k");

		cr_assert_eq(a.rc, 0);
		cr_assert_not(a.grant.flags & PAXSHM_OWNER_DIED);
		cr_assert_gt(a.grant.token, token);
		client_queue(next, "k");
		client_kill(owner);
		token = a.grant.token;
		a = client_answer(next);
		cr_assert_eq(a.rc, 0);
		cr_assert(a.grant.flags & PAXSHM_OWNER_DIED);
		cr_assert_gt(a.grant.token, token);
		token = a.grant.token;
		cr_assert_eq(client_unlock(next, "k"), 0);
		client_free(owner), client_free(next);
	}
	rig_end();
}

Test(kill, a_death_is_told_also_when_nobody_waited)
{
	three_hosts();
	struct client *owner = client_new(1), *later = client_new(2);
	struct answer a = client_lock(owner, "k"), b;

	cr_assert_eq(a.rc, 0);
	client_kill(owner);
	RIG_WAIT(rig_holder(1, "k").host_id == 0);
	b = client_lock(later, "k");
	cr_assert_eq(b.rc, 0);
	cr_assert(b.grant.flags & PAXSHM_OWNER_DIED);
	cr_assert_gt(b.grant.token, a.grant.token);
	client_free(owner), client_free(later);
	rig_end();
}

Test(kill, a_waiter_that_dies_as_the_lock_is_freed_takes_nothing_along)
{
	three_hosts();
	uint64_t token = 0;

	for (unsigned turn = 0; turn < 16; turn++) {
		struct client *owner = client_new(1), *dies = client_new(turn % 2 ? 1 : 2), *last = client_new(turn % 4 < 2 ? 1 : 3);
		struct answer a = client_lock(owner, "k");

		cr_assert_eq(a.rc, 0);
		cr_assert_gt(a.grant.token, token);
		client_queue(dies, "k");
		client_queue(last, "k");
		client_begin(owner, DO_UNLOCK, "k");
		client_kill(dies);
		cr_assert_eq(client_answer(owner).rc, 0);
		a = client_answer(last);
		cr_assert_eq(a.rc, 0);
		token = a.grant.token;
		client_free(owner), client_free(dies), client_free(last);
	}
	rig_end();
}

Test(kill, killed_waiters_leave_the_queue)
{
	three_hosts();
	struct client *owner = client_new(1), *waiters[6], *last = client_new(2);

	cr_assert_eq(client_lock(owner, "k").rc, 0);
	for (unsigned i = 0; i < 6; i++)
		client_queue(waiters[i] = client_new(1 + i % 3), "k");
	client_queue(last, "k");
	for (unsigned i = 0; i < 6; i++)
		client_kill(waiters[i]);
	/* Wait until the agents notice the deaths. Otherwise a dead waiter could get the lock, and the next holder
	 * would see PAXSHM_OWNER_DIED. */
	for (unsigned n = 1; n <= 3; n++)
		let_notice_deaths(n);
	/* Host 3 has withdrawn its request. Host 2 still waits, for `last`. */
	RIG_WAIT(rig_waiting(1, "k") == 1);
	cr_assert_not(client_answered(last));
	cr_assert_eq(client_check(owner, "k"), 0);
	cr_assert_eq(client_unlock(owner, "k"), 0);
	struct answer a = client_answer(last);
	cr_assert_eq(a.rc, 0);
	cr_assert_not(a.grant.flags & PAXSHM_OWNER_DIED, "no owner died");
	for (unsigned i = 0; i < 6; i++)
		client_free(waiters[i]);
	client_free(owner), client_free(last);
	rig_end();
}

Test(kill, the_same_program_started_again_keeps_its_new_lock)
{
	three_hosts();
	uint64_t token = 0;

	for (unsigned turn = 0; turn < 10; turn++) {
		struct client *old = client_new(1), *again;
		struct answer a = client_lock(old, "k");

		cr_assert_eq(a.rc, 0);
		cr_assert_gt(a.grant.token, token);
		cr_assert(process_signal(&old->process, SIGKILL));
		again = client_new(1);
		a = client_lock(again, "k");
		cr_assert_eq(a.rc, 0);
		cr_assert(a.grant.flags & PAXSHM_OWNER_DIED);
		token = a.grant.token;
		let_notice_deaths(1);
		cr_assert_eq(client_check(again, "k"), 0);
		cr_assert_eq(rig_holder(2, "k").pid, (uint32_t)again->process.pid);
		cr_assert_eq(client_unlock(again, "k"), 0);
		client_kill(again);
		client_free(again);
		process_wait_gone(&old->process, RIG_TIMEOUT_MS);
		client_free(old);
	}
	rig_end();
}

Test(kill, a_child_that_holds_the_socket_keeps_no_lock)
{
	three_hosts();
	struct client *p = client_new(1), *next = client_new(1);
	struct answer a = client_lock(p, "k"), child;

	cr_assert_eq(a.rc, 0);
	client_begin(p, DO_FORK_EXEC, "k");
	child = client_answer(p);
	cr_assert_eq(child.rc, 0);
	client_queue(next, "k");
	client_kill(p);
	cr_assert_eq(client_answer(next).rc, 0, "the process that opened the session decides");
	cr_assert_eq(kill((pid_t)child.who.pid, 0), 0, "while its child lives");
	client_free(p);
	client_free(next);
	rig_end();
}

Test(kill, a_forked_child_may_not_use_its_parents_session)
{
	three_hosts();
	struct client *p = client_new(1), *other = client_new(2);

	cr_assert_eq(client_lock(p, "k").rc, 0);
	client_begin(p, DO_FORK_USE, "k");
	cr_assert_eq(client_answer(p).rc, -EPERM);
	cr_assert_eq(client_check(p, "k"), 0);
	cr_assert_eq(client_try(other, "k").rc, -EBUSY);
	cr_assert_eq(client_unlock(p, "k"), 0);
	cr_assert_eq(client_lock(other, "k").rc, 0);
	client_free(p), client_free(other);
	rig_end();
}

/* ---- paxctl ---- */

/* Returns whether the lock's holder has executed cat(1). Until then, it would die together with paxctl. */
static bool runs_cat(unsigned n)
{
	char path[64], line[16] = "";

	snprintf(path, sizeof(path), "/proc/%u/cmdline", rig_holder(n, "k").pid);
	FILE *file = fopen(path, "re");
	if (!file)
		return false;
	(void)!fread(line, 1, sizeof(line) - 1, file);
	fclose(file);
	return !strcmp(line, "cat");
}

/* Starts `paxctl lock k -- cat` and waits until cat runs. Closing *ret_in ends it. */
static pid_t lock_around_cat(unsigned n, int *ret_in)
{
	int in[2];
	pid_t ctl;

	cr_assert_eq(pipe2(in, O_CLOEXEC), 0);
	ctl = rig_spawn(in[0], -1, (const char *const[]){ "paxctl", "lock", "--socket", rig->host[n].socket, "k", "--", "cat", NULL });
	close(in[0]);
	RIG_WAIT(runs_cat(n));
	*ret_in = in[1];
	return ctl;
}

/* Returns the process that is shown as the holder. That is the command, not paxctl. */
static struct process command_on(unsigned n)
{
	struct paxshm_who who = rig_holder(n, "k");

	return (struct process){ .pid = (pid_t)who.pid, .start = who.start_time };
}

Test(kill, a_killed_paxctl_frees_nothing_while_its_command_runs)
{
	rig_start(&(struct rig_plan){ .voters = 3, .settings = RIG_LONG_LEASE });
	struct client *here = client_new(1), *there = client_new(2);
	int in;
	pid_t ctl = lock_around_cat(1, &in);
	struct process command = command_on(1);

	client_queue(there, "k");
	RIG_WAIT(rig_waiting(1, "k") == 1);
	cr_assert_eq(kill(ctl, SIGKILL), 0);
	cr_assert(WIFSIGNALED(rig_wait(ctl)));
	let_notice_deaths(1);
	cr_assert(process_alive(&command));
	cr_assert_eq(client_try(here, "k").rc, -EBUSY);
	cr_assert_not(client_answered(there));

	/* The lock also stays held if the agent is killed, because the next agent knows both processes. */
	rig_kill_agent(1);
	rig_back(1);
	let_notice_deaths(1);
	cr_assert_eq(client_try(here, "k").rc, -EBUSY);
	cr_assert_not(client_answered(there));

	close(in);
	cr_assert(process_wait_gone(&command, RIG_TIMEOUT_MS));
	struct answer a = client_answer(there);
	cr_assert_eq(a.rc, 0);
	cr_assert(a.grant.flags & PAXSHM_OWNER_DIED);
	client_free(here), client_free(there);
	rig_end();
}

Test(kill, the_lock_of_paxctl_ends_with_its_command)
{
	three_hosts();
	struct client *there = client_new(2);
	int in, status;
	pid_t ctl = lock_around_cat(1, &in);
	struct process command = command_on(1);

	client_queue(there, "k");
	cr_assert(process_signal(&command, SIGKILL));
	cr_assert_eq(client_answer(there).rc, 0);
	status = rig_wait(ctl);
	cr_assert(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL, "paxctl ends as its command did");
	close(in);
	client_free(there);
	rig_end();
}

/* ---- agents ---- */

/* Background load: four workers increment a counter, and one lock has a holder and two waiters throughout. */
struct load {
	struct counter *counter;
	struct client *owner, *near, *far;
	uint64_t token;
};

static struct load load_begin(unsigned n)
{
	struct load l = { .counter = counter_new("load"), .owner = client_new(n), .near = client_new(n), .far = client_new(n % 3 + 1) };
	struct answer a = client_lock(l.owner, "held");

	cr_assert_eq(a.rc, 0);
	l.token = a.grant.token;
	client_queue(l.near, "held");
	client_queue(l.far, "held");
	for (unsigned w = 0; w < 4; w++)
		counter_work(l.counter, w, 1 + (n + w) % 3);
	counter_wait(l.counter, 5, 1);
	return l;
}

static void load_end(struct load *l)
{
	struct answer first, second;

	counter_wait(l->counter, 5, 1);
	counter_check(l->counter);
	cr_assert_eq(counter_deaths_told(l->counter), 0);
	cr_assert_eq(client_check(l->owner, "held"), 0, "no lock is lost");
	cr_assert_not(client_answered(l->near));
	cr_assert_not(client_answered(l->far));
	cr_assert_eq(client_unlock(l->owner, "held"), 0);
	first = client_answer(l->near);
	cr_assert_eq(first.rc, 0, "a call that waits is answered by the successor");
	cr_assert_eq(first.grant.flags, 0);
	cr_assert_gt(first.grant.token, l->token);
	cr_assert_eq(client_unlock(l->near, "held"), 0);
	second = client_answer(l->far);
	cr_assert_eq(second.rc, 0);
	cr_assert_gt(second.grant.token, first.grant.token);
	cr_assert_eq(client_lock(l->owner, "new").rc, 0, "the session is the same, and goes on");
	client_free(l->owner), client_free(l->near), client_free(l->far);
}

static void killed_under_load(bool leader)
{
	three_hosts();
	unsigned victim = leader ? rig_leader() : rig_follower(0);
	struct load l = load_begin(victim);
	unsigned sessions = rig_status(victim).sessions;

	for (unsigned turn = 0; turn < 3; turn++) {
		if (leader && rig_leader() != victim)
			victim = rig_leader(), sessions = rig_status(victim).sessions;
		rig_kill_agent(victim);
		/* Checking a held lock needs no agent, so it succeeds while the agent restarts. */
		cr_assert_eq(client_check(l.owner, "held"), 0);
		rig_back(victim);
		counter_wait(l.counter, 5, 1);
		cr_assert_eq(rig_status(victim).sessions, sessions, "no session is lost");
	}
	load_end(&l);
	rig_end();
}

Test(kill, an_agent_killed_under_load_loses_nothing)
{
	killed_under_load(false);
}

Test(kill, the_leaders_agent_killed_under_load_loses_nothing)
{
	killed_under_load(true);
}

Test(kill, all_agents_killed_at_once_lose_nothing)
{
	three_hosts();
	struct load l = load_begin(1);

	for (unsigned n = 1; n <= 3; n++)
		rig_kill_agent(n);
	for (unsigned n = 1; n <= 3; n++)
		rig_back(n);
	load_end(&l);
	rig_end();
}

Test(kill, programs_come_and_go_while_their_agent_dies)
{
	three_hosts();
	pid_t pid, parent = getpid();
	int stop[2];
	char byte;

	cr_assert_eq(pipe2(stop, O_CLOEXEC | O_NONBLOCK), 0);
	fflush(NULL);
	pid = fork();
	if (pid == 0) {
		struct paxshm_options options = PAXSHM_INIT(options);
		paxshm_session *s;

		close(stop[1]);
		options.socket = rig->host[1].socket;
		while (read(stop[0], &byte, 1) < 0 && getppid() == parent)
			if (paxshm_open(&s, &options) || paxshm_lock(s, "k") || paxshm_unlock(s, "k") || paxshm_close(s))
				_exit(1);
		_exit(0);
	}
	close(stop[0]);
	for (unsigned turn = 0; turn < 4; turn++) {
		uint64_t requests = rig_requests(1);

		RIG_WAIT(rig_requests(1) > requests + 20);
		rig_kill_agent(1);
		rig_back(1);
	}
	close(stop[1]);
	int status = rig_wait(pid);
	cr_assert(rig_exited(status, 0), "every open, lock, unlock and close succeeded");
	RIG_WAIT(rig_status(1).sessions == 1, "no session is left behind but ours");
	rig_end();
}

/* ---- hosts ---- */

/* Checks that the client's session has ended: a call that needs the agent fails, and then its lock "k" is lost. */
static void expect_session_over(struct client *p)
{
	cr_assert_eq(client_lock(p, "of a session that is over").rc, -ENOTCONN);
	cr_assert_eq(client_check(p, "k"), -ESTALE);
}

/* Checks a voter that has restarted without its state. It serves programs, and votes again once it reaches both other
 * voters. After that, the cluster survives the loss of one of those. */
static void expect_new_life(unsigned victim, unsigned other, unsigned third)
{
	struct client *again = client_new(victim);

	rig_settle(victim);
	cr_assert_eq(client_lock(again, "n").rc, 0);
	cr_assert_eq(rig_log_count(victim, "event=voter.memory_lost"), 1);
	rig_log_wait(other, "event=voter.without_vote");
	rig_log_wait(third, "event=voter.without_vote");
	RIG_WAIT(rig_status(victim).role == 1, "it votes again");
	rig_log_wait(victim, "event=voter.votes_again");
	rig_same_tables();
	rig_signal_agent(third, SIGSTOP);
	cr_assert_eq(client_lock(again, "o").rc, 0, "two of three are a majority");
	rig_signal_agent(third, SIGCONT);
	client_free(again);
}

/* A voter that has lost its state must not vote while another voter is missing, and `paxctl status` must show that. */
static void expect_no_vote(unsigned victim, unsigned other)
{
	char said[4096];

	rig_log_wait(other, "event=voter.without_vote");
	cr_assert_geq(rig_paxctl(said, other, "status"), 0);
	cr_assert(strstr(said, "2 of 3 voters vote, 2 are needed"), "%s", said);
	cr_assert(strstr(said, "voter, without a vote"), "%s", said);
	cr_assert_geq(rig_paxctl(said, other, "status", "--json"), 0);
	cr_assert(strstr(said, "\"votes\": false"), "%s", said);
	cr_assert_eq(rig_log_count(victim, "event=voter.votes_again"), 0);
}

/* A host's keeper and agent are killed. Its client `old` holds "k" and survives, and a client on another host waits. */
static void host_dies(bool leader)
{
	three_hosts();
	unsigned victim = leader ? rig_leader() : rig_follower(0), other = victim % 3 + 1, third = other % 3 + 1;
	struct client *old = client_new(victim), *waits = client_new(other), *busy = client_new(third);
	struct answer a = client_lock(old, "k"), b;
	char pid[32];

	cr_assert_eq(a.rc, 0);
	client_queue(waits, "k");
	RIG_WAIT(rig_waiting(victim, "k") == 1);
	rig_kill_host(victim);
	cr_assert_eq(client_lock(busy, "m").rc, 0);
	cr_assert_eq(client_unlock(busy, "m"), 0);
	expect_session_over(old);

	/* Restart the host while `old` still runs. It logs that pid, and the lock is freed when the lease expires. */
	rig_start_host(victim, true);
	snprintf(pid, sizeof(pid), "pids=%d ", (int)old->process.pid);
	b = client_answer(waits);
	cr_assert_eq(b.rc, 0);
	cr_assert(b.grant.flags & PAXSHM_OWNER_DIED);
	cr_assert_gt(b.grant.token, a.grant.token);
	cr_assert_eq(rig_log_count(other, "event=host-down") + rig_log_count(third, "event=host-down"), 1);
	rig_log_wait(victim, "event=life.waiting");
	cr_assert_eq(rig_log_count(victim, pid), 1);
	cr_assert_eq(client_check(old, "k"), -ESTALE);
	expect_new_life(victim, other, third);
	client_free(old), client_free(waits), client_free(busy);
	rig_end();
}

Test(kill, a_host_that_dies_loses_its_locks_with_its_lease)
{
	host_dies(false);
}

Test(kill, a_leader_that_dies_loses_its_locks_with_its_lease)
{
	host_dies(true);
}

/* The new keeper sees that no old program is left, so it need not wait for the lease, which is ten minutes here. */
Test(kill, a_host_that_is_back_without_its_programs_frees_their_locks_at_once)
{
	rig_start(&(struct rig_plan){ .voters = 3, .settings = "host_lease_ms = 600000\n" });
	unsigned victim = rig_follower(0), other = victim % 3 + 1;
	struct client *old = client_new(victim), *waits = client_new(other);

	cr_assert_eq(client_lock(old, "k").rc, 0);
	client_queue(waits, "k");
	RIG_WAIT(rig_waiting(victim, "k") == 1);
	rig_kill_host(victim);
	client_kill(old);
	rig_start_host(victim, true);
	cr_assert_eq(client_answer(waits).rc, 0);
	cr_assert_eq(rig_log_count(victim, "event=life.waiting"), 0);
	client_free(old), client_free(waits);
	rig_end();
}

Test(kill, a_host_that_is_stopped_loses_its_programs_locks_with_its_lease)
{
	three_hosts();
	unsigned victim = rig_follower(0), other = victim % 3 + 1;
	struct client *old = client_new(victim), *waits = client_new(other);

	cr_assert_eq(client_lock(old, "k").rc, 0);
	client_queue(waits, "k");
	cr_assert_eq(rig_stop_host(victim), 0, "SIGTERM ends it cleanly, whatever its programs own");
	expect_session_over(old);
	cr_assert_eq(client_answer(waits).rc, 0);
	rig_signal_agent(other % 3 + 1, SIGSTOP);
	rig_start_host(victim, false);
	expect_no_vote(victim, other);
	rig_signal_agent(other % 3 + 1, SIGCONT);
	rig_settle(victim);
	cr_assert_eq(rig_log_count(victim, "event=voter.without_memory"), 1);
	RIG_WAIT(rig_status(victim).role == 1, "it votes again");
	client_free(old), client_free(waits);
	rig_end();
}

/* A rolling restart, as in an upgrade of all machines. */
Test(kill, all_voters_are_restarted_one_after_the_other)
{
	three_hosts();
	for (unsigned n = 1; n <= 3; n++) {
		rig_unwatch(n);
		cr_assert_eq(rig_stop_host(n), 0);
		rig_start_host(n, false);
		rig_settle(n);
		RIG_WAIT(rig_status(n).role == 1, "host %u votes again", n);
	}
	struct client *p = client_new(1);

	cr_assert_eq(client_lock(p, "k").rc, 0);
	client_free(p);
	rig_end();
}

Test(kill, five_crashes_in_ten_seconds_begin_a_new_life)
{
	rig_start(&(struct rig_plan){ .voters = 3, .settings = "host_lease_ms = 5000\n" }); /* time for four restarts */
	unsigned victim = rig_follower(0), other = victim % 3 + 1;
	struct client *old = client_new(victim), *waits = client_new(other), *busy = client_new(other);
	struct answer a = client_lock(old, "k"), b;

	cr_assert_eq(a.rc, 0);
	client_queue(waits, "k");
	RIG_WAIT(rig_waiting(victim, "k") == 1);
	for (unsigned turn = 0; turn < 4; turn++) {
		rig_kill_agent(victim);
		rig_back(victim);
	}
	cr_assert_eq(client_check(old, "k"), 0, "four are borne");
	cr_assert_eq(rig_log_count(victim, "event=life.ended"), 0);
	rig_unwatch(victim); /* close the rig's own session, which would delay the next incarnation */
	rig_kill_agent(victim);
	rig->critical_expected = true;
	rig_log_wait(victim, "event=life.ended");
	expect_session_over(old);
	cr_assert_eq(client_lock(busy, "m").rc, 0);
	b = client_answer(waits);
	cr_assert_eq(b.rc, 0);
	cr_assert_gt(b.grant.token, a.grant.token);
	rig_settle(victim);
	RIG_WAIT(rig_status(victim).role == 1, "it votes again");
	client_free(old), client_free(waits), client_free(busy);
	rig_end();
}
