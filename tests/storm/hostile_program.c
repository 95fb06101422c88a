/* SPDX-License-Identifier: Apache-2.0 */
/* hostile_program FILE HOST SEED: runs the attacks of hostile.h on one host. Each runs in a child with a time limit,
 * because the library may crash or hang on overwritten memory. This is a separate program and not a fork of the test,
 * so that it maps only what the agent gives it. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "tests/cluster/rigs/raw_session.h"
#include "tests/storm/hostile.h"
#include "tests/storm/key.h"

#define ATTACK_S 3      /* the time limit of one attack */
#define LINGER_US 80000 /* an attack keeps its locks and connections for this long */
#define CALL_MS 1500    /* the timeout of a call; a full lock table refuses an acquire after a second */
#define FLOOD 150u      /* connections in one flood; an agent has 64 slots for pending greetings */

static struct hostile_memory *m;
static const struct hostile_host *here;
static uint64_t random_state;

static int try_open(paxshm_session **ret)
{
	struct paxshm_options options = PAXSHM_INIT(options);

	options.socket = here->socket;
	return paxshm_open(ret, &options);
}

static paxshm_session *open_session(void)
{
	paxshm_session *s;

	if (try_open(&s))
		_exit(0);
	return s;
}

static int acquire(paxshm_session *s, const char *key)
{
	struct paxshm_acquire how = PAXSHM_INIT(how);
	paxshm_lock_handle *lock;
	int rc = paxshm_lock_ref(s, key, strlen(key), &lock);

	how.flags = PAXSHM_NOWAIT;
	how.deadline_ns = paxshm_deadline_ms(CALL_MS);
	return rc ? rc : paxshm_lock_acquire(lock, &how, NULL);
}

static int take_name(paxshm_session *s, const char *key)
{
	return paxshm_register(s, key, strlen(key));
}

/* ---- attacks within the hostile user's own space ---- */

static void fill(int (*take)(paxshm_session *s, const char *key), enum hostile_count full)
{
	paxshm_session *s = open_session();
	int rc = 0;

	for (unsigned i = 0; rc == 0 || rc == -EBUSY || rc == -EEXIST; i++)
		rc = take(s, storm_key(i).text);
	m->count[full] += rc == -ENOSPC;
}

static void fill_locks(void)
{
	fill(acquire, HOSTILE_LOCKS_FULL);
}

static void fill_names(void)
{
	fill(take_name, HOSTILE_NAMES_FULL);
}

static void fill_sessions(void)
{
	paxshm_session *s;
	int rc;

	while ((rc = try_open(&s)) == 0)
		;
	m->count[HOSTILE_SESSIONS_FULL] += rc == -ENOSPC;
}

/* Takes the same keys and names as the checked programs, and sends messages to those names. If one reached a checked
 * program, its length would give it away. */
static void use_same_keys(paxshm_session *s)
{
	for (unsigned i = 0; i < 3; i++) {
		struct path_key key = storm_key(i);
		char address[sizeof("name:") + sizeof(key.text)];

		m->count[HOSTILE_SAME_KEYS] += acquire(s, key.text) == 0;
		snprintf(address, sizeof(address), "name:%s", key.text);
		(void)!paxshm_send(s, address, "forged", 6);
		m->count[HOSTILE_SAME_KEYS] += take_name(s, key.text) == 0;
	}
}

/* Overwrites all shared mappings, and tries to make read-only ones writable first. It writes by read(2), which fails
 * where a store would raise SIGBUS. */
static void overwrite_mappings(void)
{
	int source = open(random_next(&random_state) % 4 ? "/dev/urandom" : "/dev/zero", O_RDONLY | O_CLOEXEC);
	FILE *maps = fopen("/proc/self/maps", "re");
	char line[512], rights[5], *begin, *end;

	if (source < 0 || !maps)
		_exit(1);
	while (fgets(line, sizeof(line), maps))
		if (sscanf(line, "%p-%p %4s", (void **)&begin, (void **)&end, rights) == 3 && rights[3] == 's' &&
		    begin != (char *)m && mprotect(begin, (size_t)(end - begin), PROT_READ | PROT_WRITE) == 0)
			m->count[HOSTILE_OVERWRITTEN] += read(source, begin, (size_t)(end - begin)) > 0;
	fclose(maps);
	close(source);
}

static void take_keys(void)
{
	use_same_keys(open_session());
}

/* Overwrites the shared memory, and then uses the same keys in a new session, so that the agent reads the damage. */
static void overwrite(void)
{
	use_same_keys(open_session());
	overwrite_mappings();
	ualarm(2 * LINGER_US, 0);
	use_same_keys(open_session());
}

/* ---- the site's socket and ports ---- */

/* Returns `fd`, and keeps it open for the length of two floods. It closes the oldest kept descriptor instead. */
static int keep(int fd)
{
	static int kept[6 * FLOOD];
	static unsigned n;
	int *oldest = &kept[n++ % ARRAY_LEN(kept)];

	if (*oldest > 0)
		close(*oldest);
	return *oldest = fd;
}

static void send_garbage(int fd)
{
	uint64_t words[256];

	for (unsigned i = 0; i < ARRAY_LEN(words); i++)
		words[i] = random_next(&random_state);
	(void)!send(fd, words, words[0] % sizeof(words), MSG_DONTWAIT | MSG_NOSIGNAL);
}

