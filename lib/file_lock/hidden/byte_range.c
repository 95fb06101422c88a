/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Holders of different services must conflict, but a frozen former holder must not delay its own service.
 *
 * So each file has two laps of bytes, and each service has a block at the same position in both. A service's *span*
 * lies between its two blocks. It contains one block of every other service, and overlaps every other span.
 *
 *   - A reader read-locks its span. That must be its first lock: the servers of Lustre 2.15 can keep a later read lock
 *     for good (LU-17871).
 *   - A writer write-locks its span. One range is enough, which matters because the kernel searches a list of all.
 *   - If its own service still has the span, a writer read-locks it, and write-locks one free byte in each of its
 *     blocks. So does the holder of a permit, who must not conflict with the other permits.
 *   - If a writer of its own service still has the span, any holder takes only those two bytes.
 *
 * F_GETLK does not report the read locks of other clients over NFS 3, so exclusion never depends on that.
 * docs/dev/protocol.md has the offsets.
 */
#define _GNU_SOURCE
#include "lib/file_lock/hidden/byte_range.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "lib/base/clock.h"
#include "lib/process/spawn.h"

#define FILE_BITS 24
#define SERVICE_BITS 36
#define SERVICE_BYTES ((off_t)4)
#define LAP_BYTES (SERVICE_BYTES << SERVICE_BITS)
#define BLOCK_BYTES (SERVICE_BYTES * (RANGE_PERMITS_MAX + 1))
#define SPAN_BYTES (LAP_BYTES - BLOCK_BYTES)

#define MARK_S 3 /* a waiter renews its mark sooner, so that of a suspended one expires */

#define DAEMON_TIMEOUT_S 5
#define DAEMON_RETRY_NS (30 * NS_PER_S)

static int lock_bytes(int fd, short type, off_t start, off_t len)
{
	struct flock bytes = { .l_type = type, .l_start = start, .l_len = len };

	if (fcntl(fd, F_OFD_SETLK, &bytes) == 0)
		return 0;
	if (errno == ENOLCK || errno == ENOSYS || errno == EOPNOTSUPP || errno == EINVAL)
		return -ENOLCK;
	if (errno == EAGAIN || errno == EACCES)
		return -EBUSY;
	return -errno;
}

/* Returns a lock that conflicts with the given one. If there is none, its type is F_UNLCK. */
static struct flock find_conflict(int fd, short type, off_t start, off_t len)
{
	struct flock bytes = { .l_type = type, .l_start = start, .l_len = len };

	if (fcntl(fd, F_OFD_GETLK, &bytes) < 0)
		bytes.l_type = F_UNLCK;
	return bytes;
}

static bool is_locked(int fd, short type, off_t start, off_t len)
{
	return find_conflict(fd, type, start, len).l_type != F_UNLCK;
}

/* ---- holders ---- */

static off_t start_of_file(uint64_t file)
{
	return (off_t)(file >> (64 - FILE_BITS)) * 2 * LAP_BYTES;
}

static off_t start_of_block(const struct byte_range *r)
{
	off_t own = (off_t)(r->service >> (64 - SERVICE_BITS)) * SERVICE_BYTES;

	return start_of_file(r->file) + own - own % BLOCK_BYTES;
}

static off_t start_of_span(const struct byte_range *r)
{
	return start_of_block(r) + BLOCK_BYTES;
}

static bool is_own_span(const struct byte_range *r, struct flock bytes)
{
	return bytes.l_type == F_WRLCK && bytes.l_start == start_of_span(r) && bytes.l_len == SPAN_BYTES;
}

static bool has_own_writer(const struct byte_range *r, int fd)
{
	return is_own_span(r, find_conflict(fd, F_RDLCK, start_of_span(r), SPAN_BYTES));
}

static bool has_other_writer(const struct byte_range *r, int fd)
{
	struct flock writer = find_conflict(fd, F_RDLCK, start_of_span(r), SPAN_BYTES);

	return writer.l_type != F_UNLCK && !is_own_span(r, writer);
}

/* Returns whether another service has locked its span, which contains one of this service's blocks. It tests the last
 * byte of each block, which this service's own holders are least likely to have. */
static bool has_other_span(const struct byte_range *r, int fd)
{
	off_t last = start_of_span(r) - 1;

	return is_locked(fd, F_WRLCK, last, 1) || is_locked(fd, F_WRLCK, last + LAP_BYTES, 1);
}

/* Write-locks one byte in each of this service's blocks. A lock of a single byte belongs to another holder of this
 * service, so the next byte is tried. A longer lock is the span of another service. */
static int lock_own_bytes(const struct byte_range *r, int fd)
{
	for (off_t i = 0; i < BLOCK_BYTES; i++) {
		off_t byte = start_of_block(r) + (r->permit * SERVICE_BYTES + i) % BLOCK_BYTES;
		int rc = lock_bytes(fd, F_WRLCK, byte, 1);

		if (rc == 0)
			return lock_bytes(fd, F_WRLCK, byte + LAP_BYTES, 1);
		if (rc != -EBUSY)
			return rc;
		struct flock other = find_conflict(fd, F_RDLCK, byte, 1);

		if (other.l_type == F_UNLCK || other.l_len != 1)
			break;
	}
	return -EBUSY;
}

/* Takes the lock while a former writer of this service still has the span. No other service has the file during that
 * time, so the two bytes suffice if that writer is still there after they have been taken. */
static int lock_behind_own_writer(struct byte_range *r, int fd)
{
	if (r->is_read_only || !has_own_writer(r, fd))
		return -EBUSY;
	int rc = lock_own_bytes(r, fd);

	r->excludes_readers = r->is_shared;
	if (rc == 0 && !has_own_writer(r, fd))
		return -EBUSY;
	return rc;
}

