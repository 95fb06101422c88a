/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/job/keeper_child.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "shm/atom.h"
#include "shm/sys.h"
#include "tools/paxshmd/common/core_dump.h"
#include "tools/paxshmd/common/files.h"
#include "tools/paxshmd/common/keeper_ipc.h"
#include "tools/paxshmd/keeper/agent_process.h"
#include "tools/paxshmd/keeper/keeper.h"
#include "tools/paxshmd/keeper/segments.h"

/* In the keeper, which closes all higher descriptors. */
#define PARENT_FD IPC_FD
#define PEER_FD 4
#define RENEWAL_LIMIT_FD 5

#define OPEN_TIMEOUT_MS 1000u

int keeper_child_prepare(void)
{
	static const int signals[] = { SIGTERM, SIGINT, SIGHUP };
	/* The first two are meant for slurmd or sshd, from which this process descends. */
	static const char *const variables[] = { "NOTIFY_SOCKET", "FDSTORE",     "PAXSHM_CLUSTER",
						 "PAXSHM_JOB",    "PAXSHM_JOIN", "PAXSHM_SPACE" };
	sigset_t set;
	int fd;

	core_dump_disable();
	for (size_t i = 0; i < ARRAY_LEN(variables); i++)
		unsetenv(variables[i]);
	sigemptyset(&set);
	for (size_t i = 0; i < ARRAY_LEN(signals); i++)
		sigaddset(&set, signals[i]);
	/* Linux queues a blocked signal even if it is ignored. Agents unblock all, and go on ignoring these. */
	sigprocmask(SIG_BLOCK, &set, NULL);
	for (size_t i = 0; i < ARRAY_LEN(signals); i++)
		signal(signals[i], SIG_IGN);
	signal(SIGQUIT, SIG_IGN);
	signal(SIGPIPE, SIG_IGN);
	fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
	return fd < 0 ? -errno : fd;
}

/* ---- in the keeper ---- */

/* Moves descriptors to PARENT_FD and the numbers behind it; -1: none. */
static bool renumber(int *fds, unsigned n)
{
	for (unsigned i = 0; i < n; i++)
		if (fds[i] >= 0 && (fds[i] = fcntl(fds[i], F_DUPFD, PARENT_FD + (int)n)) < 0)
			return false;
	for (unsigned i = 0; i < n; i++)
		if (fds[i] >= 0 && dup3(fds[i], PARENT_FD + (int)i, O_CLOEXEC) < 0)
			return false;
	return true;
}

static _Noreturn void become_keeper(const struct keeper_child *k, struct config *config, bool bootstrap, int parent_fd,
				    int peer_fd)
{
	int fds[] = { parent_fd, peer_fd, k->renewal_limit.fd }, out = k->report_fd;
	bool is_private = bootstrap && !config->state[0];
	struct keeper_options options = { .bootstrap = bootstrap,
					  .ends_with_cluster = is_private,
					  .stops_with_job = !is_private,
					  .reread = keeper_receive_config,
					  .parent_fd = PARENT_FD,
					  .peer_fd = peer_fd < 0 ? -1 : PEER_FD,
					  .renewal_limit_fd = k->renewal_limit.at ? RENEWAL_LIMIT_FD : 0 };
	int null = open("/dev/null", O_RDWR), status;
	char why[CONFIG_WHY];

	/* Standard input and output may be the parent's channel, whose end the coordinator must see. Agents inherit the
	 * new input, so that socket stays open until they have ended, too. */
	if (null < 0 || dup2(parent_fd, STDIN_FILENO) < 0 || dup2(out < 0 ? null : out, STDOUT_FILENO) < 0)
		_exit(EXIT_FAILURE);
	if (!renumber(fds, ARRAY_LEN(fds)))
		_exit(EXIT_FAILURE);
	status = keeper_run(config, &options, why);
	send(PARENT_FD, why, strlen(why), MSG_NOSIGNAL | MSG_DONTWAIT);
	_exit(status);
}

/* ---- in the parent ---- */