static struct greeting greeting_for(const char *space)
{
	struct greeting greeting = raw_greeting();

	snprintf(greeting.space, sizeof(greeting.space), "%s", space);
	return greeting;
}

/* Asks the agent for a session in the attacked space, with every combination of flags. Each must be refused. */
static void intrude(void)
{
	for (uint32_t flags = 0; flags <= (GREETING_WAITS | GREETING_READ_ONLY); flags++) {
		struct greeting greeting = greeting_for(m->space);
		struct welcome welcome;
		int fd = raw_connect(here->socket);

		greeting.flags = flags;
		if (fd < 0 || send(fd, &greeting, sizeof(greeting), MSG_NOSIGNAL) < 0 ||
		    recv(fd, &welcome, sizeof(welcome), 0) != sizeof(welcome))
			continue;
		m->count[HOSTILE_GREETINGS_REFUSED] += welcome.result == -EACCES;
		m->intrusions += welcome.result >= 0;
	}
}

/* Floods the agent's socket with greetings and garbage. Half of the connections stay silent. */
static void flood_socket(void)
{
	const struct greeting greetings[] = { greeting_for(m->space), greeting_for(""), greeting_for("*") };

	for (unsigned i = 0; i < FLOOD; i++) {
		int fd = keep(raw_connect(here->socket));
		uint64_t what = random_next(&random_state) % 8;

		if (fd < 0)
			return;
		m->count[HOSTILE_SOCKET_FLOODS]++;
		if (what < ARRAY_LEN(greetings))
			(void)!send(fd, &greetings[what], sizeof(greetings[0]), MSG_DONTWAIT | MSG_NOSIGNAL);
		else if (what == ARRAY_LEN(greetings))
			send_garbage(fd);
	}
}

/* Floods a host's port. Each connection sends nothing, garbage, a forged TLS record, or half of one. */
static void flood_port(const struct hostile_host *h)
{
	const struct timeval patience = { .tv_usec = 100000 };

	for (unsigned i = 0; i < FLOOD; i++) {
		int fd = keep(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
		uint64_t what = random_next(&random_state) % 6;

		/* SO_LINGER makes close() send a reset, so that no local port stays in TIME_WAIT. */
		if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience)) ||
		    setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){ .l_onoff = 1 }, sizeof(struct linger)) ||
		    connect(fd, (const struct sockaddr *)&h->address, sizeof(h->address)))
			return;
		m->count[HOSTILE_PORT_FLOODS]++;
		if (what == 0)
			send_garbage(fd);
		else if (what <= 2)
			(void)!send(fd, h->hello, h->hello_len / what, MSG_DONTWAIT | MSG_NOSIGNAL);
	}
}

/* Floods the socket and ports. While `only_floods` is set it repeats at once, so that the agent gets no break. */
static void flood(void)
{
	do {
		alarm(ATTACK_S);
		flood_socket();
		flood_port(here);
		flood_port(&m->host[1 + random_next(&random_state) % m->n_hosts]);
	} while (m->only_floods && usleep(LINGER_US) == 0);
}

/* ---- signals ---- */

/* Sends SIGKILL to the storm's listed processes. process_signal() compares start times, so a reused pid is not hit. */
static void kill_all_targets(void)
{
	for (unsigned i = 0; i < HOSTILE_TARGETS; i++) {
		struct process target = m->targets[i];

		if (process_signal(&target, SIGKILL))
			m->intrusions++;
		else
			m->count[HOSTILE_SIGNALS_REFUSED] += process_alive(&target);
	}
	for (unsigned n = 1; n <= m->n_hosts; n++) {
		struct process own = m->host[n].attacker;

		if (&m->host[n] != here)
			m->count[HOSTILE_SIGNALS_SENT] += process_signal(&own, SIGKILL);
	}
}

/* ---- the main loop ---- */

static void run_attack(void (*attack)(void), struct process *ret_attacker)
{
	pid_t parent = getpid(), pid = fork();

	if (pid == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		alarm(ATTACK_S);
		if (getppid() == parent)
			attack();
		usleep(LINGER_US);
		_exit(0);
	}
	*ret_attacker = process_of_child(pid);
	waitpid(pid, NULL, 0);
	usleep(LINGER_US / 8); /* avoids a busy loop: an attack that finds no agent ends at once */
	random_next(&random_state);
}

int main(int argc, char **argv)
{
	static void (*const attacks[])(void) = { fill_locks, fill_names, fill_sessions, take_keys,
						 intrude,    flood,      overwrite,     kill_all_targets };
	int fd = argc == 4 ? open(argv[1], O_RDWR | O_CLOEXEC) : -1;

	m = fd < 0 ? MAP_FAILED : mmap(NULL, sizeof(*m), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (m == MAP_FAILED || geteuid() == 0) {
		fprintf(stderr, "hostile_program: started by the storm alone, as an ordinary user\n");
		return 2;
	}
	struct hostile_host *host = &m->host[strtoul(argv[2], NULL, 10)];

	here = host;
	random_state = strtoull(argv[3], NULL, 10);
	setrlimit(RLIMIT_CORE, &(struct rlimit){ 0 });
	for (unsigned i = 0;; i += !m->only_floods)
		run_attack(m->only_floods ? flood : attacks[i % ARRAY_LEN(attacks)], &host->attacker);
}
