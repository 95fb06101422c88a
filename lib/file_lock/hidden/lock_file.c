/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/file_lock/hidden/lock_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#include "lib/base/clock.h"
#include "lib/file/path.h"
#include "lib/file_lock/hidden/holder_record.h"

#define HOLDER_TEXT_BYTES 40u
#define GRACE_NS (150 * NS_PER_S) /* a grace period usually has 90 s, and byte_range.c asks again only after 30 s */

#define OTHERS_HAVE_LOCKS \
	"another pool has locked this file with byte-range locks, which do not work here; when the jobs that lock " \
	"files here have ended, run"
#define SILENT_DAEMON "the file server's lock daemon does not answer, as after a restart of the server"
#define YIELDED "another pool has waited longer for it"

/* NFS would read records from its cache, and write whole pages over those of other clients. */
static int open_lock_file(const char *path, const struct mount *m, int flags, struct stat *ret)
{
	bool is_nfs = m->kind == MOUNT_NFS3 || m->kind == MOUNT_NFS4;

	return hidden_file_open(path, flags | (is_nfs ? O_DIRECT : 0), ret);
}

static int wait_because(struct range_obstacle *obstacle, const char *reason)
{
	snprintf(obstacle->why, sizeof(obstacle->why), "%s", reason);
	return -EBUSY;
}

static int held_by(struct range_obstacle *obstacle, uid_t user)
{
	obstacle->user = user;
	if (user != RANGE_LOCK_NO_USER)
		snprintf(obstacle->why, sizeof(obstacle->why), HELD_ELSEWHERE ", by user %u", (unsigned)user);
	return -EBUSY;
}

/* ---- holder files ---- */

static void describe_holder_file(const struct range_hold *h, char path[HIDDEN_PATH_BYTES], char text[HOLDER_TEXT_BYTES])
{
	snprintf(path, HIDDEN_PATH_BYTES, "%s-%016" PRIx64, h->path, h->range.file);
	snprintf(text, HOLDER_TEXT_BYTES, "paxshm-holder 1 %016" PRIx64 "\n", h->range.service);
}

/* Explains that another service has the holder file at `path`, and how to remove a stale one. Returns -EBUSY. */
static int held_by_file(struct range_obstacle *obstacle, uid_t user, const char *path)
{
	int rc = held_by(obstacle, user);
	size_t len = strlen(obstacle->why);

	obstacle->may_last = true;
	snprintf(obstacle->why + len, sizeof(obstacle->why) - len, "; if that holder was killed, run");
	(void)hidden_file_advise(obstacle->why, "rm", path);
	return rc;
}

/* Creates the holder file, or takes over one that this service has left. A reader only checks that no other service has
 * one, and so does a writer who cannot create files there. Returns 0, -EBUSY or another -errno. */
static int take_holder_file(struct range_hold *h, struct range_obstacle *obstacle)
{
	char path[HIDDEN_PATH_BYTES], mine[HOLDER_TEXT_BYTES], found[HOLDER_TEXT_BYTES] = "";
	struct stat st = { .st_uid = RANGE_LOCK_NO_USER };
	struct writers only_this_user = { .kind = WRITERS_USER };
	bool only_looks = h->range.is_shared || h->range.purpose == BYTE_RANGE_TEST;
	bool has_existed = false;

	describe_holder_file(h, path, mine);
	h->needs_holder_file = true;
	h->has_holder_file = false;
	if (!only_looks) {
		int created = hidden_file_publish(path, mine, only_this_user);

		h->has_holder_file = created == 0;
		has_existed = created == -EEXIST;
		if (!has_existed && !hidden_file_is_out_of_reach(created))
			return created;
	}
	path_refresh(path);
	int rc = (int)hidden_file_read(path, found, sizeof(found), &st);

	if (rc == -ENOENT) /* If a holder has just removed its file, this writer must try again to create its own. */
		return has_existed ? -EBUSY : 0;
	if (rc < 0 && !hidden_file_is_out_of_reach(rc))
		return rc;
	if (strcmp(found, mine) != 0)
		return held_by_file(obstacle, st.st_uid, path);
	h->has_holder_file = !only_looks;
	return 0;
}

static void remove_holder_file(const struct range_hold *h)
{
	char path[HIDDEN_PATH_BYTES], mine[HOLDER_TEXT_BYTES], found[HOLDER_TEXT_BYTES];

	describe_holder_file(h, path, mine);
	if (hidden_file_read(path, found, sizeof(found), &(struct stat){ 0 }) > 0 && !strcmp(found, mine))
		unlink(path);
}

/* ---- records ---- */

static int read_records(const struct range_hold *h, int fd, struct holder_records *ret)
{
	*ret = (struct holder_records){ 0 };
	if (h->range.mount.kind == MOUNT_LUSTRE) /* The file stays empty there, so that it needs no data server. */
		return 0;
	return holder_record_read(fd, h->range.file, ret);
}

static bool is_of_other_service(const struct range_hold *h, const struct holder_record *record)
{
	return record->file == h->range.file && record->service != h->range.service;
}

