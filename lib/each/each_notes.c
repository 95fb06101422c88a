/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/each/each_notes.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <time.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/file/path.h"
#include "lib/once/store.h"

#define DIRECTORY_PREFIX ".paxshm-each."
#define GIVEN_UP_SUFFIX ".failed"
#define NOTE_NAME "%016" PRIx64 "-%016" PRIx64 "%s"
#define BEGUN_LENGTH 1 /* The note of a piece that was ever begun is so much longer than its count. */
#define CREATE_TRIES 8u
/* Nothing else ends the note of an item that was removed from its list, because another list may have that item. */
#define EXPIRY_S (30L * 24 * 60 * 60)

void each_notes_init(struct each_notes *notes, struct each_list *list, uint64_t run)
{
	*notes = (struct each_notes){ .list = list, .run = run };
	snprintf(notes->directory, sizeof(notes->directory), "%s/" DIRECTORY_PREFIX "%u", list->top, geteuid());
}

void each_notes_release(struct each_notes *notes)
{
	free(notes->listed);
}

static const char *note_path(const struct each_notes *notes, struct each_note note, char ret[ENTRY_PATH_BYTES])
{
	snprintf(ret, ENTRY_PATH_BYTES, "%.*s/" NOTE_NAME, PATH_MAX, notes->directory,
		 each_list_hash(notes->list, note.piece), note.run, note.is_given_up ? GIVEN_UP_SUFFIX : "");
	return ret;
}

/* It replaces -ESTALE and -ENOSPC, which a program would take for a lost lock and for a full lock table. */
int each_notes_fail(const char *path, int rc)
{
	print_error("paxshm: %s: the records of this run cannot be kept here: %s\n", path, strerror(-rc));
	if (rc == -ESTALE)
		return -EIO;
	return rc == -ENOSPC ? -EDQUOT : rc;
}

/* ---- the listing ---- */

static bool parse_name(const struct each_notes *notes, const char *name, struct each_note *ret)
{
	char *end;
	uint64_t hash = strtoull(name, &end, 16);

	if (*end != '-')
		return false;
	ret->piece = each_list_find_hash(notes->list, hash);
	ret->run = strtoull(end + 1, &end, 16);
	ret->is_given_up = strcmp(end, GIVEN_UP_SUFFIX) == 0;
	return ret->piece != NO_PIECE && (ret->is_given_up || !*end);
}

static int append(struct each_notes *notes, struct each_note note)
{
	if (notes->n_listed == notes->capacity) {
		size_t capacity = MAX(2 * notes->capacity, 64);
		struct each_note *larger = reallocarray(notes->listed, capacity, sizeof(*larger));

		if (!larger)
			return -ENOMEM;
		notes->listed = larger;
		notes->capacity = capacity;
	}
	notes->listed[notes->n_listed++] = note;
	return 0;
}

static int append_directory(struct each_notes *notes, const char *path)
{
	DIR *directory = opendir(path);
	struct each_note note;
	int rc = 0;

	if (!directory)
		return errno == ENOENT || errno == ESTALE ? 0 : -errno;
	for (const struct dirent *entry; rc == 0 && (entry = readdir(directory));)
		if (parse_name(notes, entry->d_name, &note))
			rc = append(notes, note);
	closedir(directory);
	return rc;
}

static int compare_pieces(const void *a, const void *b)
{
	const struct each_note *first = a, *second = b;

	return (first->piece > second->piece) - (first->piece < second->piece);
}

static void sort(struct each_notes *notes)
{
	if (notes->n_listed)
		qsort(notes->listed, notes->n_listed, sizeof(*notes->listed), compare_pieces);
}

int each_notes_list(struct each_notes *notes)
{
	path_refresh(notes->directory);
	notes->n_listed = 0;
	int rc = append_directory(notes, notes->directory);

	sort(notes);
	if (rc < 0)
		return each_notes_fail(notes->directory, rc);
	return 0;
}

/* Notes that this user cannot read are left out. */
int each_notes_list_all_users(struct each_notes *notes)
{
	char top[ENTRY_PATH_BYTES], path[ENTRY_PATH_BYTES];
	int rc = 0;

	path_refresh(notes->directory);
	DIR *directory = opendir(entry_parent(notes->directory, top));

	if (!directory)
		return each_notes_list(notes);
	notes->n_listed = 0;
	for (const struct dirent *entry; rc != -ENOMEM && (entry = readdir(directory));) {
		if (strncmp(entry->d_name, DIRECTORY_PREFIX, strlen(DIRECTORY_PREFIX)) != 0)
			continue;
		snprintf(path, sizeof(path), "%s/%.40s", notes->list->top, entry->d_name);
		rc = append_directory(notes, path);
	}
	closedir(directory);
	sort(notes);
	return rc == -ENOMEM ? rc : 0;
}

