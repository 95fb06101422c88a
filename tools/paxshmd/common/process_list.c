/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/common/process_list.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/small_file.h"
#include "lib/process/compat_pidfd.h"
#include "shm/sys.h"
#include "tools/paxshmd/common/files.h"
#include "tools/paxshmd/common/process_identity.h"

struct entry {
	uint64_t start; /* of the process, as sys_start_time() says; 0: unknown */
	uint32_t pid;   /* 0: none */
	uint32_t spare;
};

struct session_entries { /* of one session slot */
	struct entry process[IPC_PIDFDS];
};

static int list_fd = -1; /* only in an agent */

static int write_at(int fd, off_t at, const void *bytes, size_t len)
{
	ssize_t n = pwrite(fd, bytes, len, at);

	return n == (ssize_t)len ? 0 : n < 0 ? -errno : -ENOSPC;
}

/* The word that marks a complete list. It depends on the namespaces and the boot in which pids and start times mean
 * something, so a keeper in another container, or after a reboot, does not accept it. It is 0 if they cannot be
 * determined. */
static uint64_t complete_word(void)
{
	uint64_t pids = sys_namespace(0, "pid"), word = hash_mix(pids ^ sys_namespace(0, "time") << 32);
	char boot[40] = "";
	ssize_t len = small_file_read(FILES_BOOT_ID, boot, sizeof(boot));

	return pids && len > 0 ? hash_bytes(word, boot, (size_t)len) | 1 : 0;
}

/* ---- in the agent ---- */

void process_list_begin(int lock_fd)
{
	list_fd = lock_fd;
}

static struct entry entry_of(long pid)
{
	struct entry e = { .pid = pid > 0 ? (uint32_t)pid : 0 };

	if (e.pid)
		sys_start_time((pid_t)pid, &e.start);
	return e;
}

int process_list_note(const struct ipc_message *m, const int *fds, unsigned n)
{
	static const uint64_t incomplete;
	off_t at = PROCESS_LIST_AT + (off_t)m->slot * (off_t)sizeof(struct session_entries);
	struct session_entries session = { 0 };
	size_t len = sizeof(session);

	if (list_fd < 0 || (m->kind != IPC_SESSION_BEGINS && m->kind != IPC_SESSION_ENDED && m->kind != IPC_PIDFD))
		return 0;
	if (m->kind == IPC_SESSION_BEGINS) {
		session.process[0] = entry_of(m->pid);
	} else if (m->kind == IPC_PIDFD) {
		at += (off_t)(m->place * sizeof(struct entry));
		len = sizeof(struct entry);
		if (n)
			session.process[0] = entry_of(process_identity_pid(fds[0]));
	}
	/* If the entry cannot be written, the list is marked incomplete. That write needs no new page, so it works on a
	 * full disk. */
	return write_at(list_fd, at, &session, len)
		       ? write_at(list_fd, PROCESS_LIST_WORD_AT, &incomplete, sizeof(incomplete))
		       : 0;
}

/* ---- in the next keeper ---- */

/* Returns whether the listed process is alive. The start time is compared, because the pid may have been reused. The
 * pidfd decides whether it has exited, because other threads may run on after the first one has ended. */
static bool is_alive(const struct entry *e)
{
	uint64_t start;
	int fd = compat_pidfd_open((pid_t)e->pid), rc = fd < 0 ? -errno : 0;
	struct pollfd p = { .fd = fd, .events = POLLIN };

	if (rc == -ESRCH || rc == -EINVAL || rc == -ENOENT) /* ENOENT: a thread has that number now */
		return false;
	rc = sys_start_time((pid_t)e->pid, &start);
	bool gone = rc == -ESRCH || (!rc && e->start && start != e->start) || (fd >= 0 && poll(&p, 1, 0) == 1);

	if (fd >= 0)
		close(fd);
	return !gone;
}

/* Returns a bit for each process of a session that may still hold its locks. */
static unsigned may_hold(const struct session_entries *session, int lock_fd, bool (*has_open)(int lock_fd, pid_t pid))
{
	bool opener_lives = session->process[0].pid && is_alive(&session->process[0]);
	bool is_open = !opener_lives || has_open(lock_fd, (pid_t)session->process[0].pid);
	unsigned counts = opener_lives && is_open;

	for (unsigned i = 1; i < IPC_PIDFDS; i++)
		if (session->process[i].pid && is_alive(&session->process[i]) &&
		    (is_open || has_open(lock_fd, (pid_t)session->process[i].pid)))
			counts |= 1u << i;
	return counts;
}

int process_list_living(int lock_fd, bool (*has_open)(int lock_fd, pid_t pid), char *ret_pids, size_t cap)
{
	struct session_entries session;
	uint64_t word = 0;
	int living = 0;
	size_t len = 0;

	ret_pids[0] = '\0';
	if (pread(lock_fd, &word, sizeof(word), PROCESS_LIST_WORD_AT) != sizeof(word) || !word ||
	    word != complete_word())
		return -ENODATA;
	for (uint32_t slot = 0; slot <= SESSIONS_MAX; slot++) {
		memset(&session, 0, sizeof(session)); /* the file may end in the middle of an entry */
		ssize_t n = pread(lock_fd, &session, sizeof(session),
				  PROCESS_LIST_AT + (off_t)slot * (off_t)sizeof(session));

		if (n <= 0)
			return n ? -errno : living;
		unsigned counts = may_hold(&session, lock_fd, has_open);

		living += __builtin_popcount(counts);
		for (unsigned i = 0; i < IPC_PIDFDS; i++)
			if (counts & 1u << i && len + 16 < cap)
				len += (size_t)snprintf(ret_pids + len, cap - len, "%s%u", len ? "," : "",
							session.process[i].pid);
	}
	return living;
}

int process_list_renew(int lock_fd, bool complete)
{
	uint64_t word = complete ? complete_word() : 0;

	/* The list is emptied before the word is written. After a crash in between, a keeper finds the old word with an
	 * empty list. */
	if (complete && ftruncate(lock_fd, PROCESS_LIST_AT))
		return -errno;
	return write_at(lock_fd, PROCESS_LIST_WORD_AT, &word, sizeof(word));
}
