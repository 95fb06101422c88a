/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/supervise/watcher_socket.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/process/process_stat.h"

/* A user namespace shows this uid for every user that it does not map, which may include the watcher's own. */
#define OVERFLOW_UID 65534u

static struct watcher_address address_of(const char *kind, uint64_t hash, uint32_t pid, uint64_t number)
{
	struct watcher_address a = { .at.sun_family = AF_UNIX };
	int n = snprintf(a.at.sun_path + 1, sizeof(a.at.sun_path) - 1, "paxshm-%s/%016" PRIx64 "/%" PRIu32 "/%" PRIu64,
			 kind, hash, pid, number);

	a.len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)n);
	return a;
}

/* The key is part of the address, because one program may have several names, and their tokens may be equal. */
struct watcher_address watcher_address_of_name(uint64_t history, const char *key, const struct paxshm_who *program)
{
	return address_of("name", hash_bytes(history, key, strlen(key)), program->pid, program->token);
}

struct watcher_address watcher_address_of_caller(uint64_t history, const char *key, const struct paxshm_who *program,
						 pid_t caller)
{
	struct process_stat st;

	(void)process_stat(caller, &st); /* the start time tells equal pids of two containers apart */
	return address_of("caller", hash_bytes(history + st.start, key, strlen(key)), (uint32_t)caller, program->token);
}

static const char *option_or_variable(const char *option, const char *variable)
{
	return option ? option : getenv(variable);
}

/* The same key may be held in several clusters or spaces, and containers that share a network have pids of their
 * own. */
struct watcher_address watcher_address_of_lock(const struct common *common, pid_t pid)
{
	const char *parts[] = { common->key, option_or_variable(common->socket, "PAXSHM_SOCKET"),
				option_or_variable(common->cluster, "PAXSHM_CLUSTER"),
				option_or_variable(common->space, "PAXSHM_SPACE") };
	struct stat pids = { 0 };
	uint64_t hash = 0;

	for (size_t i = 0; i < ARRAY_LEN(parts); i++)
		if (parts[i])
			hash = hash_bytes(hash + i, parts[i], strlen(parts[i]));
	(void)stat("/proc/self/ns/pid", &pids);
	return address_of("lock", hash, (uint32_t)pid, pids.st_ino);
}

static int close_after_error(int fd)
{
	int rc = -errno;

	close(fd);
	return rc;
}

int watcher_listen(struct watcher_address address)
{
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd < 0)
		return -errno;
	if (bind(fd, (struct sockaddr *)&address.at, address.len) || listen(fd, 4))
		return close_after_error(fd);
	return fd;
}

int watcher_connect(struct watcher_address address)
{
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return -errno;
	if (connect(fd, (struct sockaddr *)&address.at, address.len))
		return close_after_error(fd);
	return fd;
}

/* Only root and the watcher's own user may dismiss it. `agents_view` is the watcher's uid as the agent sees it, which
 * tells whether OVERFLOW_UID really is that user. */
static bool may_dismiss(uid_t peer, uid_t agents_view)
{
	if (peer == 0)
		return true;
	if (peer != geteuid())
		return false;
	return peer != OVERFLOW_UID || agents_view == OVERFLOW_UID;
}

int watcher_accept(int listener, uid_t uid)
{
	int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
	struct ucred peer = { .uid = (uid_t)-1 };

	getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){ sizeof(peer) });
	if (may_dismiss(peer.uid, uid))
		return fd;
	if (fd >= 0)
		close(fd);
	return -1;
}
