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

/* The same key may be held in several clusters or spaces, and containers that share a network have pids of their
 * own. */
struct watcher_address watcher_address_of_lock(const struct common *common, pid_t pid)
{
	const char *parts[] = { common->key, common->socket ? common->socket : getenv("PAXSHM_SOCKET"),
				common->cluster ? common->cluster : getenv("PAXSHM_CLUSTER"),
				common->space ? common->space : getenv("PAXSHM_SPACE") };
	struct stat pids = { 0 };
	uint64_t hash = 0;

	for (size_t i = 0; i < ARRAY_LEN(parts); i++)
		hash = parts[i] ? hash_bytes(hash + i, parts[i], strlen(parts[i])) : hash;
	(void)stat("/proc/self/ns/pid", &pids);
	return address_of("lock", hash, (uint32_t)pid, pids.st_ino);
}

static int or_close(int fd, bool has_failed)
{
	int rc = has_failed ? -errno : fd;

	if (has_failed && fd >= 0)
		close(fd);
	return rc;
}

int watcher_listen(struct watcher_address address)
{
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	return or_close(fd, fd < 0 || bind(fd, (struct sockaddr *)&address.at, address.len) || listen(fd, 4));
}

int watcher_connect(struct watcher_address address)
{
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	return or_close(fd, fd < 0 || connect(fd, (struct sockaddr *)&address.at, address.len));
}

int watcher_accept(int listener, uid_t uid)
{
	int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
	struct ucred peer = { .uid = (uid_t)-1 };

	getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){ sizeof(peer) });
	bool is_allowed = peer.uid == 0 || (peer.uid == geteuid() && (peer.uid != OVERFLOW_UID || uid == OVERFLOW_UID));

	if (!is_allowed && fd >= 0)
		close(fd);
	return is_allowed ? fd : -1;
}