/* Returns the index of the piece's first note, or of where that would be. */
static size_t find_first(const struct each_notes *notes, uint32_t piece)
{
	size_t low = 0, high = notes->n_listed;

	while (low < high) {
		size_t middle = low + (high - low) / 2;

		if (notes->listed[middle].piece < piece)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

struct each_history each_notes_history(const struct each_notes *notes, uint32_t piece)
{
	struct each_history history = {};
	size_t n_files = 0, n_given_up = 0;

	for (size_t i = find_first(notes, piece); i < notes->n_listed && notes->listed[i].piece == piece; i++) {
		n_files++;
		if (notes->listed[i].is_given_up) {
			n_given_up++;
			history.is_given_up |= notes->listed[i].run == notes->run;
		}
	}
	history.has_failed = n_given_up > 0;
	history.may_be_running = n_files > 2 * n_given_up; /* A run that has given up has two files. */
	return history;
}

static bool has_begun(const char *path)
{
	struct stat attributes;

	return lstat(path, &attributes) == 0 && attributes.st_size > 0;
}

bool each_notes_is_tried(const struct each_notes *notes, uint32_t piece)
{
	char path[ENTRY_PATH_BYTES];

	if (each_notes_history(notes, piece).has_failed)
		return true;
	for (size_t i = find_first(notes, piece); i < notes->n_listed && notes->listed[i].piece == piece; i++)
		if (has_begun(note_path(notes, notes->listed[i], path)))
			return true;
	return false;
}

/* ---- changes ---- */

/* The directory gets its parent's mode, so that a colleague who can remove the outputs can remove it, too. */
static int create_directory(const struct each_notes *notes)
{
	char directory[ENTRY_PATH_BYTES];

	memcpy(directory, notes->directory, sizeof(directory));
	path_refresh(directory);
	int rc = entry_create_parents(directory);

	if (rc < 0)
		return rc;
	if (mkdir(directory, 0777) < 0)
		return errno == EEXIST ? 0 : -errno;
	store_follow_parent(directory);
	return 0;
}

/* It tries again, because the last worker of another list may just have removed the empty directory. */
int each_notes_create(const struct each_notes *notes, const char *path)
{
	int rc = 0;

	for (unsigned i = 0; i < CREATE_TRIES; i++) {
		int fd = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0666);

		if (fd >= 0)
			return fd;
		rc = -errno;
		if (rc != -ENOENT && rc != -ESTALE)
			break;
		int created = create_directory(notes);

		if (created < 0 && created != -ENOENT && created != -ESTALE)
			return each_notes_fail(notes->directory, created);
	}
	return each_notes_fail(notes->directory, rc);
}

/* open(2) makes an NFS client ask for the length. A note that another host has just removed needs no count. */
int each_notes_count(const struct each_notes *notes, uint32_t piece, int by)
{
	char path[ENTRY_PATH_BYTES];
	int fd = each_notes_create(notes, note_path(notes, (struct each_note){ notes->run, piece, false }, path));
	struct stat attributes = {};

	if (fd < 0)
		return fd;
	int rc = fstat(fd, &attributes) < 0 ? -errno : 0;
	int count = (int)MIN(MAX(attributes.st_size - BEGUN_LENGTH, 0), EACH_GIVEN_UP);

	if (rc == 0 && by && count < EACH_GIVEN_UP) {
		count = MIN(MAX(count + by, 0), EACH_GIVEN_UP);
		if (ftruncate(fd, BEGUN_LENGTH + count) < 0)
			rc = -errno;
	}
	close(fd);
	if (rc < 0 && rc != -ESTALE)
		return each_notes_fail(path, rc);
	return count;
}

/* The count comes first, because it alone decides whether the piece is begun again. */
int each_notes_give_up(const struct each_notes *notes, uint32_t piece)
{
	char path[ENTRY_PATH_BYTES];
	int rc = each_notes_count(notes, piece, EACH_GIVEN_UP);

	if (rc < 0)
		return rc;
	int fd = each_notes_create(notes, note_path(notes, (struct each_note){ notes->run, piece, true }, path));

	if (fd < 0)
		return fd;
	close(fd);
	entry_announce(path);
	return 0;
}

void each_notes_remove(const struct each_notes *notes, uint32_t piece)
{
	char path[ENTRY_PATH_BYTES];

	for (size_t i = find_first(notes, piece); i < notes->n_listed && notes->listed[i].piece == piece; i++)
		if (notes->listed[i].is_given_up || notes->listed[i].run != notes->run)
			(void)unlink(note_path(notes, notes->listed[i], path));
	(void)unlink(note_path(notes, (struct each_note){ notes->run, piece, false }, path));
}

void each_notes_restart_run(struct each_notes *notes)
{
	char path[ENTRY_PATH_BYTES];

	if (each_notes_list(notes) < 0)
		return;
	for (size_t i = 0; i < notes->n_listed; i++) {
		struct each_note note = notes->listed[i];

		if (note.run != notes->run)
			continue;
		note_path(notes, note, path);
		if (note.is_given_up)
			(void)unlink(path);
		else if (has_begun(path))
			(void)!truncate(path, BEGUN_LENGTH);
	}
}

static bool has_expired(int directory, const char *name)
{
	struct stat attributes;

	return fstatat(directory, name, &attributes, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(attributes.st_mode) &&
	       attributes.st_mtime < time(nullptr) - EXPIRY_S;
}

/* This may remove a plan that the workers of another list use. That is harmless, because they then make a new one. */
void each_notes_tidy(const struct each_notes *notes)
{
	int fd = open(notes->directory, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	if (fd < 0)
		return;
	DIR *directory = fdopendir(fd);

	if (!directory) {
		close(fd);
		return;
	}
	for (const struct dirent *entry; (entry = readdir(directory));) {
		const char *name = entry->d_name;

		if (strncmp(name, EACH_PLAN_PREFIX, strlen(EACH_PLAN_PREFIX)) == 0 || has_expired(fd, name))
			(void)unlinkat(fd, name, 0);
	}
	closedir(directory);
	(void)rmdir(notes->directory);
}
