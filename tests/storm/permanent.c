/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tests/storm/permanent.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/convention/starter_name.h"
#include "tests/storm/tree.h"

#define TREES 32    /* the most commands per host: its starter, and earlier ones whose guards still run */
#define STAND_BYS 2 /* the number of standbys that a guard recruits */
#define WAITERS 16
#define LEAVE_S 3 /* the time for a standby to notice that it must leave; it checks once a second */

struct name {
	char key[PAXSHM_KEY_MAX + 1];
	uint64_t request;  /* the number of the last request to start the name */
	bool is_wanted;    /* that request succeeded, and no stop was tried since */
	unsigned stop_via; /* a host whose request to stop the name failed but may still arrive, or 0 */
	unsigned spared;   /* hosts with a guard at the last permanent_verify(), and no fault since */
	bool was_killed;   /* a program of this request has been killed */
};

static struct named_memory *m; /* NULL if this storm has no starters */
static uint64_t random_state;
static struct name names[NAMES];
static struct tree trees[RIG_HOSTS + 1][TREES];
static struct tree *starters[RIG_HOSTS + 1];
static struct {
	uint64_t incarnation;
	uint64_t seen_ticks; /* when the test first saw this incarnation, in clock ticks since boot */
} registered[RIG_HOSTS + 1];
static struct {
	unsigned requests, placed, stops, kept, forgiven, moves;
	uint64_t least_ns, most_ns; /* the shortest and longest time that a name took to move */
} count;

static unsigned some_host(void)
{
	return 1 + (unsigned)(random_next(&random_state) % rig->n);
}

/* ---- starters ---- */

static struct tree *run_on(unsigned host, const char *const argv[])
{
	struct tree *t = trees[host];

	while (t == starters[host] || !tree_is_empty(t))
		cr_assert(++t < trees[host] + TREES, "the guards of host %u pile up", host);
	tree_start(t, named_setup()->user, named_setup()->log, argv);
	return t;
}

struct process permanent_starter(unsigned host)
{
	return starters[host] ? tree_command(starters[host]) : (struct process){ 0 };
}

void permanent_restart_starters(void)
{
	for (unsigned n = 1; m && n <= rig->n; n++)
		if (rig_runs(n) && !permanent_starter(n).pid)
			starters[n] = run_on(n, (const char *const[]){ named_setup()->paxctl, "starter", "--socket",
								       rig->host[n].socket, NULL });
}

static bool starters_serve(void)
{
	uid_t uid = named_setup()->user.uid ? named_setup()->user.uid : geteuid();
	char key[STARTER_NAME_BYTES];

	permanent_restart_starters();
	for (unsigned n = 1; n <= rig->n; n++) {
		struct paxshm_who who = PAXSHM_INIT(who);

		starter_name(uid, rig->host[n].name, key);
		if (paxshm_lookup(rig_watch(n), key, strlen(key), PAXSHM_LINEARIZABLE, &who) ||
		    (pid_t)who.pid != permanent_starter(n).pid)
			return false;
	}
	return true;
}

void permanent_begin(uint64_t seed)
{
	m = named_setup()->memory;
	random_state = hash_mix(seed);
	count.least_ns = NEVER;
	for (unsigned i = NAMED_PERMANENT; i < NAMES; i++)
		named_key(i, names[i].key);
	permanent_restart_starters();
}

/* ---- finding programs and standbys ---- */

unsigned permanent_host(unsigned name)
{
	const struct named_record *r = &m->name[name];

	return process_alive(&r->program) ? r->host : 0;
}

static unsigned list_waiters(unsigned name, unsigned host, struct paxshm_waiter ret[WAITERS])
{
	const char *key = names[name].key;

	ret->size = sizeof(*ret);
	int n = paxshm_name_waiters(rig_watch(host), key, strlen(key), ret, WAITERS);

	return n < 0 ? 0 : MIN((unsigned)n, WAITERS);
}

unsigned permanent_stand_bys(unsigned name, unsigned seen_by)
{
	struct paxshm_waiter waiters[WAITERS];
	unsigned hosts = 0;

	for (unsigned n = list_waiters(name, seen_by, waiters); n; n--)
		hosts |= 1u << waiters[n - 1].who.host_id;
	return hosts & ~(1u << permanent_host(name));
}

/* Returns the process that waits for the name on this host. Its pid is 0 if there is none. */
static struct process stand_by_on(unsigned name, unsigned host)
{
	struct paxshm_waiter waiters[WAITERS];

	if (!list_waiters(name, host, waiters) || waiters->who.host_id != host)
		return (struct process){ 0 };
	for (unsigned i = 0; i < TREES; i++)
		if (tree_has(&trees[host][i], (pid_t)waiters->who.pid))
			return process_of((pid_t)waiters->who.pid);
	return (struct process){ 0 };
}

struct process permanent_guard(unsigned name, unsigned host)
{
	return host == permanent_host(name) ? m->name[name].guard : stand_by_on(name, host);
}

/* ---- asking and stopping ---- */

