/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tests/storm/named.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "tools/paxctl/common/output.h"

#define MOVES 4           /* the run fails as inconclusive if names change hosts fewer times */
#define PROGRAMS_KILLED 2 /* the most kills of one name's program: each doubles its restart delay */

static struct named_memory *names;
static struct named_setup setup;
/* The pids of each host's `paxctl run` processes and of its caller. They stay valid, as the test reaps them. */
static pid_t fronts[RIG_HOSTS + 1][NAMED_RESTARTED], callers[RIG_HOSTS + 1];
static unsigned programs_killed[NAMES];
static uint64_t marked[RIG_HOSTS + 1];

static void stand_by(unsigned host, unsigned name)
{
	char key[PAXSHM_KEY_MAX + 1], number[8];

	named_key(name, key);
	snprintf(number, sizeof(number), "%u", name);
	fronts[host][name] = account_fork(setup.user, 0, SIGKILL);
	if (fronts[host][name] == 0)
		account_exec(setup.log, (const char *const[]){ setup.paxctl, "run", "--restart", "--socket",
							       rig->host[host].socket, key, "--", setup.program,
							       setup.file, number, NULL });
}

static pid_t start_caller(unsigned host, uint64_t seed)
{
	pid_t pid = account_fork(setup.user, 0, SIGKILL);

	if (pid == 0)
		named_call(names, setup.file, host, seed);
	return pid;
}

