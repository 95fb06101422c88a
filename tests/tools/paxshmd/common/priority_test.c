/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/common/priority.h"

#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <stddef.h>

#include "shm/atom.h"
#include "tests/skip.h"
#include "tests/tools/paxshmd/keeper_rig.h"

TestSuite(priority, .timeout = 60, .init = make_dir, .fini = remove_dir);

/* ---- privileges ---- */

/* Drops the right to raise the scheduling priority, for this process and its children. */
static void lose_the_right(void)
{
	struct __user_cap_header_struct head = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct caps[2] = { 0 };

	cr_assert_eq(setrlimit(RLIMIT_RTPRIO, &(struct rlimit){ 0 }), 0);
	cr_assert_eq(setrlimit(RLIMIT_NICE, &(struct rlimit){ 0 }), 0);
	if (geteuid())
		return;
	cr_assert_eq(prctl(PR_CAPBSET_DROP, CAP_SYS_NICE, 0, 0, 0), 0);
	cr_assert_eq(syscall(SYS_capget, &head, caps), 0);
	caps[0].effective &= ~(1u << CAP_SYS_NICE);
	caps[0].permitted &= ~(1u << CAP_SYS_NICE);
	caps[0].inheritable &= ~(1u << CAP_SYS_NICE);
	cr_assert_eq(syscall(SYS_capset, &head, caps), 0);
}

/* Forbids real-time scheduling even to a privileged process, as a seccomp filter or a cgroup may. */
static void forbid_realtime(void)
{
	struct sock_filter rules[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_sched_setscheduler, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
	};

	cr_assert_eq(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), 0);
	cr_assert_eq(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &(struct sock_fprog){ .len = 4, .filter = rules }), 0);
}

static bool tried(bool realtime)
{
	pid_t pid = fork();

	if (pid == 0)
		_exit(realtime ? sched_setscheduler(0, SCHED_RR, &(struct sched_param){ 1 }) != 0
			       : setpriority(PRIO_PROCESS, 0, -10) != 0);
	return end_of(pid) == 0;
}

/* Skips the test unless real-time scheduling and negative nice values are allowed. Containers may forbid both. */
static void need_the_right(void)
{
	if (tried(true) && tried(false))
		return;
	SKIP_AFTER(remove_dir, "real-time scheduling or a negative nice value is not allowed here");
}

static int nice_of(pid_t pid)
{
	return getpriority(PRIO_PROCESS, (id_t)pid);
}

/* ---- requested priorities ---- */

Test(priority, realtime_is_the_least_there_is)
{
	struct sched_param level;

	need_the_right();
	struct priority_answer a = priority_ask(PRIORITY_REALTIME);
	cr_assert_eq(a.had, PRIORITY_REALTIME);
	cr_assert_null(priority_advice(&a));
	cr_assert_eq(sched_getscheduler(0), SCHED_RR);
	cr_assert_eq(sched_getparam(0, &level), 0);
	cr_assert_eq(level.sched_priority, 1);
}

Test(priority, nice_is_an_ordinary_process)
{
	need_the_right();
	struct priority_answer a = priority_ask(PRIORITY_NICE);
	cr_assert_eq(a.had, PRIORITY_NICE);
	cr_assert_null(priority_advice(&a));
	cr_assert_eq(sched_getscheduler(0), SCHED_OTHER);
	cr_assert_eq(nice_of(0), -10);
}

/* "normal" keeps the scheduling policy that an administrator may have set in the systemd unit. */
Test(priority, normal_is_as_paxshmd_was_started)
{
	int nice_before = nice_of(0);

	need_the_right();
	cr_assert_eq(sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){ 0 }), 0);
	for (enum priority wanted = PRIORITY_NICE; wanted <= PRIORITY_NORMAL; wanted++) {
		priority_of_keeper(PRIORITY_REALTIME);
		cr_assert_eq(sched_getscheduler(0), SCHED_RR);
		priority_of_keeper(wanted); /* lower the priority again, as a reload may */
		cr_assert_eq(sched_getscheduler(0), SCHED_BATCH);
	}
	cr_assert_eq(priority_ask(PRIORITY_NORMAL).had, PRIORITY_NORMAL);
	cr_assert_eq(sched_getscheduler(0), SCHED_BATCH);
	cr_assert_eq(nice_of(0), nice_before);
}

Test(priority, who_has_no_right_gets_what_is_open_to_all)
{
	lose_the_right();
	for (enum priority wanted = PRIORITY_REALTIME; wanted <= PRIORITY_NICE; wanted++) {
		struct priority_answer a = priority_ask(wanted);

		cr_assert_eq(a.had, PRIORITY_NORMAL);
		cr_assert_neq(a.error, 0);
		cr_assert(strstr(priority_advice(&a), "LimitRTPRIO=1"));
		cr_assert_eq(sched_getscheduler(0), SCHED_OTHER);
	}
	cr_assert_eq(priority_step_aside(), 0);
}

/* Linux 6.12 and later let a process choose its time slice. sched_getattr(2) shows whether this kernel does. */
Test(priority, a_short_slice_is_open_to_all_where_the_kernel_has_it)
{
	struct {
		uint32_t size, policy;
		uint64_t flags;
		int32_t nice;
		uint32_t level;
		uint64_t runtime_ns, deadline_ns, period_ns;
	} before = { 0 }, after = { 0 };

	lose_the_right();
	cr_assert_eq(syscall(SYS_sched_getattr, 0, &before, sizeof(before), 0), 0);
	cr_assert_eq(priority_ask(PRIORITY_NORMAL).short_slice, before.runtime_ns != 0);
	cr_assert_eq(syscall(SYS_sched_getattr, 0, &after, sizeof(after), 0), 0);
	cr_assert_eq(after.runtime_ns, before.runtime_ns ? PRIORITY_SLICE_NS : 0);
}