/* Makes the record name this service, and returns whether that took a write. If no record can be stored, each acquire
 * gets a new stamp.
 *
 * * A writer whom this file does not serve is not recorded as exclusive. It may still be refused at a lower directory,
 * and the present holder must not conclude from the record that it has lost the lock. */
static bool record_holder(struct range_hold *h, int fd, const struct holder_records *found, uint32_t flags)
{
	const struct holder_record *last = &found->record;
	bool is_exclusive = !h->range.is_shared && lock_file_serves(h);
	struct holder_record mine = { .file = h->range.file,
				      .service = h->range.service,
				      .user = geteuid(),
				      .flags = flags | (is_exclusive ? RECORD_EXCLUSIVE : 0) };
	bool is_of_this_service = last->file == mine.file && last->service == mine.service;

	if (is_of_this_service && (last->flags & mine.flags) == mine.flags) {
		h->stamp = last->stamp;
		h->is_recorded = true;
		return false;
	}
	if (h->range.mount.kind != MOUNT_LUSTRE)
		h->stamp = mine.stamp = hash_mix(clock_ns(CLOCK_REALTIME)) ^ mine.service;
	h->is_recorded = found->is_ours && holder_record_write(fd, &mine) == 0;
	return h->is_recorded;
}

/* A holder with the kernel's locks writes the record, and then reads the demand for holder files. One without them
 * writes the demand, and then reads the record. So one of the two always sees the other. */
static int announce(struct range_hold *h, int fd, bool has_range, struct holder_records *found)
{
	if (found->needs_holder_files)
		return 0;
	bool has_written;

	if (has_range)
		has_written = record_holder(h, fd, found, 0);
	else
		has_written = found->is_ours && holder_record_demand_holder_files(fd) == 0;
	if (!has_written)
		return 0;
	return read_records(h, fd, found);
}

/* ---- taking a hold ---- */

static int meet_holder(const struct range_hold *h, int fd, struct turn *turn, struct range_obstacle *obstacle)
{
	struct holder_records found;

	if (turn)
		turn_meet_holder(turn, &h->range, h->path);
	(void)read_records(h, fd, &found);
	if (is_of_other_service(h, &found.record))
		return held_by(obstacle, found.record.user);
	return held_by(obstacle, RANGE_LOCK_NO_USER);
}

/* A lock daemon is also silent during its grace period, so a holder who needs it waits, as with flock. */
static int wait_for_daemon(struct range_obstacle *obstacle)
{
	obstacle->may_last = true;
	return wait_because(obstacle, SILENT_DAEMON);
}

/* Returns whether the request waits until a restarted server's grace period is over. It then demands no holder files
 * yet, because that demand is never cleared. If the path has holder files anyway, that is not worth a second wait. */
static bool outwaits_grace(const struct lock_site *site, const struct range_request *request)
{
	if (site->path_has_holder_files)
		return false;
	return request->turn && request->has_time && turn_waited_ns(request->turn) < GRACE_NS;
}

/* Reads the records again after it has taken the holder file, because other holders can come and go until then. */
static int take_holder_file_and_record(struct range_hold *h, int fd, struct range_obstacle *obstacle)
{
	struct holder_records found;
	int rc = take_holder_file(h, obstacle);

	if (rc == 0)
		rc = read_records(h, fd, &found);
	if (rc == 0)
		record_holder(h, fd, &found, RECORD_HEEDS_HOLDER_FILES);
	return rc;
}

/* Completes a hold that has its byte-range locks. It needs a holder file too if some other holder has had none. */
static int take_with_range(struct range_hold *h, int fd, struct range_obstacle *obstacle)
{
	struct holder_records found;
	int rc = read_records(h, fd, &found);

	if (rc == 0)
		rc = announce(h, fd, true, &found);
	if (rc || !found.needs_holder_files)
		return rc;
	return take_holder_file_and_record(h, fd, obstacle);
}

/* Takes a holder file instead of byte-range locks, which this mount lacks, or whose daemon is silent. */
static int take_without_range(struct range_hold *h, int fd, const struct lock_site *site,
			      const struct range_request *request, bool is_daemon_silent,
			      struct range_obstacle *obstacle)
{
	struct holder_records found;

	if (request->service.kind == SERVICE_JOB) /* Nobody would remove the holder file of a killed job. */
		return is_daemon_silent ? wait_for_daemon(obstacle) : -ENOLCK;
	int rc = read_records(h, fd, &found);

	if (rc)
		return rc;
	if (is_daemon_silent && !found.needs_holder_files && outwaits_grace(site, request))
		return wait_for_daemon(obstacle);
	rc = announce(h, fd, false, &found);
	if (rc)
		return rc;
	bool other_has_only_ranges =
		is_of_other_service(h, &found.record) && !(found.record.flags & RECORD_HEEDS_HOLDER_FILES);

	if (!other_has_only_ranges)
		return take_holder_file_and_record(h, fd, obstacle);
	if (is_daemon_silent)
		return wait_for_daemon(obstacle);
	snprintf(obstacle->why, sizeof(obstacle->why), OTHERS_HAVE_LOCKS);
	return hidden_file_advise(obstacle->why, "rm", h->path);
}