static void set_up(struct account user)
{
	setup.user = user;
	snprintf(setup.file, sizeof(setup.file), "%s", rig_path("names"));
	snprintf(setup.log, sizeof(setup.log), "%s", rig_path("names.log"));
	close(account_create(user, setup.log, 0));
	int fd = account_create(user, setup.file, sizeof(*names));

	setup.memory = names = mmap(NULL, sizeof(*names), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	cr_assert_neq(names, MAP_FAILED);
	close(fd);
	account_program(user, "paxctl", setup.paxctl, sizeof(setup.paxctl));
	account_program(user, "named_program", setup.program, sizeof(setup.program));
	setenv("PAXSHM_PAXCTL", setup.paxctl, 1);
	setenv("NAMED_PROGRAM", setup.program, 1);
}

const struct named_setup *named_setup(void)
{
	return &setup;
}

void named_begin(uint64_t seed, struct account user, bool with_permanent, unsigned slowness)
{
	set_up(user);
	names->slowness = slowness;
	names->n_names = with_permanent ? NAMES : NAMED_PERMANENT;
	for (unsigned n = 1; n <= rig->n; n++)
		snprintf(names->socket[n], sizeof(names->socket[n]), "%s", rig->host[n].socket);
	for (unsigned n = 1; n <= rig->n; n++) {
		for (unsigned name = 0; name < NAMED_RESTARTED; name++)
			stand_by(n, name);
		callers[n] = start_caller(n, seed);
	}
}

void named_restart_exited(void)
{
	for (unsigned n = 1; n <= rig->n; n++)
		for (unsigned name = 0; name < NAMED_RESTARTED; name++)
			if (waitpid(fronts[n][name], NULL, WNOHANG) > 0)
				stand_by(n, name);
}

bool named_kill(unsigned name, unsigned how, struct process *ret_program)
{
	const struct named_record *r = &names->name[name];
	struct process guard = r->guard;

	*ret_program = r->program;
	if (!process_alive(ret_program))
		return false;
	if (how == 0 && programs_killed[name] < PROGRAMS_KILLED) {
		programs_killed[name]++;
		return process_signal(ret_program, SIGKILL);
	}
	if (how == 1 && name < NAMED_RESTARTED) /* kill the guard's parent too, so that neither can end the program */
		kill(fronts[r->host][name], SIGKILL);
	return process_signal(&guard, SIGKILL);
}

const char *named_violation(void)
{
	return __atomic_load_n(&names->broken, __ATOMIC_ACQUIRE) ? names->words : NULL;
}

void named_mark(void)
{
	for (unsigned n = 1; n <= rig->n; n++)
		marked[n] = __atomic_load_n(&names->turns[n], __ATOMIC_RELAXED);
}

bool named_each_did(uint64_t more)
{
	for (unsigned n = 1; n <= rig->n; n++)
		if (__atomic_load_n(&names->turns[n], __ATOMIC_RELAXED) < marked[n] + more)
			return false;
	return true;
}

void named_explain(void)
{
	char said[4096];

	rig_run(said, sizeof(said), (const char *const[]){ "tail", "-n20", setup.log, NULL });
	fprintf(stderr, "storm: the last output of paxctl:\n%s", said);
	for (unsigned i = 0; i < names->n_names; i++) {
		const struct named_record *r = &names->name[i];

		fprintf(stderr, "storm: name %u: token %llu began on host %u, pid %d%s; over before %llu\n", i,
			(unsigned long long)r->begun, r->host, (int)r->program.pid,
			process_alive(&r->program) ? "" : ", is gone", (unsigned long long)r->since);
	}
	for (unsigned n = 1; n <= rig->n; n++)
		fprintf(stderr, "storm: caller on host %u, pid %d: %llu answers since the mark\n", n, (int)callers[n],
			(unsigned long long)(names->turns[n] - marked[n]));
}

static uint64_t starts, moves, heard; /* totals over all names */

static void tell(void)
{
	for (unsigned i = 0; i < NAMES; i++) {
		starts += names->name[i].starts;
		moves += names->name[i].moves;
		heard += names->name[i].messages;
	}
	fprintf(stderr,
		"storm: names: %llu programs, %llu of them on another host than the last; found %llu times, %llu times "
		"nobody, %llu times a newer one; ensured %llu times; %llu messages sent, %llu arrived\n",
		(unsigned long long)starts, (unsigned long long)moves, (unsigned long long)names->found,
		(unsigned long long)names->nobody, (unsigned long long)names->newer, (unsigned long long)names->ensured,
		(unsigned long long)names->sent, (unsigned long long)heard);
}

void named_expect_effect(void)
{
	cr_assert_geq(moves, MOVES, "inconclusive: names did not move");
	cr_assert(names->found && names->newer && names->ensured && heard, "inconclusive: nobody looked for names");
}

/* Removes a program's output file, in a child that runs as the program's user: the path depends on the uid. */
static void remove_output(unsigned host, const char *key)
{
	struct paxshm_status status = rig_status(host);
	char path[OUTPUT_PATH_MAX];
	pid_t pid = account_fork(setup.user, 0, SIGKILL);

	if (pid == 0) {
		unlink(output_path(&status, key, strlen(key), path));
		_exit(0);
	}
	cr_assert_eq(rig_wait(pid), 0);
}

/* Stops the programs that paxshm_ensure() has started, and removes the output files of killed guards. It tries every
 * name, because even a name with standbys may have been free while those were cut off. */
static void stop_ensured(void)
{
	char key[PAXSHM_KEY_MAX + 1];
	paxshm_session *s = rig_open(1);

	for (unsigned name = 0; name < names->n_names; name++) {
		named_key(name, key);
		int rc = paxshm_stop(s, key, strlen(key), 0, paxshm_deadline_ms(RIG_TIMEOUT_MS));
		cr_assert(rc == 0 || rc == -ESRCH, "stop: %s", paxshm_strerror(rc));
		for (unsigned n = 1; n <= rig->n; n++)
			remove_output(n, key);
	}
	cr_assert_eq(paxshm_close(s), 0);
}

void named_end(void)
{
	__atomic_store_n(&names->stop, 1, __ATOMIC_RELEASE);
	for (unsigned n = 1; n <= rig->n; n++)
		cr_assert_eq(rig_wait(callers[n]), 0);
	for (unsigned n = 1; n <= rig->n; n++)
		for (unsigned name = 0; name < NAMED_RESTARTED; name++)
			kill(fronts[n][name], SIGTERM);
	for (unsigned n = 1; n <= rig->n; n++)
		for (unsigned name = 0; name < NAMED_RESTARTED; name++)
			rig_wait(fronts[n][name]);
	stop_ensured();
	tell();
}