/* ---- yielding the real-time priority ---- */

Test(priority, steps_aside_until_it_has_slept)
{
	need_the_right();
	cr_assert_eq(priority_ask(PRIORITY_REALTIME).had, PRIORITY_REALTIME);
	for (int i = 0; i < 3; i++) {
		do
			priority_step_aside();
		while (sched_getscheduler(0) != SCHED_OTHER);
		while (sched_getscheduler(0) != SCHED_RR)
			usleep(20000);
	}
}

/* Forces a race: the agent is preempted inside the call that drops its real-time priority, and the priority is restored
 * before that call returns. A second thread waits for this, and decides which of the two changes comes last. */
static struct {
	pid_t agent;
	bool ordinary_in_the_end;
	unsigned calls;
	sem_t goes, has_gone;
} call;

static void make_ordinary(pid_t thread)
{
	struct {
		uint32_t size, policy;
		uint64_t flags;
		int32_t nice;
		uint32_t level;
		uint64_t runtime_ns, deadline_ns, period_ns;
	} ordinary = { .size = sizeof(ordinary), .policy = SCHED_OTHER };

	syscall(SYS_sched_setattr, thread, &ordinary, 0);
}

static void *end_calls(void *unused)
{
	for (;;) {
		sem_wait(&call.goes);
		while (sched_getscheduler(call.agent) != SCHED_RR)
			;
		if (call.ordinary_in_the_end)
			make_ordinary(call.agent);
		else
			usleep(1000);
		sem_post(&call.has_gone);
	}
	return unused;
}

static void begin_call(int sig)
{
	(void)sig;
	call.calls++;
	make_ordinary(0);
	sem_post(&call.goes);
	sem_wait(&call.has_gone);
}

static void ask_and_stand_in_for_the_call(bool ordinary_in_the_end)
{
	struct sock_filter rules[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_sched_setscheduler, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_TRAP),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
	};
	pthread_t other;

	need_the_right();
	cr_assert_eq(priority_ask(PRIORITY_REALTIME).had, PRIORITY_REALTIME);
	call.agent = getpid();
	call.ordinary_in_the_end = ordinary_in_the_end;
	sem_init(&call.goes, 0, 0);
	sem_init(&call.has_gone, 0, 0);
	cr_assert_eq(pthread_create(&other, NULL, end_calls, NULL), 0);
	signal(SIGSYS, begin_call);
	cr_assert_eq(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), 0);
	cr_assert_eq(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &(struct sock_fprog){ .len = 4, .filter = rules }), 0);
}

Test(priority, who_becomes_ordinary_behind_the_rescue_is_rescued_again)
{
	ask_and_stand_in_for_the_call(true);
	while (call.calls < 20) {
		priority_step_aside();
		while (sched_getscheduler(0) != SCHED_RR)
			usleep(20000);
	}
}

/* The agent never sleeps. It must drop its real-time priority again each time that the priority is restored. */
Test(priority, who_is_rescued_on_its_way_steps_aside_again)
{
	ask_and_stand_in_for_the_call(false);
	while (call.calls < 20)
		priority_step_aside();
}

/* Pins this process to one core, and starts two busy processes of far higher priority on that core. */
static void crowd_this_core(pid_t ret_pid[2])
{
	cpu_set_t one;

	CPU_ZERO(&one);
	CPU_SET(sched_getcpu(), &one);
	cr_assert_eq(sched_setaffinity(0, sizeof(one), &one), 0);
	for (int i = 0; i < 2; i++) {
		ret_pid[i] = fork();
		if (ret_pid[i] == 0) {
			prctl(PR_SET_PDEATHSIG, SIGKILL);
			setpriority(PRIO_PROCESS, 0, -20);
			for (;;)
				atom_pause();
		}
	}
}

Test(priority, who_gets_no_core_is_realtime_again_and_told_so)
{
	pid_t rival[2];

	need_the_right();
	crowd_this_core(rival);
	cr_assert_eq(priority_ask(PRIORITY_REALTIME).had, PRIORITY_REALTIME);
	while (!priority_step_aside())
		;
	cr_assert_eq(sched_getscheduler(0), SCHED_RR);
	for (int i = 0; i < 2; i++) {
		kill(rival[i], SIGKILL);
		end_of(rival[i]);
	}
}

/* ---- a real agent ---- */

static void expect_line(const char *line)
{
	struct keeper_process k = start_keeper(NULL);

	wait_log(&k, line);
	wait_agent(&k);
	cr_assert_eq(stop_keeper(&k), 0);
}

Test(priority, one_line_says_what_was_had)
{
	need_the_right();
	expect_line("event=agent.priority wanted=realtime had=realtime\n");
	config.priority = PRIORITY_NICE;
	expect_line("event=agent.priority wanted=nice had=nice\n");
	config.priority = PRIORITY_NORMAL;
	expect_line("event=agent.priority wanted=normal had=normal\n");
}

Test(priority, the_line_says_what_to_do_without_the_right)
{
	lose_the_right();
	expect_line("event=agent.priority wanted=realtime had=normal");
}

Test(priority, the_line_says_what_to_do_where_it_is_refused)
{
	need_the_right();
	forbid_realtime();
	expect_line("event=agent.priority wanted=realtime had=nice");
}

Test(priority, the_agent_has_what_its_line_says)
{
	need_the_right();
	struct keeper_process k = start_keeper(NULL);
	pid_t agent = wait_agent(&k);

	cr_assert_eq(nice_of(agent), -10);
	while (sched_getscheduler(agent) != SCHED_RR) /* the agent may have yielded for a moment */
		usleep(1000);
	cr_assert_eq(stop_keeper(&k), 0);
}
