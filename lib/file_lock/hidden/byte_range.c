/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The 63 bits of an offset are: file (24), lap (1), service (36), spare (2).
 *
 * Every holder read-locks one range, from its service's bytes in the first lap to those in the second, which covers
 * each other service once. An exclusive holder then write-locks one byte of its own service in each lap. There must be
 * only one read lock, and it must come first: the servers of Lustre 2.15 can keep a later one for good (LU-17871).
 * F_GETLK would save a call, but does not report other clients' read locks over NFS 3.
 *
 * The holders of permits are writers that must not conflict with each other. So they leave a larger block out of their
 * range, in which each permit has bytes of its own.
 */
#define _GNU_SOURCE
#include "lib/file_lock/hidden/byte_range.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "lib/base/clock.h"
#include "lib/process/spawn.h"

#define FILE_BITS 24
#define SERVICE_BITS 36
#define SERVICE_BYTES ((off_t)4)
#define LAP_BYTES (SERVICE_BYTES << SERVICE_BITS)

#define DAEMON_TIMEOUT_S 5
#define DAEMON_RETRY_NS (30 * NS_PER_S)

/* A descriptor of a read-only mount can take no write lock. Its read lock still keeps all writers out. */
static int lock_bytes(int fd, short type, off_t start, off_t len)
{
	struct flock bytes = { .l_type = type, .l_start = start, .l_len = len };

	if (fcntl(fd, F_OFD_SETLK, &bytes) == 0 || (errno == EBADF && type == F_WRLCK))
		return 0;
	if (errno == ENOLCK || errno == ENOSYS || errno == EOPNOTSUPP || errno == EINVAL)
		return -ENOLCK;
	return errno == EAGAIN || errno == EACCES ? -EBUSY : -errno;
}

static bool is_locked(int fd, short type, off_t start, off_t len)
{
	struct flock bytes = { .l_type = type, .l_start = start, .l_len = len };

	return fcntl(fd, F_OFD_GETLK, &bytes) == 0 && bytes.l_type != F_UNLCK;
}

static off_t block_bytes(unsigned permits)
{
	off_t bytes = SERVICE_BYTES;

	while (bytes < permits * SERVICE_BYTES)
		bytes *= 2;
	return bytes;
}

/* Looks for other writers, and then for readers at the last spare byte, which this service's writer rarely has. */
static int test_range(int fd, off_t own)
{
	off_t next = own + SERVICE_BYTES, block = block_bytes(RANGE_PERMITS_MAX);

	return is_locked(fd, F_RDLCK, own - own % block + block, LAP_BYTES - block) ||
			       is_locked(fd, F_WRLCK, next - 1, 1) || is_locked(fd, F_WRLCK, next - 1 + LAP_BYTES, 1)
		       ? -EBUSY
		       : 0;
}

/* A frozen holder that has lost the lock keeps its byte, so its successor tries the spare ones. */
static int lock_range(const struct byte_range *r, int fd)
{
	off_t own = (off_t)(r->file >> (64 - FILE_BITS)) * 2 * LAP_BYTES +
		    (off_t)(r->service >> (64 - SERVICE_BITS)) * SERVICE_BYTES;

	if (r->only_tests)
		return test_range(fd, own);
	off_t block = block_bytes(r->permits);
	int rc = lock_bytes(fd, F_RDLCK, own - own % block + block, LAP_BYTES - block);

	if (rc || r->is_shared)
		return rc;
	own ^= r->permit * SERVICE_BYTES;
	for (off_t byte = own; byte < own + SERVICE_BYTES; byte++)
		if ((rc = lock_bytes(fd, F_WRLCK, byte, 1)) != -EBUSY)
			return rc ? rc : lock_bytes(fd, F_WRLCK, byte + LAP_BYTES, 1);
	return rc;
}

/* ---- NFS 3 waits for ever for a lock daemon, and only a fatal signal ends that. So a child makes the calls ---- */

struct lock_call {
	const struct byte_range *range;
	int fd, *rc;
};

static void die_after_timeout(void)
{
	struct sigevent event = { .sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGKILL };
	struct itimerspec when = { .it_value.tv_sec = DAEMON_TIMEOUT_S };
	int timer;

	if (syscall(SYS_timer_create, CLOCK_MONOTONIC, &event, &timer) == 0)
		syscall(SYS_timer_settime, timer, 0, &when, NULL);
}

static void lock_in_child(const void *argument)
{
	const struct lock_call *call = argument;

	die_after_timeout();
	*call->rc = lock_range(call->range, call->fd);
}

/* Replacing the mapping closes the file, but keeps other threads from getting the address. */
static void unlock_in_child(const void *mapping)
{
	die_after_timeout();
	syscall(SYS_mmap, mapping, 1ul, PROT_NONE, MAP_FIXED | MAP_PRIVATE | MAP_ANONYMOUS, -1, 0ul);
}

/* A daemon that was silent is left alone for a while, so that not every lock waits for it. */
static int lock_through_daemon(const struct byte_range *r, int fd)
{
	static _Atomic uint64_t silent_mount, retry_ns;
	int rc = -ETIMEDOUT;

	if (silent_mount == r->mount.place && clock_ns(CLOCK_MONOTONIC) < retry_ns)
		return -ENOLCK;
	if (call_in_child(lock_in_child, &(struct lock_call){ r, fd, &rc }) < 0)
		return -ENOLCK;
	if (rc != -ETIMEDOUT)
		return rc;
	silent_mount = r->mount.place;
	retry_ns = clock_ns(CLOCK_MONOTONIC) + DAEMON_RETRY_NS;
	return -ENOLCK;
}

int byte_range_lock(struct byte_range *r, int fd)
{
	if (!r->mount.has_locks)
		return -ENOLCK;
	void *mapping = mmap(NULL, 1, PROT_NONE, MAP_PRIVATE, fd, 0);

	if (mapping == MAP_FAILED)
		return -errno;
	(void)madvise(r->mapping = mapping, 1, MADV_DONTFORK);
	return r->mount.kind == MOUNT_NFS3 ? lock_through_daemon(r, fd) : lock_range(r, fd);
}

void byte_range_unlock(struct byte_range *r)
{
	if (!r->mapping)
		return;
	if (r->mount.kind == MOUNT_NFS3)
		(void)call_in_child(unlock_in_child, r->mapping);
	munmap(r->mapping, 1);
	r->mapping = NULL;
}
