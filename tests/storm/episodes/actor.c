/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/storm/episodes/actor.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/time.h>
#include <unistd.h>

#include "lib/base/clock.h"
#include "lib/process/fork.h"
#include "tests/storm/episodes/role.h"

#define ALARM_AGAIN_US 2000 /* a cancel that comes before the call has no effect, so it is repeated */
#define AIM_NS 300000u

static struct stage_process *this_process;
static paxshm_session *sessions[STAGE_HOSTS];
static _Thread_local struct actor this_actor;

static void await(sem_t *semaphore)
{
	while (sem_wait(semaphore))
		;
}

static void report_done(const struct actor *a, const char *step)
{
	role_step(a, step);
	sem_post(&stage->done);
}

static void die(const struct actor *a)
{
	this_process->has_died = true;
	report_done(a, "dead");
	raise(SIGKILL);
}

/* ---- waiting, and giving up ---- */

static void on_alarm(int signal)
{
	(void)signal;
	if (this_actor.part->way == WAY_IS_KILLED)
		die(&this_actor);
	paxshm_cancel(this_actor.session);
}

/* Only the thread that has set the alarm takes its signal. With 0, it turns the alarm off. */
static void set_alarm(unsigned us)
{
	struct itimerval timer = { .it_value.tv_usec = us, .it_interval.tv_usec = ALARM_AGAIN_US };
	sigset_t signals;

	sigemptyset(&signals);
	sigaddset(&signals, SIGALRM);
	setitimer(ITIMER_REAL, &timer, NULL);
	pthread_sigmask(us ? SIG_UNBLOCK : SIG_BLOCK, &signals, NULL);
}

static void wait_in_way(struct actor *a, enum way way)
{
	bool has_alarm = way == WAY_CANCELS || way == WAY_IS_KILLED;

	if (has_alarm)
		set_alarm(1 + role_pause_us(a));
	int rc = role_wait(a, way == WAY_RETRIES ? WAY_TIMES_OUT : way);

	if (has_alarm)
		set_alarm(0);
	if (way == WAY_RETRIES && rc == -ETIMEDOUT)
		rc = role_wait(a, WAY_BLOCKS);
	if (!way_gives_up(way) || (rc != -EBUSY && rc != -ETIMEDOUT && rc != -ECANCELED))
		role_expect(a, rc);
	role_step(a, a->holds ? "holding" : "answered");
}

/* ---- one part ---- */

static uint64_t agent_progress(const struct actor *a)
{
	struct paxshm_status status = PAXSHM_INIT(status);

	paxshm_status(a->session, 0, &status);
	return status.applied + status.requests;
}

/* Spins until the agent has taken a request or applied a slot, so that the actor's next call falls into that step. */
static void aim(struct actor *a)
{
	unsigned spread_ns = ONE_OF(&a->random, 1000, 4000, 16000);

	usleep(random_next(&a->random) % 40); /* the other actors need this core to send their requests */
	uint64_t until_ns = clock_ns(CLOCK_MONOTONIC) + AIM_NS, before = agent_progress(a);

	while (agent_progress(a) == before && clock_ns(CLOCK_MONOTONIC) < until_ns)
		;
	until_ns = clock_ns(CLOCK_MONOTONIC) + random_next(&a->random) % spread_ns;
	while (clock_ns(CLOCK_MONOTONIC) < until_ns)
		;
}

static void enter(struct actor *a)
{
	enum way way = a->part->way;
	bool is_ahead = way == WAY_HOLDS || way == WAY_HOLDS_WARM;

	if (way == WAY_HOLDS_WARM) {
		wait_in_way(a, way);
		role_release(a);
	}
	if (is_ahead)
		wait_in_way(a, way);
	for (unsigned i = 1; a->index == 0 && i < stage->plan.n; i++)
		stage_start_actor(i);
	if (is_ahead)
		return;
	if (!stage->plan.aims)
		role_nap(a);
	wait_in_way(a, way);
}

static void leave(struct actor *a)
{
	if (stage->plan.aims && a->index == 0)
		aim(a);
	else
		role_nap(a);
	switch (a->part->end) {
	case END_RELEASES: break;
	case END_CLOSES: role_close(a); break;
	case END_DIES: die(a); break;
	case END_REPEATS:
		role_release(a);
		role_nap(a);
		wait_in_way(a, a->part->way);
		role_nap(a);
		break;
	case END_STAYS:
		report_done(a, "staying");
		await(&stage->over);
		break;
	}
	role_release(a);
}

static void play(struct actor *a)
{
	/* Some actors run on the agents' core, so that actors also race with each other. */
	stage_pin(0, one_in(&a->random, 6) ? stage->agents_core : stage->actors_core);
	role_begin(a);
	enter(a);
	if (a->holds) {
		role_use(a);
		leave(a);
	}
	if (a->session)
		role_expect(a, paxshm_lock_unref(a->handle));
	else
		sessions[a->part->host] = stage_open(a->part->host);
	report_done(a, "finished");
}

/* ---- threads and processes ---- */

static _Noreturn void *run_thread(void *go)
{
	unsigned index = (sem_t *)go - this_process->go;
	const struct part *part = &stage->plan.parts[index];

	for (;;) {
		await(go);
		this_actor = (struct actor){
			.index = index, .part = part, .session = sessions[part->host], .random = part->seed
		};
		play(&this_actor);
	}
}

static _Noreturn void run_process(void)
{
	pthread_t thread;

	prctl(PR_SET_TIMERSLACK, 1);
	sigaction(SIGALRM, &(struct sigaction){ .sa_handler = on_alarm }, NULL);
	set_alarm(0);
	for (unsigned host = 0; host < stage->hosts; host++)
		sessions[host] = stage_open(host);
	for (unsigned i = 1; i < ACTORS_MAX; i++)
		ASSERT(pthread_create(&thread, NULL, run_thread, &this_process->go[i]) == 0);
	sem_post(&stage->done);
	run_thread(&this_process->go[0]);
}

void actors_spawn(unsigned process)
{
	this_process = &stage->processes[process];
	this_process->has_died = false;
	for (unsigned i = 0; i < ACTORS_MAX; i++)
		sem_init(&this_process->go[i], true, 0);
	pid_t pid = fork_child(SIGKILL);

	ASSERT(pid >= 0);
	if (pid == 0)
		run_process();
	this_process->pid = pid;
}