static int hold(struct byte_range *r, int fd)
{
	bool wants_whole_span = !r->is_shared && !r->permits && !r->is_read_only;
	int rc;

	if (wants_whole_span) {
		rc = lock_bytes(fd, F_WRLCK, start_of_span(r), SPAN_BYTES);
		if (rc != -EBUSY)
			return rc;
	}
	rc = lock_bytes(fd, F_RDLCK, start_of_span(r), SPAN_BYTES);
	if (rc == -EBUSY)
		return lock_behind_own_writer(r, fd);
	if (rc || r->is_shared)
		return rc;
	/* A writer with a read-only descriptor keeps other writers out with its read lock. It cannot keep readers out,
	 * and only waits until there are none. */
	if (r->is_read_only)
		return has_other_span(r, fd) ? -EBUSY : 0;
	return lock_own_bytes(r, fd);
}

static int test(const struct byte_range *r, int fd)
{
	if (has_other_writer(r, fd) || has_other_span(r, fd))
		return -EBUSY;
	return 0;
}

/* ---- waiters: their marks lie in the bytes of a second hash of the file, in one block for each second ---- */

static off_t start_of_marks(const struct byte_range *r, time_t second)
{
	return start_of_file(hash_mix(r->file)) + second % (LAP_BYTES / BLOCK_BYTES) * BLOCK_BYTES;
}

static short type_of_mark(const struct byte_range *r)
{
	return r->is_shared || r->is_read_only ? F_RDLCK : F_WRLCK;
}

static int mark(const struct byte_range *r, int fd)
{
	off_t byte = (off_t)(hash_mix(clock_ns(CLOCK_MONOTONIC)) % BLOCK_BYTES);

	return lock_bytes(fd, type_of_mark(r), start_of_marks(r, time(NULL)) + byte, 1);
}

/* If the clocks of two nodes differ by more than a mark lasts, they only lose fairness. */
static bool has_marks(const struct byte_range *r, int fd)
{
	return is_locked(fd, type_of_mark(r), start_of_marks(r, time(NULL) - MARK_S), (2 * MARK_S + 1) * BLOCK_BYTES);
}

static int lock_range(struct byte_range *r, int fd)
{
	if (r->purpose == BYTE_RANGE_WAIT)
		return mark(r, fd);
	int rc = r->purpose == BYTE_RANGE_TEST ? test(r, fd) : hold(r, fd);

	r->has_waiters = r->looks_for_waiters && has_marks(r, fd);
	bool reader_would_yield = r->has_waiters && rc == 0 && r->is_shared;

	/* A reader does not yield while other readers hold the file, because a waiting writer could not enter
	 * anyway. */
	if (reader_would_yield && is_locked(fd, F_WRLCK, start_of_span(r), SPAN_BYTES))
		r->has_waiters = false;
	return rc;
}

/* ---- NFS 3 waits for ever for a lock daemon, and only a fatal signal ends that. So a child makes the calls ---- */

struct lock_call {
	struct byte_range *range;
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
static int lock_through_daemon(struct byte_range *r, int fd)
{
	static _Atomic uint64_t silent_mount, retry_ns;
	int rc = -ETIMEDOUT;

	if (silent_mount == r->mount.place && clock_ns(CLOCK_MONOTONIC) < retry_ns)
		return -ETIMEDOUT;
	if (call_in_child(lock_in_child, &(struct lock_call){ r, fd, &rc }) < 0)
		return -ENOLCK;
	if (rc == -ETIMEDOUT) {
		silent_mount = r->mount.place;
		retry_ns = clock_ns(CLOCK_MONOTONIC) + DAEMON_RETRY_NS;
	}
	return rc;
}

/* ---- keeping the file open ---- */

static int keep_mapping(struct byte_range *r, int fd)
{
	void *mapping = mmap(NULL, 1, PROT_NONE, MAP_PRIVATE, fd, 0);

	if (mapping == MAP_FAILED)
		return -errno;
	(void)madvise(mapping, 1, MADV_DONTFORK);
	r->mapping = mapping;
	return 0;
}

static int keep_descriptor(struct byte_range *r, int fd)
{
	struct stat st;

	if (fstat(fd, &st) < 0)
		return -errno;
	int copy = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);

	if (copy < 0)
		return -errno;
	r->fd = copy;
	r->inode = st.st_ino;
	return 0;
}

/* A forked child may have a copy of the descriptor, so closing is not enough. The program may also have closed it, and
 * opened another file with its number. */
static void drop_descriptor(struct byte_range *r)
{
	struct stat st;

	if (fstat(r->fd, &st) == 0 && st.st_ino == r->inode) {
		(void)lock_bytes(r->fd, F_UNLCK, 0, 0);
		close(r->fd);
	}
	r->fd = 0;
}

int byte_range_lock(struct byte_range *r, int fd)
{
	if (!r->mount.has_locks)
		return -ENOLCK;
	bool can_map = !r->mount.is_overlay && !r->is_on_directory;
	int rc = can_map ? keep_mapping(r, fd) : keep_descriptor(r, fd);

	if (rc)
		return rc;
	if (r->mount.kind == MOUNT_NFS3)
		return lock_through_daemon(r, fd);
	return lock_range(r, fd);
}

void byte_range_unlock(struct byte_range *r)
{
	if (r->fd)
		drop_descriptor(r);
	if (!r->mapping)
		return;
	if (r->mount.kind == MOUNT_NFS3)
		(void)call_in_child(unlock_in_child, r->mapping);
	munmap(r->mapping, 1);
	r->mapping = NULL;
}
