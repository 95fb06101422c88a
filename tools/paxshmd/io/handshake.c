/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/io/handshake.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "shm/sys.h"
#include "tools/paxshmd/config/config.h"
#include "tools/paxshmd/common/process_list.h"

/* ---- the greeting ---- */

void handshake_read_namespaces(struct agent_identity *agent)
{
	agent->time_ns = sys_namespace(0, "time");
}

/* Returns the client's namespace as /proc shows it. If the agent may not read that, it trusts the client's own value,
 * `said`. The result is 0 if neither is known. */
static uint64_t namespace_of(pid_t pid, const char *name, uint64_t said)
{
	uint64_t seen = sys_namespace(pid, name);

	return seen ? seen : said;
}

static bool has_other_clocks(const struct agent_identity *agent, pid_t pid, const struct greeting *g)
{
	return agent->time_ns && namespace_of(pid, "time", g->time_ns) != agent->time_ns &&
	       !process_identity_has_our_clocks(pid);
}

int handshake_check(const struct agent_identity *agent, pid_t pid, const struct greeting *g, char *why)
{
	if (has_other_clocks(agent, pid, g))
		return because(why, -EPERM,
			       "this program's time namespace shifts its clocks against the agent's, so deadlines "
			       "would differ: start the container without time offsets");
	return 0;
}

int handshake_read(const struct agent_identity *agent, const void *bytes, size_t len, struct greeting *ret, char *why)
{
	struct greeting g = { 0 };

	memcpy(&g, bytes, MIN(len, sizeof(g)));
	/* The version is checked before the length, because the greeting of another version may have another length. */
	if (len >= offsetof(struct greeting, flags) && g.magic == GREETING_MAGIC && g.version != PROTOCOL)
		return because(
			why, -EPROTO,
			"this program's libpaxshm has protocol %u, the agent has %u: install the same release of both",
			g.version, PROTOCOL);
	if (len != sizeof(g) || g.magic != GREETING_MAGIC || !memchr(g.cluster, 0, sizeof(g.cluster)) ||
	    !memchr(g.space, 0, sizeof(g.space)))
		return because(why, -EPROTO, "this message is not a libpaxshm handshake: connect with paxshm_open()");
	if (g.cluster[0] && strcmp(g.cluster, agent->cluster))
		return because(why, -EINVAL,
			       "the program asks for cluster \"%.63s\", but this agent is in cluster \"%.63s\": "
			       "correct one of them, or use another socket",
			       g.cluster, agent->cluster);
	*ret = g;
	return 0;
}

/* ---- the answer ---- */

struct welcome handshake_welcome_for(const struct agent_identity *agent, int result)
{
	struct welcome w = { .magic = GREETING_MAGIC, .version = PROTOCOL, .result = result, .host = agent->host };

	snprintf(w.cluster, sizeof(w.cluster), "%s", agent->cluster);
	snprintf(w.host_name, sizeof(w.host_name), "%s", agent->host_name);
	return w;
}

int handshake_welcome(int socket, const struct agent_identity *agent, uint32_t slot, const int *fds, unsigned n)
{
	struct welcome w = handshake_welcome_for(agent, 0);

	w.slot = slot;
	return sys_send_fds(socket, &w, sizeof(w), fds, n, MSG_DONTWAIT);
}

int handshake_welcome_absent(int socket, const struct agent_identity *agent, const int fds[2])
{
	struct welcome w = handshake_welcome_for(agent, WELCOME_ABSENT);

	return sys_send_fds(socket, &w, sizeof(w), fds, 2, MSG_DONTWAIT);
}

void handshake_answer(int socket, const struct agent_identity *agent, int result, const char *reason)
{
	struct welcome w = handshake_welcome_for(agent, result);

	snprintf(w.reason, sizeof(w.reason), "%s", reason);
	(void)sys_send_fds(socket, &w, sizeof(w), NULL, 0, MSG_DONTWAIT);
}

int handshake_open_liveness(int liveness_fd)
{
	char path[40];
	struct flock lock = { .l_type = F_RDLCK, .l_whence = SEEK_SET, .l_start = LIVENESS_BYTE, .l_len = 1 };
	int fd, rc;

	/* The file is opened anew and not duplicated, so that each client gets its own lock and cannot release that of
	 * another. */
	snprintf(path, sizeof(path), "/proc/self/fd/%d", liveness_fd);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	if (fcntl(fd, F_OFD_SETLK, &lock)) {
		rc = -errno;
		close(fd);
		return rc;
	}
	return fd;
}
