/* SPDX-License-Identifier: Apache-2.0 */
/* The fence, with real agents: it pauses the programs that are inside a lock before the lease ends, continues them at a
 * renewal, and kills them at a loss. It leaves all other programs alone. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/process/process_role.h"
#include "shm/atom.h"
#include "tests/cluster/rigs/remote.h"
#include "tests/cluster/rigs/rig.h"
#include "tests/cluster/rigs/service_manager.h"
#include "tests/lib/async_events.h"

RIG_SUITE(fence);

#define HOST 4u /* an observer, which runs the programs */

enum kind { WRITER, READER, PERMIT, PARENT, KEEPS_RUNNING, HAS_LEFT, NAME, WAITER, WAITS_FOR_TWO, ASYNC, ASYNC_READ };

struct program {
	struct process process;
	uint64_t *writes; /* shared and atomic; it rises once the program has done what its kind says */
};

static int enter(paxshm_session *s, enum kind kind, const char *key)
{
	struct paxshm_acquire how = { .size = sizeof(how), .mode = kind == READER ? PAXSHM_PR : 0 };
	paxshm_lock_handle *l;

	if (kind == NAME)
		return paxshm_register(s, key, strlen(key));
	if (kind == WAITS_FOR_TWO)
		return paxshm_lock_keys(s, (const char *[]){ "a first key", key }, 2, NULL, NULL);
	if (kind == PERMIT ? paxshm_semaphore_ref(s, key, strlen(key), 1, &l)
			   : paxshm_lock_ref(s, key, strlen(key), &l))
		return -1;
	if (kind == ASYNC || kind == ASYNC_READ)
		return acquire_async(l, how) != -EINPROGRESS;
	if (kind == WAITER)
		return paxshm_lock_acquire(l, &how, NULL);
	for (unsigned i = 0; i < 3; i++) /* so that the last acquire needs no agent */
		if (paxshm_lock_acquire(l, &how, NULL) || paxshm_lock_release(l))
			return -1;
	return kind == HAS_LEFT ? 0 : paxshm_lock_acquire(l, &how, NULL);
}

static _Noreturn void run(enum kind kind, const char *key, uint64_t *writes)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	struct paxshm_who who = PAXSHM_INIT(who);
	paxshm_session *s;

	options.socket = rig->host[HOST].socket;
	options.flags = kind == KEEPS_RUNNING ? PAXSHM_KEEP_RUNNING : 0;
	dup2(open(rig_path(key), O_WRONLY | O_CREAT, 0600), STDERR_FILENO);
	if (paxshm_open(&s, &options) || enter(s, kind, key))
		_exit(EXIT_FAILURE);
	if (kind == PARENT && rig_fork() > 0)
		for (;;)
			pause();
	for (;; usleep(5000)) {
		if (kind == ASYNC_READ && access(rig_path("read"), F_OK) == 0) {
			(void)paxshm_holder(s, key, strlen(key), PAXSHM_LINEARIZABLE, &who); /* empties the ring */
			unlink(rig_path("read"));
		}
		atom_add_seq_cst(writes, 1);
	}
}

static struct program start(enum kind kind, const char *key)
{
	struct program p = { .writes = mmap(NULL, 8, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0) };
	pid_t pid = rig_fork();

	if (pid == 0)
		run(kind, key, p.writes);
	p.process = process_of(pid);
	RIG_WAIT(kind == WAITER || kind == WAITS_FOR_TWO || atom_load_seq_cst(p.writes));
	return p;
}

static void expect_writes(const struct program *p)
{
	uint64_t before = atom_load_seq_cst(p->writes);

	RIG_WAIT(atom_load_seq_cst(p->writes) > before || !process_alive(&p->process));
	cr_assert(process_alive(&p->process), "a healthy program was killed");
}

static void expect_killed(const struct program *p, const char *key, const char *cause)
{
	char said[1024];

	cr_expect_eq(rig_wait(p->process.pid), SIGKILL, "%s", key);
	cr_assert_gt(small_file_read(rig_path(key), said, sizeof(said)), 0);
	cr_expect(strstr(said, " is killed, because ") && strstr(said, cause), "%s", said);
}

static struct process fence_of(struct process keeper)
{
	struct process children[8];
	struct process_stat st;

	for (unsigned n = rig_children(keeper.pid, children, ARRAY_LEN(children)); n--;)
		if (process_stat(children[n].pid, &st) && strcmp(st.name, ROLE_FENCE) == 0)
			return children[n];
	return (struct process){ 0 };
}

/* Takes the lock on host 1, which ends the silent host. */
static void take_over(const char *key)
{
	cr_assert_eq(paxshm_lock(rig_watch(1), key), 0);
	cr_assert_eq(paxshm_unlock(rig_watch(1), key), 0);
}

