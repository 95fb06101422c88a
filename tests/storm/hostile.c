/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tests/storm/hostile.h"

#include <arpa/inet.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "net/stream.h"
#include "net/tls/tls.h"
#include "shm/space.h"
#include "tests/cluster/rigs/raw_session.h"
#include "tests/storm/workload.h"
#include "tests/storm/named.h"
#include "tools/paxcluster/net.h"

static const char *const counted[HOSTILE_COUNTS] = {
	[HOSTILE_LOCKS_FULL] = "times his locks were full",
	[HOSTILE_NAMES_FULL] = "times his names were full",
	[HOSTILE_SESSIONS_FULL] = "times his sessions were full",
	[HOSTILE_SAME_KEYS] = "of the victim's keys and names held",
	[HOSTILE_OVERWRITTEN] = "mappings overwritten",
	[HOSTILE_SOCKET_FLOODS] = "connections to the socket",
	[HOSTILE_GREETINGS_REFUSED] = "greetings for the victim's space refused",
	[HOSTILE_PORT_FLOODS] = "connections to the ports",
	[HOSTILE_SIGNALS_REFUSED] = "signals refused",
	[HOSTILE_SIGNALS_SENT] = "of his own processes killed",
};

static struct hostile_memory *m;
static pid_t programs[RIG_HOSTS + 1];
static char space[PAXSHM_NAME_BYTES];

/* ---- what the hostile user knows ---- */

/* Gets the cluster id of the attacked space, which is no secret: links send it unencrypted. A child process reads it,
 * because a session that bypasses the library lasts as long as its process. */
static void learn_cluster_id(void)
{
	struct greeting greeting = raw_greeting();
	struct raw_session s;

	snprintf(greeting.space, sizeof(greeting.space), "%s", rig->space);
	pid_t pid = account_fork((struct account){ 0 }, 0, SIGKILL);

	if (pid == 0) {
		if (raw_open_with(&s, rig->host[1].socket, &greeting))
			m->cluster_id = s.tables->cluster_id;
		_exit(0);
	}
	rig_wait(pid);
	cr_assert(m->cluster_id);
}

static void forge_hello(struct hostile_host *h, unsigned n)
{
	const struct tls_keys wrong = { .n = 1 };
	struct stream_buffer out = { 0 };
	struct tls_context *context;
	char why[TLS_REASON_MAX];

	cr_assert_eq(tls_context_open(&context, &wrong, m->cluster_id, (uint16_t)(n % rig->n + 1), why), 0, "%s", why);
	struct tls_connection *link = tls_dial(context, (uint16_t)n, TLS_SHA256);

	cr_assert(link && tls_read(link, why, sizeof(why), &out) == 0);
	cr_assert(out.len && out.len <= sizeof(h->hello));
	memcpy(h->hello, out.bytes, out.len);
	h->hello_len = out.len;
	free(out.bytes);
	tls_destroy(link);
	tls_context_close(context);
}

static void describe_host(unsigned n)
{
	struct hostile_host *h = &m->host[n];
	char address[INET_ADDRSTRLEN] = "127.0.0.1";

	if (rig->plan.netns)
		snprintf(address, sizeof(address), "10.77.0.%hhu", (unsigned char)n);
	h->address.sin_family = AF_INET;
	h->address.sin_port = htons(rig->plan.netns ? NETNS_PORT : rig->host[n].port);
	cr_assert_eq(inet_pton(AF_INET, address, &h->address.sin_addr), 1);
	memcpy(h->socket, rig->host[n].socket, sizeof(h->socket));
	forge_hello(h, n);
}

static void add_target(unsigned *n, struct process p)
{
	if (p.pid && *n < HOSTILE_TARGETS)
		m->targets[(*n)++] = p;
}

static void add_keeper(unsigned *n, struct process keeper)
{
	add_target(n, keeper);
	add_target(n, rig_child(keeper, RIG_AGENT));
}

void hostile_update_targets(void)
{
	unsigned n = 0;

	if (!m)
		return;
	for (unsigned host = 1; host <= rig->n; host++) {
		add_keeper(&n, rig->host[host].keeper);
		add_keeper(&n, rig_child(rig->host[host].keeper, rig->space));
		add_keeper(&n, rig_child(rig->host[host].keeper, space));
	}
	for (unsigned w = 0; w < workload_size(); w++)
		add_target(&n, workload_process(w));
	for (unsigned name = 0; name < NAMES; name++) {
		add_target(&n, named_setup()->memory->name[name].program);
		add_target(&n, named_setup()->memory->name[name].guard);
	}
}

/* ---- the hostile user's programs ---- */

/* The hostile user runs on one voter and one observer. */
unsigned hostile_hosts(void)
{
	return 1u << 1 | 1u << rig->n;
}

const char *hostile_space(void)
{
	return space;
}

static void start_programs(struct account user, const char *file, uint64_t seed)
{
	char program[PATH_MAX], host[8], number[24];

	account_program(user, "hostile_program", program, sizeof(program));
	close(account_create(user, rig_path("hostile.log"), 0));
	for (unsigned n = 1; n <= rig->n; n++) {
		if (!(hostile_hosts() >> n & 1))
			continue;
		snprintf(host, sizeof(host), "%u", n);
		snprintf(number, sizeof(number), "%llu", (unsigned long long)hash_mix(seed + n));
		programs[n] = account_fork(user, n, SIGKILL);
		if (programs[n] == 0)
			account_exec(rig_path("hostile.log"),
				     (const char *const[]){ program, file, host, number, NULL });
	}
}

void hostile_begin(struct account user, uint64_t seed)
{
	char file[PATH_MAX];

	snprintf(space, sizeof(space), SPACE_USER_PREFIX "%u", (unsigned)user.uid);
	snprintf(file, sizeof(file), "%s", rig_path("hostile"));
	int fd = account_create(user, file, sizeof(*m));

	m = mmap(NULL, sizeof(*m), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	cr_assert_neq(m, MAP_FAILED);
	close(fd);
	m->n_hosts = rig->n;
	learn_cluster_id();
	snprintf(m->space, sizeof(m->space), "%s", rig->space);
	for (unsigned n = 1; n <= rig->n; n++)
		describe_host(n);
	hostile_update_targets();
	start_programs(user, file, seed);
}

void hostile_only_flood(bool on)
{
	m->only_floods = on;
}

uint64_t hostile_count(enum hostile_count what)
{
	return m->count[what];
}

/* ---- the end ---- */

void hostile_explain(void)
{
	for (unsigned i = 0; m && i < HOSTILE_COUNTS; i++)
		fprintf(stderr, "%s%llu %s%s",
			i ? ", " : "storm: the hostile user: ", (unsigned long long)hostile_count(i), counted[i],
			i + 1 < HOSTILE_COUNTS ? "" : "\n");
}

void hostile_end(void)
{
	if (!m)
		return;
	for (unsigned i = 0; i < HOSTILE_COUNTS; i++)
		RIG_WAIT(workload_violation() || named_violation() || hostile_count(i), "inconclusive: 0 %s",
			 counted[i]);
	for (unsigned n = 1; n <= rig->n; n++)
		if (programs[n]) {
			kill(programs[n], SIGKILL);
			rig_wait(programs[n]);
			cr_assert(process_wait_gone(&m->host[n].attacker, RIG_TIMEOUT_MS));
		}
	hostile_explain();
	cr_assert_eq(m->intrusions, 0, "the hostile user entered another's space, or killed another's process");
}