static int fork_keeper(struct keeper_child *k, struct config *config, bool bootstrap, int peer_fd)
{
	int pair[2], rc;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
		return -errno;
	k->pid = fork();
	if (k->pid == 0)
		become_keeper(k, config, bootstrap, pair[1], peer_fd);
	rc = k->pid < 0 ? -errno : 0;
	k->fd = pair[0];
	close(pair[1]);
	if (rc) {
		k->pid = 0;
		fd_close(&k->fd);
	}
	return rc;
}

void keeper_child_renew_until(struct keeper_child *k, uint64_t boot_ns)
{
	if (k->renewal_limit.at)
		atom_store_relaxed((uint64_t *)k->renewal_limit.at, boot_ns);
}

static int limit_renewals(struct keeper_child *k, char *why)
{
	int rc = segment_create(&k->renewal_limit, "renewal-limit", 4096);

	if (rc)
		return because(why, rc, "cannot create shared memory: %s", strerror(-rc));
	keeper_child_renew_until(k, 1); /* long ago */
	return 0;
}

int keeper_child_start(struct keeper_child *ret, struct config *config, bool bootstrap, int peer_fd, char *why)
{
	int rc = agent_process_check_kernel(why);

	*ret = (struct keeper_child){ .fd = -1,
				      .report_fd = config->report ? memfd_create("report", MFD_CLOEXEC) : -1,
				      .renewal_limit = SEGMENT_NONE };
	memcpy(ret->socket, config->socket, sizeof(ret->socket));
	if (!rc && config->state[0])
		rc = limit_renewals(ret, why);
	if (!rc && (rc = fork_keeper(ret, config, bootstrap, peer_fd)))
		because(why, rc, "cannot start a process: %s", strerror(-rc));
	fd_close(&peer_fd);
	return rc;
}

bool keeper_child_is_ready(struct keeper_child *k)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	struct paxshm_status st = PAXSHM_INIT(st);

	options.socket = k->socket;
	options.agent_timeout_ms = OPEN_TIMEOUT_MS;
	if (!k->pid || (!k->session && paxshm_open(&k->session, &options)))
		return false;
	if (paxshm_status(k->session, 0, &st)) {
		keeper_child_close_session(k);
		return false;
	}
	return st.incarnation && st.lease_until_ns > sys_now_ns();
}

void keeper_child_close_session(struct keeper_child *k)
{
	if (k->session)
		paxshm_close(k->session);
	k->session = NULL;
}

int keeper_child_reload(const struct keeper_child *k, const struct config *config, char *why)
{
	int fd, rc = segments_create_config(config, &fd, why);

	if (rc)
		return rc;
	rc = keeper_ipc_send(k->fd, &(struct ipc_message){ .kind = IPC_CONFIG }, &fd, 1);
	close(fd);
	return rc ? because(why, rc, "the keeper does not answer: %s", strerror(-rc)) : 0;
}

/* The end of its input tells the keeper to stop. */
void keeper_child_stop(struct keeper_child *k)
{
	keeper_child_close_session(k);
	if (k->renewal_limit.at)
		segment_release(&k->renewal_limit);
	if (!k->pid)
		return;
	shutdown(k->fd, SHUT_WR);
	while (recv(k->fd, &(char){ 0 }, 1, 0) > 0)
		;
	fd_close(&k->fd);
	waitpid(k->pid, &k->status, 0);
	k->pid = 0;
}

int keeper_child_failed(struct keeper_child *k, char *why)
{
	ssize_t n = recv(k->fd, why, CONFIG_WHY - 1, MSG_DONTWAIT);

	keeper_child_stop(k);
	if (n > 0)
		why[n] = '\0';
	else if (WIFSIGNALED(k->status))
		because(why, 0, "paxshmd was ended by a signal (%s), perhaps for lack of memory",
			strsignal(WTERMSIG(k->status)));
	else
		because(why, 0, "paxshmd ended with status %d; its log says why", WEXITSTATUS(k->status));
	return -ECHILD;
}
