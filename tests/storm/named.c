/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tests/storm/named.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/compat.h"
#include "tools/paxctl/common/output.h"

#define MOVES 4           /* fewer, and the run says nothing about names */
#define PROGRAMS_KILLED 2 /* under each name: after each, the next start waits for twice as long, wherever it is */

static struct named_memory *names;
static char file[PATH_MAX];
/* our children, which nobody has waited for */
static pid_t fronts[RIG_HOSTS + 1][NAMED_MINDED], callers[RIG_HOSTS + 1];
static unsigned programs_killed[NAMES];
static uint64_t marked[RIG_HOSTS + 1];

/* ---- starting ---- */

static void stand_by(unsigned host, unsigned name)
{
	char key[16], hosts[8], number[8];
	int log = open(rig_path("names.log"), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);

	named_key(name, key);
	snprintf(hosts, sizeof(hosts), "%u", host);
	snprintf(number, sizeof(number), "%u", name);
	fronts[host][name] =
		rig_spawn(-1, log,
			  (const char *const[]){ "paxctl", "run", "--restart", "--socket", rig->host[host].socket, key,
						 "--", getenv("NAMED_PROGRAM"), file, hosts, number, NULL });
	close(log);
}

static pid_t start_caller(unsigned host, uint64_t seed)
{
	pid_t parent = getpid(), pid;

	fflush(NULL);
	pid = fork();
	if (pid == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		if (getppid() != parent)
			_exit(1);
		compat_close_from(3);
		named_call(names, file, host, seed);
	}
	cr_assert(pid > 0);
	return pid;
}

/* Both lie beside each other. */
static void find_programs(void)
{
	char program[PATH_MAX];

	snprintf(program, sizeof(program), "%s", rig_program("paxctl"));
	setenv("PAXSHM_PAXCTL", program, 1);
	strcpy(strrchr(program, '/') + 1, "named_program");
	cr_assert_eq(access(program, X_OK), 0, "%s is not built", program);
	setenv("NAMED_PROGRAM", program, 1);
}

void named_begin(uint64_t seed)
{
	snprintf(file, sizeof(file), "%s", rig_path("names"));
	int fd = open(file, O_RDWR | O_CREAT | O_CLOEXEC, 0600);

	cr_assert(fd >= 0);
	cr_assert_eq(ftruncate(fd, sizeof(*names)), 0);
	names = mmap(NULL, sizeof(*names), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	cr_assert_neq(names, MAP_FAILED);
	close(fd);
	find_programs();
	for (unsigned n = 1; n <= rig->n; n++) {
		snprintf(names->socket[n], sizeof(names->socket[n]), "%s", rig->host[n].socket);
		for (unsigned name = 0; name < NAMED_MINDED; name++)
			stand_by(n, name);
		callers[n] = start_caller(n, seed);
	}
}

void named_tend(void)
{
	for (unsigned n = 1; n <= rig->n; n++)
		for (unsigned name = 0; name < NAMED_MINDED; name++)
			if (waitpid(fronts[n][name], NULL, WNOHANG) > 0)
				stand_by(n, name);
}

/* ---- killing ---- */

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
	if (how == 1 && name < NAMED_MINDED) /* then nobody is left who could end its family */
		kill(fronts[r->host][name], SIGKILL);
	return process_signal(&guard, SIGKILL);
}

/* ---- looking ---- */

const char *named_broken(void)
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
	for (unsigned i = 0; i < NAMES; i++) {
		const struct named_record *r = &names->name[i];

		fprintf(stderr, "storm: name %u: token %llu began on host %u, pid %d%s; over before %llu\n", i,
			(unsigned long long)r->begun, r->host, (int)r->program.pid,
			process_alive(&r->program) ? "" : ", is gone", (unsigned long long)r->since);
	}
	for (unsigned n = 1; n <= rig->n; n++)
		fprintf(stderr, "storm: caller on host %u, pid %d: %llu answers since the mark\n", n, (int)callers[n],
			(unsigned long long)(names->turns[n] - marked[n]));
}

/* ---- the end ---- */

static void tell(void)
{
	uint64_t starts = 0, moves = 0, heard = 0;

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
	cr_assert_geq(moves, MOVES, "void: names did not move");
	cr_assert(names->found && names->newer && names->ensured && heard, "void: nobody looked for names");
}

/* What a caller's ensure has started lives on. That may be any name: also one for which others stand by was free while
 * all of them were cut off. What a killed guard did not remove is removed. */
static void stop_ensured(void)
{
	char key[16], path[OUTPUT_PATH_MAX];
	paxshm_session *s = rig_open(1);

	for (unsigned name = 0; name < NAMES; name++) {
		named_key(name, key);
		int rc = paxshm_stop(s, key, strlen(key), 0, paxshm_deadline_ms(RIG_TIMEOUT_MS));
		cr_assert(rc == 0 || rc == -ESRCH, "stop: %s", paxshm_strerror(rc));
		for (unsigned n = 1; n <= rig->n; n++) {
			struct paxshm_status status = rig_status(n);

			unlink(output_path(&status, key, strlen(key), path));
		}
	}
	cr_assert_eq(paxshm_close(s), 0);
}

void named_end(void)
{
	__atomic_store_n(&names->stop, 1, __ATOMIC_RELEASE);
	for (unsigned n = 1; n <= rig->n; n++)
		cr_assert_eq(rig_wait(callers[n]), 0);
	for (unsigned n = 1; n <= rig->n; n++)
		for (unsigned name = 0; name < NAMED_MINDED; name++)
			kill(fronts[n][name], SIGTERM);
	for (unsigned n = 1; n <= rig->n; n++)
		for (unsigned name = 0; name < NAMED_MINDED; name++)
			rig_wait(fronts[n][name]);
	stop_ensured();
	tell();
}
