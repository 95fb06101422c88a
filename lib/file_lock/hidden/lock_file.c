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

/* A reader only looks for a holder file, and so does a writer who cannot create one. */
static int take_holder_file(struct range_hold *h, struct range_obstacle *obstacle)
{
	char path[HIDDEN_PATH_BYTES], mine[HOLDER_TEXT_BYTES], found[HOLDER_TEXT_BYTES] = "";
	struct stat st = { .st_uid = RANGE_LOCK_NO_USER };
	struct writers only_this_user = { .kind = WRITERS_USER };

	describe_holder_file(h, path, mine);
	bool only_looks = h->range.is_shared || h->range.purpose == BYTE_RANGE_TEST;
	int created = only_looks ? -EACCES : hidden_file_publish(path, mine, only_this_user);

	h->needs_holder_file = true;
	h->has_holder_file = created == 0;
	if (created != -EEXIST && !hidden_file_is_out_of_reach(created))
		return created;
	path_refresh(path);
	int rc = (int)hidden_file_read(path, found, sizeof(found), &st);

	if (rc == -ENOENT)
		return created == -EEXIST ? -EBUSY : 0;
	if (rc < 0 && !hidden_file_is_out_of_reach(rc))
		return rc;
	if (!strcmp(found, mine)) {
		h->has_holder_file = !only_looks;
		return 0;
	}
	rc = held_by(obstacle, st.st_uid);
	obstacle->may_last = true;
	size_t len = strlen(obstacle->why);

	snprintf(obstacle->why + len, sizeof(obstacle->why) - len, "; if that holder was killed, run");
	(void)hidden_file_advise(obstacle->why, "rm", path);
	return rc;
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
	return h->range.mount.kind == MOUNT_LUSTRE ? 0 : holder_record_read(fd, h->range.file, ret);
}

static bool is_of_other_service(const struct range_hold *h, const struct holder_record *record)
{
	return record->file == h->range.file && record->service != h->range.service;
}

/* Makes the record this service's. Returns whether it had to write. Without a record, each stamp is a new one. A writer
 * whom this file does not serve may still be stopped further down, so its record must tell nobody of a loss. */
static bool record_holder(struct range_hold *h, int fd, const struct holder_records *found, uint32_t flags)
{
	const struct holder_record *last = &found->record;
	bool is_exclusive = !h->range.is_shared && lock_file_serves(h);
	struct holder_record mine = { .file = h->range.file,
				      .service = h->range.service,
				      .user = geteuid(),
				      .flags = flags | (is_exclusive ? RECORD_EXCLUSIVE : 0) };

	if (last->file == mine.file && last->service == mine.service && (last->flags & mine.flags) == mine.flags) {
		h->stamp = last->stamp;
		h->is_recorded = true;
		return false;
	}
	if (h->range.mount.kind != MOUNT_LUSTRE)
		h->stamp = mine.stamp = hash_mix(clock_ns(CLOCK_REALTIME)) ^ mine.service;
	return h->is_recorded = found->is_ours && holder_record_write(fd, &mine) == 0;
}

/* A holder with the kernel's locks writes the record, and then reads the demand for holder files. One without them
 * writes the demand, and then reads the record. So one of the two always sees the other. */
static int announce(struct range_hold *h, int fd, bool has_range, struct holder_records *found)
{
	if (found->needs_holder_files)
		return 0;
	bool has_written =
		has_range ? record_holder(h, fd, found, 0) : found->is_ours && !holder_record_demand_holder_files(fd);

	return has_written ? read_records(h, fd, found) : 0;
}

/* ---- taking a hold ---- */

static int meet_holder(const struct range_hold *h, int fd, struct turn *turn, struct range_obstacle *obstacle)
{
	struct holder_records found;

	if (turn)
		turn_meet_holder(turn, &h->range, h->path);
	(void)read_records(h, fd, &found);
	return held_by(obstacle, is_of_other_service(h, &found.record) ? found.record.user : RANGE_LOCK_NO_USER);
}

/* A daemon is also silent during its grace period, so a holder who cannot do without it waits, as with flock. */
static int lack_byte_ranges(const struct range_hold *h, int cause, bool is_of_job, struct range_obstacle *obstacle)
{
	if (cause == -ETIMEDOUT) {
		obstacle->may_last = true;
		return wait_because(obstacle, SILENT_DAEMON);
	}
	if (is_of_job)
		return -ENOLCK;
	snprintf(obstacle->why, sizeof(obstacle->why), OTHERS_HAVE_LOCKS);
	return hidden_file_advise(obstacle->why, "rm", h->path);
}

/* The demand for holder files is never cleared, so a restart of the server must not cause it. */
static bool outwaits_grace(const struct range_request *request)
{
	return request->turn && request->has_time && turn_waited_ns(request->turn) < GRACE_NS;
}

static int take(struct range_hold *h, int fd, const struct range_request *request, struct range_obstacle *obstacle)
{
	int locked = byte_range_lock(&h->range, fd);
	bool has_range = locked == 0, is_of_job = request->service.kind == SERVICE_JOB;
	struct holder_records found;

	if (locked == -EBUSY)
		return meet_holder(h, fd, request->turn, obstacle);
	if (has_range && h->range.has_waiters)
		return wait_because(obstacle, YIELDED);
	if (request->only_tests)
		return take_holder_file(h, obstacle);
	if (!has_range && locked != -ENOLCK && locked != -ETIMEDOUT)
		return locked;
	if (!has_range && is_of_job) /* Nobody would remove the holder file of a killed job. */
		return lack_byte_ranges(h, locked, is_of_job, obstacle);
	int rc = read_records(h, fd, &found);

	if (rc == 0 && locked == -ETIMEDOUT && !found.needs_holder_files && outwaits_grace(request))
		return lack_byte_ranges(h, locked, is_of_job, obstacle);
	if (rc || (rc = announce(h, fd, has_range, &found)))
		return rc;
	if (has_range && !found.needs_holder_files)
		return 0;
	if (!has_range && is_of_other_service(h, &found.record) && !(found.record.flags & RECORD_HEEDS_HOLDER_FILES))
		return lack_byte_ranges(h, locked, is_of_job, obstacle);
	/* Until the holder file is taken, other holders can come and go. */
	if ((rc = take_holder_file(h, obstacle)) == 0 && (rc = read_records(h, fd, &found)) == 0)
		record_holder(h, fd, &found, RECORD_HEEDS_HOLDER_FILES);
	return rc;
}

/* Whoever can write the directory could give this name to a private file of this user, by a hard link or a rename.
 * That file must stay private, so a mode changes only if the file has one name, and no contents of another kind. */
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
	return *ret_is_read_only ? open_lock_file(path, m, O_RDONLY, ret) : fd;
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

	if (fd >= 0 && tree_is_intruder(t, site->directory, &st)) {
		close(fd);
		return -ENOENT;
	}
	if (fd >= 0 && !request->only_tests && admit_new_writers(fd, &st, site->writers) && is_read_only) {
		close(fd);
		fd = open_with_most_rights(path, &t->mount, &st, &is_read_only);
	}
	if (fd < 0)
		return fd;
	struct range_hold *h = malloc(sizeof(*h) + strlen(path) + 1);
	int rc = -ENOMEM;

	if (h) {
		*h = (struct range_hold){ .range = range_of(site, request), .process = getpid() };
		h->range.is_read_only = is_read_only;
		memcpy(h->path, path, strlen(path) + 1);
		rc = take(h, fd, request, obstacle);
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
	return h->needs_holder_file ? h->has_holder_file : !h->range.is_read_only;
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
