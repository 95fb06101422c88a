/* SPDX-License-Identifier: Apache-2.0 */
/* make demo: eight programs on three hosts increment a counter in a file under one lock. The demo kills one program
 * while it holds the lock, and then the leader's agent. Then it kills a host, whose name moves to another host. It
 * prints what happens, and fails if a guarantee is violated. It runs under `paxcluster run`. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <locale.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/paxshm.h"
#include "lib/process/program_start.h"
#include "tests/demo/record.h"
#include "tests/demo/story.h"

#define VICTIM 3u /* the index of the program that is killed */
#define PHASE_MS 1500
#define PHASE_TURNS (TURNS_MAX / 8)
#define ALONE 2000

static struct record *record;
static const char *folder;
static pid_t pids[PROGRAMS];
static uint64_t began_ns;
static bool failed;

/* ---- output ---- */

void tell(const char *format, ...)
{
	va_list args;

	printf("  %5.2f s  ", (double)(now_ns() - began_ns) / 1e9);
	va_start(args, format);
	vprintf(format, args);
	va_end(args);
	putchar('\n');
	fflush(stdout);
}

void must(bool fact, const char *what)
{
	if (fact)
		return;
	printf("  VIOLATED: %s\n", what);
	failed = true;
}

/* ---- waiting ---- */

static void nap_ms(unsigned ms)
{
	usleep(ms * 1000);
}

/* Waits until the word has at least this value. Returns false after TIMEOUT_MS. */
static bool await(const uint32_t *word, uint32_t at_least)
{
	uint64_t deadline = now_ns() + TIMEOUT_MS * 1000000ull;

	while (__atomic_load_n(word, __ATOMIC_ACQUIRE) < at_least) {
		if (now_ns() > deadline)
			return false;
		nap_ms(1);
	}
	return true;
}

/* Lets the programs run for one phase of the demo. A fast machine ends it early, so that the record cannot fill. */
static void take_turns(void)
{
	uint64_t end_ns = now_ns() + PHASE_MS * 1000000ull;
	uint32_t last = __atomic_load_n(&record->turns, __ATOMIC_ACQUIRE) + PHASE_TURNS;

	while (now_ns() < end_ns && __atomic_load_n(&record->turns, __ATOMIC_ACQUIRE) < last)
		nap_ms(1);
}

/* Waits for the first grant of the lock after the time `ns` on `host` (0: on any). Returns NULL after TIMEOUT_MS. */
static const struct turn *first_turn_after(uint64_t ns, unsigned host)
{
	uint64_t deadline = now_ns() + TIMEOUT_MS * 1000000ull;
	uint32_t i = 0;

	while (now_ns() < deadline) {
		for (; i < __atomic_load_n(&record->turns, __ATOMIC_ACQUIRE) && i < TURNS_MAX; i++)
			if (record->turn[i].granted_ns > ns && (!host || record->turn[i].host == host))
				return &record->turn[i];
		nap_ms(1);
	}
	return NULL;
}

static double ms_since(const struct turn *turn, uint64_t ns)
{
	return turn ? (double)(turn->granted_ns - ns) / 1e6 : -1;
}

/* ---- the scenario ---- */

const char *socket_of(unsigned host)
{
	char name[32];

	snprintf(name, sizeof(name), "PAXSHM_SOCKET_%u", host);
	return getenv(name);
}

static unsigned host_of(unsigned program)
{
	return 1 + program % HOSTS;
}

static void start_programs(const char *counter)
{
	for (unsigned i = 0; i < PROGRAMS; i++) {
		pids[i] = fork();
		if (pids[i] == 0) {
			prctl(PR_SET_PDEATHSIG, SIGKILL);
			_exit(program_main(i, host_of(i), socket_of(host_of(i)), counter, record));
		}
	}
	must(await(&record->turns, 1), "the first program got the lock");
	tell("%u programs on %u hosts increment a counter in a file, under one lock", PROGRAMS, HOSTS);
}

static double kill_program(void)
{
	record->die = 1 + VICTIM;
	if (!await(&record->dying, 1)) {
		must(false, "every program gets its turn");
		return -1;
	}
	uint64_t killed_ns = now_ns();
	kill(pids[VICTIM], SIGKILL);
	const struct turn *next = first_turn_after(killed_ns, 0);
	must(next, "the lock goes on after its owner was killed");
	must(!next || next->owner_died, "the next owner is told that the last one died");
	tell("program %u killed while it held the lock: program %d got it after %.2f ms,", VICTIM,
	     next ? next->program : -1, ms_since(next, killed_ns));
	printf("           and was told that the previous holder had died\n");
	return ms_since(next, killed_ns);
}