bool permanent_ask(unsigned name, unsigned host, unsigned placement)
{
	const struct named_setup *setup = named_setup();
	struct name *n = &names[name];
	char number[8], request[24], where[32];

	snprintf(number, sizeof(number), "%u", name);
	snprintf(request, sizeof(request), "%llu", (unsigned long long)++n->request);
	snprintf(where, sizeof(where), "--host=%s", rig->host[placement].name);
	const char *argv[] = { setup->paxctl,
			       "ensure",
			       "--socket",
			       rig->host[host].socket,
			       "-w10",
			       "--restart",
			       placement ? where : "--restart",
			       n->key,
			       "--",
			       setup->program,
			       setup->file,
			       number,
			       request,
			       NULL };

	n->is_wanted = tree_wait(run_on(host, argv)) == 0;
	n->spared = 0;
	n->was_killed = false;
	count.requests++;
	return n->is_wanted;
}

static int stop(unsigned name, unsigned host, unsigned timeout_ms)
{
	struct name *n = &names[name];
	int rc = paxshm_stop(rig_watch(host), n->key, strlen(n->key), 0, paxshm_deadline_ms(timeout_ms));

	cr_assert(rc == 0 || rc == -ESRCH || rc == -ETIMEDOUT || rc == -ENETUNREACH || rc == -ENOTCONN, "stop: %s",
		  paxshm_strerror(rc));
	if (rc == 0)
		named_stopped(m, name, n->request);
	count.stops += rc == 0;
	n->is_wanted = false;
	n->spared = 0;
	n->stop_via = rc == 0 || rc == -ESRCH ? 0 : host;
	return rc;
}

bool permanent_stop(unsigned name, unsigned host, unsigned timeout_ms)
{
	return !names[name].stop_via && stop(name, host, timeout_ms) == 0;
}

/* ---- killing ---- */

void permanent_note_fault(unsigned hosts)
{
	for (unsigned i = NAMED_PERMANENT; i < NAMES; i++)
		names[i].spared &= ~hosts;
}

bool permanent_kill_guard(unsigned name, unsigned host, struct process *ret_guard)
{
	*ret_guard = permanent_guard(name, host);
	names[name].spared &= ~(1u << host);
	return process_signal(ret_guard, SIGKILL);
}

bool permanent_kill_program(unsigned name, struct process *ret_program)
{
	*ret_program = m->name[name].program;
	if (names[name].was_killed || !process_signal(ret_program, SIGKILL))
		return false;
	names[name].was_killed = true;
	return true;
}

void permanent_lose(unsigned host)
{
	permanent_note_fault(1u << host);
	for (unsigned i = 0; i < TREES; i++)
		tree_kill(&trees[host][i]);
}

void permanent_expect_move(unsigned name, unsigned lost, uint64_t since_ns)
{
	RIG_WAIT(named_violation() || (1u << permanent_host(name) & ~lost & ~1u), "%s runs on another host",
		 names[name].key);
	uint64_t took_ns = paxshm_deadline_ms(0) - since_ns;

	if (names[name].was_killed) /* skip the statistics: a killed program restarts with a delay */
		return;
	count.moves++;
	count.least_ns = MIN(count.least_ns, took_ns);
	count.most_ns = MAX(count.most_ns, took_ns);
}

/* ---- verification between faults ---- */

/* Stops the name, and returns whether it is certainly stopped. It repeats a failed stop through the same host, which
 * delivers stops in order. So the failed stop cannot arrive late and end the next program. */
static bool is_cleared(unsigned name)
{
	unsigned via = names[name].stop_via;
	int rc = stop(name, via ? via : some_host(), RIG_TIMEOUT_MS);

	return rc == 0 || rc == -ESRCH;
}

/* Starts the name again, half of the time on a chosen host. It checks that choice only if the name was stopped before,
 * because a guard of an earlier request could otherwise take the name first. */
static void ask_again(unsigned name)
{
	const struct named_record *r = &m->name[name];
	unsigned host = some_host(), placement = random_next(&random_state) % 2 ? some_host() : 0;
	bool is_first = r->stopped == names[name].request;

	if (!is_first)
		RIG_WAIT(is_cleared(name), "%s is stopped", names[name].key);
	RIG_WAIT(permanent_ask(name, host, placement), "host %u starts %s", host, names[name].key);
	RIG_WAIT(named_violation() || permanent_host(name), "%s begins", names[name].key);
	if (!placement || !is_first || r->stopped + 1 != names[name].request)
		return;
	cr_assert(named_violation() || r->first_host == placement, "%s was placed on host %u, and began on host %u",
		  names[name].key, placement, r->first_host);
	count.placed++;
}

/* Starts the name again if it is stopped, or if faults have hit all hosts of its guards and it no longer runs. */
static void replace_if_lost(unsigned name)
{
	const struct name *n = &names[name];

	if (n->spared || (n->is_wanted && permanent_host(name)))
		return;
	count.forgiven += n->is_wanted;
	ask_again(name);
}