Test(fence, holders_stop_before_the_next_one_begins_and_are_killed)
{
	static const char *const keys[] = { "writer", "reader", "permit", "parent", "keeps", "left", "name" };
	struct program all[ARRAY_LEN(keys)];
	uint64_t writes[ARRAY_LEN(keys)];

	rig_start(&(struct rig_plan){ .voters = 1, .observers = 3 });
	for (enum kind kind = WRITER; kind <= NAME; kind++)
		all[kind] = start(kind, keys[kind]);
	rig_signal_agent(HOST, SIGSTOP);
	take_over("writer");
	for (enum kind kind = WRITER; kind <= PARENT; kind++) {
		RIG_WAIT(process_state(&all[kind].process) == 'T', "%s", keys[kind]);
		writes[kind] = atom_load_seq_cst(all[kind].writes);
	}
	for (enum kind kind = KEEPS_RUNNING; kind <= NAME; kind++)
		expect_writes(&all[kind]);
	rig_signal_agent(HOST, SIGCONT);
	for (enum kind kind = WRITER; kind <= PARENT; kind++) {
		expect_killed(&all[kind], keys[kind], "has lost its locks");
		cr_expect_leq(atom_load_seq_cst(all[kind].writes), writes[kind] + 1, "%s", keys[kind]);
	}
	for (enum kind kind = KEEPS_RUNNING; kind <= NAME; kind++)
		expect_writes(&all[kind]);
	rig_end();
}

/* Each of these programs has a grant when its host loses all locks, but has never been inside. */
Test(fence, waiters_survive_a_loss)
{
	static const char *const keys[] = { "unread", "handed", "second", "async", "async-read" };
	static const enum kind kinds[] = { WAITER, WAITER, WAITS_FOR_TWO, ASYNC, ASYNC_READ };
	struct program all[ARRAY_LEN(keys)];

	rig_start(&(struct rig_plan){ .voters = 1, .observers = 3, .settings = "host_lease_ms = 2000\n" });
	struct remote *far = remote_new(2), *near = remote_new(HOST);
	struct program holder = start(WRITER, "holder");

	for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
		cr_assert_eq(remote_lock(i == 1 ? near : far, keys[i]).rc, 0);
		all[i] = start(kinds[i], keys[i]);
		RIG_WAIT(i == 1 ? rig_waiters(HOST, keys[i]) : rig_waiting(1, keys[i]));
		RIG_WAIT(process_state(&all[i].process) == 'S');
		if (i <= 2)
			RIG_WAIT(process_signal(&all[i].process, SIGSTOP) && process_state(&all[i].process) == 'T');
		cr_assert_eq(remote_unlock(i == 1 ? near : far, keys[i]), 0);
		RIG_WAIT(rig_holder(1, keys[i]).pid == (uint32_t)all[i].process.pid);
	}
	close(creat(rig_path("read"), 0600));
	RIG_WAIT(access(rig_path("read"), F_OK) != 0);
	rig_signal_agent(HOST, SIGSTOP);
	take_over("holder");
	rig_signal_agent(HOST, SIGCONT);
	expect_killed(&holder, "holder", "has lost its locks");
	for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
		process_signal(&all[i].process, i <= 2 ? SIGCONT : 0);
		expect_writes(&all[i]);
	}
	rig_end();
}

Test(fence, the_next_fence_continues_a_holder_at_a_renewal)
{
	rig_start(
		&(struct rig_plan){ .voters = 1, .observers = 3, .in_keeper = service_manager_prepare, .idle = true });
	service_manager_open();
	for (unsigned n = 1; n <= HOST; n++)
		service_manager_start(n, n == 1);
	rig_settle(0);
	struct program holder = start(PARENT, "holder");
	struct process fence = fence_of(rig->host[HOST].keeper);

	cr_expect_eq(fence_of(rig->host[1].keeper).pid, 0, "the lease of the only voter never ends");
	rig_signal_agent(1, SIGSTOP);
	RIG_WAIT(process_state(&holder.process) == 'T');
	cr_assert(process_signal(&fence, SIGKILL) && process_wait_gone(&fence, RIG_TIMEOUT_MS));
	RIG_WAIT((fence = fence_of(rig->host[HOST].keeper)).pid);
	service_manager_crash(HOST);
	cr_assert(process_wait_gone(&fence, RIG_TIMEOUT_MS), "a fence outlasts the start of the next keeper");
	rig_signal_agent(1, SIGCONT);
	expect_writes(&holder);
	rig_end();
}

Test(fence, it_outlives_the_keeper_of_a_space_until_the_holder_is_killed)
{
	rig_start(&(struct rig_plan){ .voters = 1, .observers = 3, .settings = "spaces = 4\n" });
	rig_enter_space("user");
	struct program holder = start(WRITER, "holder"), idle = start(HAS_LEFT, "idle");
	struct process fence;

	RIG_WAIT((fence = fence_of(rig_child(rig->host[HOST].keeper, rig->space))).pid);
	rig_kill_host(HOST);
	expect_killed(&holder, "holder", "paxshmd has ended");
	cr_expect(process_wait_gone(&fence, RIG_TIMEOUT_MS));
	expect_writes(&idle);
	rig_end();
}