static int take(struct range_hold *h, int fd, const struct lock_site *site, const struct range_request *request,
		struct range_obstacle *obstacle)
{
	int rc = byte_range_lock(&h->range, fd);

	if (rc == -EBUSY)
		return meet_holder(h, fd, request->turn, obstacle);
	if (rc == 0 && h->range.has_waiters)
		return wait_because(obstacle, YIELDED);
	if (request->only_tests)
		return take_holder_file(h, obstacle);
	if (rc == 0)
		return take_with_range(h, fd, obstacle);
	if (rc == -ENOLCK || rc == -ETIMEDOUT)
		return take_without_range(h, fd, site, request, rc == -ETIMEDOUT, obstacle);
	return rc;
}

/* Returns whether the file is this user's shared lock file, whose permissions may be widened. Whoever can write the
 * directory could give that name to a private file of this user, by a hard link or a rename. So the file must have only
 * one name, and be empty or begin with the magic text. */
static bool is_own_lock_file(int fd, const struct stat *st)
{
	struct holder_records found;

	if (st->st_uid != geteuid() || st->st_nlink != 1)
		return false;
	return st->st_size == 0 || (holder_record_read(fd, 0, &found) == 0 && found.is_ours);
}

/* Returns whether it has changed the permissions. The path may have been opened to others since the last lock. */
static bool admit_new_writers(int fd, const struct stat *st, struct writers writers)
{
	return !writers_are_admitted(writers, st) && is_own_lock_file(fd, st) && writers_admit(writers, fd, st);
}

/* Opens the file for writing if it can, and otherwise for reading. */
static int open_with_most_rights(const char *path, const struct mount *m, struct stat *ret, bool *ret_is_read_only)
{
	int fd = open_lock_file(path, m, O_RDWR, ret);

	*ret_is_read_only = fd == -EROFS || fd == -EACCES || fd == -EPERM;
	if (*ret_is_read_only)
		return open_lock_file(path, m, O_RDONLY, ret);
	return fd;
}

/* A service that reaches the directory at two places has two second keys, so it counts as two. */
static struct byte_range range_of(const struct lock_site *site, const struct range_request *request)
{
	const struct tree *t = site->tree;

	return (struct byte_range){
		.mount = t->mount,
		.file = site->file,
		.service = hash_mix(request->service.id ^ place_in_mount(&t->mount, t->path, site->directory)),
		.purpose = request->only_tests ? BYTE_RANGE_TEST : BYTE_RANGE_HOLD,
		.permits = request->permits,
		.permit = request->permit,
		.is_shared = request->is_shared,
		.looks_for_waiters = request->turn && request->has_time && turn_yields(request->turn),
	};
}

int lock_file_take(const struct lock_site *site, const struct range_request *request, struct range_hold **ret,
		   struct range_obstacle *obstacle)
{
	const struct tree *t = site->tree;
	char path[HIDDEN_PATH_BYTES];
	bool is_read_only;
	struct stat st;

	*ret = NULL;
	tree_hidden_path(t, site->directory, SHARED_LOCK_FILE, path);
	int fd = open_with_most_rights(path, &t->mount, &st, &is_read_only);

	if (fd < 0)
		return fd;
	if (tree_is_intruder(t, site->directory, &st)) {
		close(fd);
		return -ENOENT;
	}
	bool was_widened = !request->only_tests && admit_new_writers(fd, &st, site->writers);

	if (was_widened && is_read_only) {
		close(fd);
		fd = open_with_most_rights(path, &t->mount, &st, &is_read_only);
		if (fd < 0)
			return fd;
	}
	struct range_hold *h = malloc(sizeof(*h) + strlen(path) + 1);
	int rc = -ENOMEM;

	if (h) {
		*h = (struct range_hold){ .range = range_of(site, request), .process = getpid() };
		h->range.is_read_only = is_read_only;
		memcpy(h->path, path, strlen(path) + 1);
		rc = take(h, fd, site, request, obstacle);
	}
	close(fd);
	*ret = h;
	return rc;
}

/* ---- a hold that was taken ---- */

bool lock_file_serves(const struct range_hold *h)
{
	if (h->range.is_shared)
		return true;
	if (h->needs_holder_file)
		return h->has_holder_file;
	return !h->range.is_read_only;
}

bool lock_file_was_taken_by_other(const struct range_hold *h)
{
	struct holder_records found;

	if (!h->is_recorded || h->process != getpid())
		return false;
	int fd = open_lock_file(h->path, &h->range.mount, O_RDONLY, &(struct stat){ 0 });

	if (fd < 0)
		return false;
	(void)read_records(h, fd, &found);
	close(fd);
	return is_of_other_service(h, &found.record) && found.record.flags & RECORD_EXCLUSIVE;
}

void lock_file_release(struct range_hold *h, bool is_valid)
{
	if (h->process == getpid()) {
		if (h->has_holder_file && is_valid)
			remove_holder_file(h);
		byte_range_unlock(&h->range);
	}
	free(h);
}
