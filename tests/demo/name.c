/* SPDX-License-Identifier: Apache-2.0 */
/* The demo of names: a program on each host asks for the name "scheduler". One gets it, and other programs find it. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/paxshm.h"
#include "tests/demo/record.h"
#include "tests/demo/story.h"

#define NAME "scheduler"

static pid_t candidates[1 + HOSTS];

/* Waits for the name and publishes an address. A program needs no more than this to be found. */
static int candidate_main(const char *socket, const char *address)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	paxshm_session *s;

	options.socket = socket;
	int rc = paxshm_open(&s, &options);
	if (rc == 0)
		rc = paxshm_register_wait(s, NAME, strlen(NAME), address, 0);
	if (rc < 0) {
		fprintf(stderr, "candidate at %s: %s\n", address, paxshm_strerror(rc));
		return 1;
	}
	for (;;)
		pause();
}

static void start_candidate(unsigned host)
{
	char address[32];

	snprintf(address, sizeof(address), "host%u:7000", host);
	candidates[host] = fork();
	if (candidates[host] == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		_exit(candidate_main(socket_of(host), address));
	}
}

/* Waits on `host` until the name "scheduler" has a holder whose token is above `newer`. */
static bool find_from(unsigned host, uint64_t newer, struct paxshm_name_info *ret_found)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	struct paxshm_find how = PAXSHM_INIT(how);
	paxshm_session *s;

	options.socket = socket_of(host);
	if (paxshm_open(&s, &options) < 0)
		return false;
	how.flags = PAXSHM_FIND_READY;
	how.newer = newer;
	how.deadline_ns = paxshm_deadline_ms(TIMEOUT_MS);
	*ret_found = (struct paxshm_name_info)PAXSHM_INIT(*ret_found);
	int rc = paxshm_find(s, NAME, strlen(NAME), &how, ret_found);
	paxshm_close(s);
	return rc == 0;
}

/* Refuses a pid of 0 or less, with which kill() would signal a whole group of processes. */
static void kill_one(pid_t pid)
{
	must(pid > 0, "there is a process to be killed");
	if (pid > 0)
		kill(pid, SIGKILL);
}

static pid_t keeper_of(unsigned host)
{
	char name[32];

	snprintf(name, sizeof(name), "PAXCLUSTER_PID_%u", host);
	const char *pid = getenv(name);
	return pid ? (pid_t)strtol(pid, NULL, 10) : 0;
}

static pid_t agent_of(unsigned host)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	struct paxshm_status status = PAXSHM_INIT(status);
	paxshm_session *s;

	options.socket = socket_of(host);
	if (paxshm_open(&s, &options) < 0)
		return 0;
	int rc = paxshm_status(s, 0, &status);
	paxshm_close(s);
	return rc < 0 ? 0 : (pid_t)status.agent_pid;
}

/* Kills all processes of a host. The keeper dies first, so that it cannot report the other deaths. */
static void kill_host(unsigned host)
{
	pid_t agent = agent_of(host);

	kill_one(keeper_of(host));
	kill_one(agent);
	kill_one(candidates[host]);
}

void move_name(unsigned host)
{
	struct paxshm_name_info first, next;
	unsigned other = 1 + host % HOSTS;

	start_candidate(host);
	bool found = find_from(other, 0, &first);
	must(found && first.who.host_id == host, "the scheduler is found from another host");
	for (unsigned i = 1; i <= HOSTS; i++)
		if (i != host)
			start_candidate(i);
	if (found) {
		tell("host%u finds the service at %s; the other hosts stand by", other, first.address);
		uint64_t killed_ns = now_ns();
		kill_host(host);
		found = find_from(other, first.who.token, &next);
		must(found && next.who.host_id != host, "another host has the scheduler when its host is dead");
		if (found)
			tell("host%u killed: the service is at %s, %.1f s later", host, next.address,
			     (double)(now_ns() - killed_ns) / 1e9);
	}
	for (unsigned i = 1; i <= HOSTS; i++) {
		kill_one(candidates[i]);
		waitpid(candidates[i], NULL, 0);
	}
}
