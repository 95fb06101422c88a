/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tests/storm/by_rdma.h"

#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

#include "lib/base/base.h"

#define NICE_VALUE (-10) /* the nice value of the test and the keepers */
#define LOOK_US 20000
#define MOST 50u
#define ALL 100u
#define CHANGE_MS 600u    /* the time in which a new link switches to RDMA */
#define RETURNS_MS 60000u /* paxshmd(8) promises a return to RDMA within this time */

static struct {
	const char *bridge;
	uint64_t rdma_before, tcp_before; /* packet counts when the storm began */
	uint64_t begin_ns;
	unsigned reloads;
	bool mostly;             /* most links used RDMA before the current fault */
	uint64_t dropped_before; /* RDMA packets dropped before the current fault */
	unsigned injections, injections_on_rdma;
	bool met[FAULT_GROUP];
} seen;

/* ---- the transport that the agents report ---- */

static bool says_rdma(unsigned n, unsigned other)
{
	int link = paxshm_link(rig_watch(n), other);

	return link > 0 && link & PAXSHM_LINK_RDMA;
}

/* Returns whether `from` opens the link to `to`. Observers connect to voters, and voters to those with greater ids. */
static bool dials(unsigned from, unsigned to)
{
	return to <= rig->plan.voters && (from < to || from > rig->plan.voters);
}

static bool lacks_rdma(unsigned from, unsigned to)
{
	return dials(from, to) && !(says_rdma(from, to) && says_rdma(to, from));
}

/* Returns whether more than `percent` of each host's links use RDMA. With 100, all links must. */
static bool is_by_rdma(unsigned percent)
{
	for (unsigned n = 1; n <= rig->n; n++) {
		unsigned links = 0, lacking = 0;

		for (unsigned other = 1; other <= rig->n; other++) {
			links += dials(n, other) + dials(other, n);
			lacking += lacks_rdma(n, other) + lacks_rdma(other, n);
		}
		if (lacking && 100 * (links - lacking) <= percent * links)
			return false;
	}
	return true;
}

static bool is_by_rdma_within(unsigned percent, uint64_t ms)
{
	for (uint64_t until_ns = fault_now_ns() + ms * NS_PER_MS; !is_by_rdma(percent); usleep(LOOK_US))
		if (fault_now_ns() >= until_ns)
			return false;
	return true;
}

static void reload(unsigned n)
{
	struct process agent = rig_agent(n);

	cr_assert(process_signal(&rig->host[n].keeper, SIGHUP));
	RIG_WAIT(!process_alive(&agent), "SIGHUP replaces the agent");
	rig_back(n);
	seen.reloads++;
}

/* Returns the host that has opened the most links that still use TCP. */
static unsigned host_to_reload(void)
{
	unsigned host = 1, most = 0;

	for (unsigned n = 1; n <= rig->n; n++) {
		unsigned lacking = 0;

		for (unsigned to = 1; to <= rig->n; to++)
			lacking += lacks_rdma(n, to);
		if (lacking > most) {
			most = lacking;
			host = n;
		}
	}
	return host;
}

void by_rdma_restore(void)
{
	uint64_t until_ns = paxshm_deadline_ms(RIG_TIMEOUT_MS);

	while (seen.bridge && !is_by_rdma_within(MOST, CHANGE_MS)) {
		cr_assert(rig_patient(until_ns), "links of new agents do not go by RDMA");
		reload(host_to_reload());
	}
}

/* ---- what the kernel counts ---- */

/* Runs a shell command, and returns the sum of the numbers that it prints. */
static uint64_t sum_of(const char *line)
{
	char said[1024], *end;
	uint64_t sum = 0;

	cr_assert_eq(rig_run(said, sizeof(said), (const char *const[]){ "sh", "-c", line, NULL }), 0, "%s: %s", line,
		     said);
	for (const char *at = said;; at = end) {
		sum += strtoull(at, &end, 10);
		if (end == at)
			return sum;
	}
}

static uint64_t packets_of_rdma(void)
{
	return sum_of("cat /sys/class/infiniband/*/ports/1/hw_counters/sent_pkts");
}

static uint64_t packets_of_tcp(void)
{
	char line[160];

	snprintf(line, sizeof(line), "ip netns exec %s-0 sh -c 'cat /sys/class/net/port*/statistics/rx_packets'",
		 rig->tag);
	return sum_of(line);
}

/* Raises the caller's priority. The workers saturate the virtual machine's one slow processor, so each start of an
 * agent would otherwise take seconds. */
static void raise_priority(unsigned host)
{
	(void)host;
	(void)setpriority(PRIO_PROCESS, 0, NICE_VALUE);
}

void by_rdma_begin(const char *bridge)
{
	if (!bridge)
		return;
	seen.bridge = bridge;
	seen.begin_ns = fault_now_ns();
	raise_priority(0);
	cr_assert_eq(sched_setscheduler(0, SCHED_OTHER | SCHED_RESET_ON_FORK, &(struct sched_param){ 0 }), 0);
	rig->plan.in_keeper = raise_priority;
	for (unsigned n = 1; n <= rig->n; n++)
		cr_assert_eq(setpriority(PRIO_PROCESS, (id_t)rig->host[n].keeper.pid, NICE_VALUE), 0);
	cut_also_rdma(bridge);
	seen.rdma_before = packets_of_rdma();
	seen.tcp_before = packets_of_tcp();
}

/* ---- around each fault ---- */

void by_rdma_before_injection(void)
{
	seen.mostly = seen.bridge && is_by_rdma(MOST);
	seen.dropped_before = cut_dropped_of_rdma();
}

void by_rdma_after_injection(const struct injection *inj)
{
	bool met = seen.mostly && (!inj->fault->needs_netns || cut_dropped_of_rdma() > seen.dropped_before);

	if (seen.bridge)
		fprintf(stderr, "storm: %5.1f s  %s%s\n", (double)(inj->end_ns - seen.begin_ns) / NS_PER_S,
			inj->fault->name, met ? ": by RDMA" : "");
	seen.injections++;
	seen.injections_on_rdma += met;
	seen.met[inj->fault - faults] |= met;
}

bool by_rdma_was_hit(const struct fault *f)
{
	return !seen.bridge || seen.met[f - faults];
}

static unsigned long long in_all_logs(const char *text)
{
	unsigned lines = 0;

	for (unsigned n = 1; n <= rig->n; n++)
		lines += rig_log_count(n, text);
	return lines;
}

void by_rdma_judge(void)
{
	unsigned long long rdma, tcp;

	if (!seen.bridge)
		return;
	rdma = packets_of_rdma() - seen.rdma_before;
	tcp = packets_of_tcp() - seen.tcp_before;
	fprintf(stderr,
		"storm: %u of %u faults were injected while most links of every host went by RDMA; %u agents were "
		"reloaded for that\n",
		seen.injections_on_rdma, seen.injections, seen.reloads);
	fprintf(stderr,
		"storm: %llu packets by RDMA, %llu of them dropped; %llu by TCP; agents logged %llu changes to RDMA "
		"and %llu to TCP\n",
		rdma, (unsigned long long)cut_dropped_of_rdma(), tcp, in_all_logs("event=link.rdma"),
		in_all_logs("event=link.tcp"));
	cr_expect_gt(rdma, tcp, "inconclusive: links went mostly by TCP");
	cr_expect(is_by_rdma_within(ALL, RETURNS_MS), "a link does not return to RDMA");
}