static uint64_t ticks_per_s(void)
{
	return (uint64_t)sysconf(_SC_CLK_TCK);
}

static uint64_t now_ticks(void)
{
	struct timespec now;

	clock_gettime(CLOCK_BOOTTIME, &now);
	return (uint64_t)now.tv_sec * ticks_per_s() + (uint64_t)now.tv_nsec * ticks_per_s() / NS_PER_S;
}

static void note_incarnation(unsigned host)
{
	uint64_t incarnation = rig_status(host).incarnation;

	if (incarnation != registered[host].incarnation)
		registered[host].seen_ticks = now_ticks();
	registered[host].incarnation = incarnation;
}

/* Returns whether the host has a standby that will stay. After its host was declared down, a standby may have missed a
 * stop, so it usually leaves at its next check (tools/paxctl/starter/stand_by.h). A standby that is older than its
 * host's incarnation therefore counts only after LEAVE_S seconds. */
static bool has_lasting_stand_by(unsigned name, unsigned host)
{
	struct process stand_by = stand_by_on(name, host);

	note_incarnation(host);
	uint64_t seen_ticks = registered[host].seen_ticks;

	return stand_by.pid && (stand_by.start > seen_ticks || now_ticks() > seen_ticks + LEAVE_S * ticks_per_s());
}

/* Returns the set of hosts with a guard of the name, or 0 while it has too few standbys. */
static unsigned guards(unsigned name)
{
	unsigned host = permanent_host(name), stand_bys = host ? permanent_stand_bys(name, host) : 0;

	for (unsigned n = 1; n <= rig->n; n++)
		if (stand_bys >> n & 1 && !has_lasting_stand_by(name, n))
			stand_bys &= ~(1u << n);
	return __builtin_popcount(stand_bys) >= STAND_BYS ? stand_bys | 1u << host : 0;
}

static bool is_protected(unsigned name)
{
	replace_if_lost(name);
	unsigned hosts = guards(name);

	if (hosts)
		names[name].spared = hosts;
	return hosts != 0;
}

void permanent_verify(void)
{
	if (!m)
		return;
	for (unsigned n = 1; n <= rig->n; n++)
		note_incarnation(n); /* do this first, so that standbys started below count as new */
	RIG_WAIT(starters_serve(), "every starter has its name");
	for (unsigned i = NAMED_PERMANENT; i < NAMES; i++) {
		count.kept += names[i].spared != 0;
		replace_if_lost(i); /* start all names before waiting for their standbys */
	}
	for (unsigned i = NAMED_PERMANENT; i < NAMES; i++)
		RIG_WAIT(named_violation() || is_protected(i), "%s runs, and has its standbys", names[i].key);
}

/* ---- the end ---- */

static void explain_name(unsigned name)
{
	const struct name *n = &names[name];
	unsigned host = MAX(permanent_host(name), 1u);
	char said[2048];

	rig_run(said, sizeof(said),
		(const char *const[]){ "timeout", "5", named_setup()->paxctl, "why", "--socket", rig->host[host].socket,
				       n->key, NULL });
	fprintf(stderr, "storm: %s: request %llu is %swanted, %llu was stopped; hosts %#x were spared\n%s", n->key,
		(unsigned long long)n->request, n->is_wanted ? "" : "not ", (unsigned long long)m->name[name].stopped,
		n->spared, said);
}

void permanent_explain(void)
{
	if (!m)
		return;
	for (unsigned i = NAMED_PERMANENT; i < NAMES; i++)
		explain_name(i);
	for (unsigned n = 1; n <= rig->n; n++) {
		fprintf(stderr, "storm: the processes of host %u:\n", n);
		for (unsigned i = 0; i < TREES; i++)
			tree_print(&trees[n][i]);
	}
}

static bool has_no_processes(unsigned host)
{
	for (unsigned i = 0; i < TREES; i++)
		if (!tree_is_empty(&trees[host][i]))
			return false;
	return true;
}

void permanent_end(void)
{
	if (!m)
		return;
	for (unsigned i = NAMED_PERMANENT; i < NAMES; i++)
		RIG_WAIT(is_cleared(i), "%s is stopped", names[i].key);
	for (unsigned n = 1; n <= rig->n; n++) {
		struct process starter = permanent_starter(n);

		process_signal(&starter, SIGTERM);
	}
	for (unsigned n = 1; n <= rig->n; n++)
		RIG_WAIT(named_violation() || has_no_processes(n), "no guard or standby is left on host %u", n);
	fprintf(stderr,
		"storm: permanent names: %u requests, %u placements checked, %u stops; %u promises checked, %u names "
		"asked for again without a promise\n",
		count.requests, count.placed, count.stops, count.kept, count.forgiven);
	if (count.moves)
		fprintf(stderr, "storm: from the loss of its host until a name ran again: %llu to %llu ms (%u)\n",
			(unsigned long long)(count.least_ns / NS_PER_MS),
			(unsigned long long)(count.most_ns / NS_PER_MS), count.moves);
	m = NULL;
}