static bool ask(unsigned host, struct paxshm_status *ret)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	paxshm_session *s;

	*ret = (struct paxshm_status)PAXSHM_INIT(*ret);
	options.socket = socket_of(host);
	if (paxshm_open(&s, &options) < 0)
		return false;
	bool ok = paxshm_status(s, 0, ret) == 0;
	paxshm_close(s);
	return ok;
}

/* Waits for a leader and returns its id, or 0 after TIMEOUT_MS. */
static unsigned find_leader(void)
{
	uint64_t deadline = now_ns() + TIMEOUT_MS * 1000000ull;
	struct paxshm_status status;

	while (now_ns() < deadline) {
		for (unsigned host = 1; host <= HOSTS; host++)
			if (ask(host, &status) && status.quorum && status.leader_id >= 1 && status.leader_id <= HOSTS)
				return status.leader_id;
		nap_ms(1);
	}
	must(false, "a host leads");
	return 0;
}

/* Kills the leader's agent. Returns the time of the kill, and the leader's id in *ret_host. */
static uint64_t kill_leader(unsigned *ret_host)
{
	struct paxshm_status before, after;
	unsigned leader = find_leader();
	uint64_t killed_ns = now_ns();

	*ret_host = leader;
	if (!leader || !ask(leader, &before) || kill((pid_t)before.agent_pid, SIGKILL) < 0) {
		must(false, "there is a leading agent to be killed");
		return killed_ns;
	}
	killed_ns = now_ns();
	take_turns();
	must(ask(leader, &after) && after.agent_starts == before.agent_starts + 1, "the keeper starts a new agent");
	must(first_turn_after(now_ns(), 0), "locks go on after the leading agent was killed");
	must(first_turn_after(now_ns(), leader), "they go on on its own host too");
	tell("the leader's agent killed, on host%u: no lock or session was lost", leader);
	return killed_ns;
}

/* Returns the longest gap between two grants on this host (0: on any) that ends after `ns`. */
static double longest_pause_ms(uint64_t ns, unsigned host)
{
	uint64_t longest = 0, last = 0;

	for (uint32_t i = 0; i < record->turns && i < TURNS_MAX; i++) {
		const struct turn *turn = &record->turn[i];

		if (host && turn->host != host)
			continue;
		if (last && turn->granted_ns > ns && turn->granted_ns - last > longest)
			longest = turn->granted_ns - last;
		last = turn->granted_ns;
	}
	return (double)longest / 1e6;
}

static void stop_programs(void)
{
	__atomic_store_n(&record->stop, 1, __ATOMIC_RELEASE);
	for (unsigned i = 0; i < PROGRAMS; i++) {
		int status;
		char what[64];

		waitpid(pids[i], &status, 0);
		snprintf(what, sizeof(what), "program %u ended well", i);
		must(i == VICTIM ? WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL : status == 0, what);
	}
	tell("the programs have exited");
}

/* ---- figures ---- */

static int by_size(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return x < y ? -1 : x > y;
}

/* Prints microseconds, with three decimals below 1 us. */
static void print_us(uint64_t ns)
{
	printf(" %8.*f", ns < 1000 ? 3 : 1, (double)ns / 1e3);
}

static void print_row(const char *what, uint64_t *ns, size_t n)
{
	if (!n)
		return;
	qsort(ns, n, sizeof(*ns), by_size);
	printf("  %-44s", what);
	print_us(ns[n / 2]);
	print_us(ns[n * 99 / 100]);
	printf(" %8zu\n", n);
}

/* Prints the latency of hand-offs within a host, or of those between hosts. */
static void print_passes(const char *what, bool same_host, uint64_t *ns)
{
	size_t n = 0;

	for (uint32_t i = 0; i < record->turns && i < TURNS_MAX; i++) {
		const struct turn *turn = &record->turn[i];
		if (turn->passed_ns && !turn->owner_died && (turn->host == turn->last_host) == same_host)
			ns[n++] = turn->passed_ns;
	}
	print_row(what, ns, n);
}

/* Measures and prints the latency of an uncontended lock and unlock. */
static void print_alone(const char *what, unsigned host, uint64_t *ns)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	paxshm_session *s;
	int rc;

	options.socket = socket_of(host);
	rc = paxshm_open(&s, &options);
	if (rc < 0) {
		must(false, "an agent lets a program in");
		return;
	}
	for (size_t i = 0; i < ALONE; i++) {
		uint64_t from = now_ns();
		rc = paxshm_lock(s, KEY_DIRECTORY "alone.txt");
		if (rc == 0)
			rc = paxshm_unlock(s, KEY_DIRECTORY "alone.txt");
		ns[i] = now_ns() - from;
		if (rc < 0)
			break;
	}
	paxshm_close(s);
	must(rc == 0, "a free lock is granted");
	print_row(what, ns, rc == 0 ? ALONE : 0);
}

static unsigned long long read_counter(const char *counter)
{
	unsigned long long n = 0;
	FILE *file = fopen(counter, "re");

	if (!file || fscanf(file, "%llu", &n) != 1)
		must(false, "the counter can be read");
	if (file)
		fclose(file);
	return n;
}

static void print_verdict(const char *counter, double program_ms, uint64_t killed_ns, unsigned leader)
{
	unsigned long long n = read_counter(counter), expected = 0;
	unsigned violations = record->overlaps + record->backwards;

	for (unsigned i = 0; i < PROGRAMS; i++)
		expected += record->own_turns[i];
	must(n == expected, "the counter is the sum of all turns");
	must(record->overlaps == 0, "never two owners at once");
	must(record->backwards == 0, "tokens rise");
	if (n != expected)
		violations++;

	printf("\n  counter      %llu, expected %llu\n", n, expected);
	printf("  violations   %u  (two holders at once %u, non-increasing tokens %u)\n", violations, record->overlaps,
	       record->backwards);
	printf("  tokens       %s with each of the %u grants, from %llu to %llu\n",
	       record->backwards ? "did NOT increase" : "increased", record->turns,
	       (unsigned long long)record->first_token, (unsigned long long)record->last_token);
	printf("  recovery     killed holder: next holder after %.2f ms\n", program_ms);
	printf("               killed leader: longest pause %.1f ms, on its own host %.1f ms\n",
	       longest_pause_ms(killed_ns, 0), longest_pause_ms(killed_ns, leader));
}

static void print_latencies(void)
{
	static uint64_t ns[TURNS_MAX];
	unsigned leader = find_leader();

	printf("\n  %-44s %8s %8s %8s\n", "latency in microseconds", "median", "99 %", "count");
	print_passes("hand-off within a host", true, ns);
	print_passes("hand-off between hosts", false, ns);
	if (leader) {
		print_alone("cached lock and unlock, on the leader", leader, ns);
		print_alone("cached lock and unlock, on a follower", 1 + leader % HOSTS, ns);
	}
	printf("  (a cached lock and unlock includes one clock read)\n");
	printf("  (all three agents and eight programs share this machine's %ld cores)\n",
	       sysconf(_SC_NPROCESSORS_ONLN));
}

static struct record *map_record(void)
{
	char path[512];

	snprintf(path, sizeof(path), "%s/record", folder);
	int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0 || ftruncate(fd, sizeof(struct record)) < 0)
		return NULL;
	void *at = mmap(NULL, sizeof(struct record), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	close(fd);
	return at == MAP_FAILED ? NULL : at;
}

int main(void)
{
	char counter[512];
	unsigned leader;

	program_start();
	folder = getenv("PAXCLUSTER_DIR");
	if (!folder || !(record = map_record())) {
		fprintf(stderr, "demo: run it with make demo\n");
		return 64;
	}
	snprintf(counter, sizeof(counter), "%s/counter", folder);
	close(open(counter, O_WRONLY | O_CREAT, 0600));
	setvbuf(stdout, NULL, _IOLBF, 0);
	began_ns = now_ns();

	printf("\npaxshm: one lock, three hosts (three agents on this machine)\n\n");
	tell("three agents have elected host%u as their leader", find_leader());
	start_programs(counter);
	take_turns();
	double program_ms = kill_program();
	take_turns();
	uint64_t killed_ns = kill_leader(&leader);
	stop_programs();

	print_verdict(counter, program_ms, killed_ns, leader);
	print_latencies();
	printf("\nService failover: one service, three hosts\n\n");
	move_name(leader ? leader : 1);
	printf("\n%s\n\n", failed ? "FAILED: see above" : "All checks passed.");
	return failed;
}
