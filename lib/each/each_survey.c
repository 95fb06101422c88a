/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The listings follow the rule of a single look (output.c): an output is finished if it exists both before and after a
 * search that finds no record. A listing can miss a name that is created or removed during it, so each of these three
 * steps has a listing of its own. For a piece that is known to be done, the first one suffices: it shows that the
 * output is still there, and that no new attempt has put a record beside it.
 */
#define _GNU_SOURCE
#include "lib/each/each_survey.h"

#include <dirent.h>
#include <unistd.h>

#include "lib/file/path.h"
#include "lib/job/pool_directory.h"
#include "lib/once/record.h"

#define MANY_OUTPUTS 32u  /* With fewer, the other entries of a directory may cost more than its outputs' looks. */
#define LIMIT_STEPS 1024u /* After so many entries or pieces, the survey checks whether it must stop. */

enum sighting : uint8_t { SEEN_AT_ALL = 1, FILE_BEFORE = 2, FILE_AFTER = 4 };
enum search { NOT_SEARCHED, SEARCHED, UNREADABLE };

struct directory {
	char *path, *resolved; /* Neither has a final slash. */
	bool is_listed;        /* All listings so far were complete. */
};

struct survey {
	struct each_list *list;
	const struct each_plan *plan;
	enum each_survey_kind kind;
	struct wait_limit limit;
	uint32_t n_steps;
	uint8_t *sightings;  /* of each piece */
	uint32_t n_doubtful; /* So many outputs were listed as files, but are not known to be done. */

	struct directory *directories; /* These have many outputs. */
	uint32_t n_directories;
	struct each_map by_parent; /* This maps the hash of a directory's path to its index, plus 1. */

	struct each_map records;  /* This has the hash in the name of each record that was found. */
	struct each_map searches; /* This maps the hash of a resolved directory to an enum search. */
	bool has_unreadable;
};

static int step(struct survey *s)
{
	if (++s->n_steps % LIMIT_STEPS != 0)
		return 0;
	return wait_limit_over(s->limit);
}

static bool is_known_done(const struct survey *s, uint32_t piece)
{
	return s->kind == SURVEY_CHECKS_CHANGES && s->plan->marks[piece] == PLAN_DONE;
}

static size_t parent_length(const char *path)
{
	return (size_t)(strrchr(path, '/') - path);
}

/* ---- the directories with many outputs ---- */

static int add_directory(struct survey *s, const char *output, uint64_t hash)
{
	struct directory *d = &s->directories[s->n_directories++];
	char resolved[PATH_MAX];

	d->path = strndup(output, parent_length(output));
	if (!d->path)
		return -ENOMEM;
	if (path_resolve_now(d->path, resolved) == 0) {
		d->resolved = strdup(resolved);
		d->is_listed = d->resolved;
	}
	return each_map_set(&s->by_parent, hash, s->n_directories);
}

static int find_directories(struct survey *s)
{
	struct each_map counts = {};
	char path[PATH_MAX];
	int rc = 0;

	for (uint32_t piece = 0; rc == 0 && piece < s->list->n_pieces; piece++) {
		each_list_path(s->list, piece, path);
		uint64_t hash = hash_bytes(0, path, parent_length(path));
		uint32_t count = each_map_get(&counts, hash) + 1;

		rc = each_map_set(&counts, hash, count);
		if (rc == 0 && count == MANY_OUTPUTS)
			rc = add_directory(s, path, hash);
	}
	each_map_release(&counts);
	return rc;
}

/* Returns the directory of an output if its listings count, and otherwise NULL. */
static const struct directory *listed_directory(const struct survey *s, const char *output)
{
	size_t len = parent_length(output);
	uint32_t number = each_map_get(&s->by_parent, hash_bytes(0, output, len));

	if (!number)
		return nullptr;
	const struct directory *d = &s->directories[number - 1];
	bool is_parent = strlen(d->path) == len && memcmp(d->path, output, len) == 0; /* Hashes may collide. */

	return d->is_listed && is_parent ? d : nullptr;
}

/* ---- listings ---- */

/* Returns NULL at the end, and then sets *ret_is_complete. */
static const struct dirent *next_entry(DIR *directory, bool *ret_is_complete)
{
	errno = 0;
	const struct dirent *entry = readdir(directory);

	*ret_is_complete = !entry && errno == 0;
	return entry;
}

/* Returns 0 or -ENOMEM. It ignores an entry that is not a record. */
static int note_record(struct survey *s, const struct dirent *entry)
{
	if (strncmp(entry->d_name, RECORD_PREFIX, strlen(RECORD_PREFIX)) != 0)
		return 0;
	return each_map_set(&s->records, strtoull(entry->d_name + strlen(RECORD_PREFIX), nullptr, 16), 1);
}

static void note_output(struct survey *s, const struct directory *d, const struct dirent *entry, enum sighting as_file)
{
	char path[PATH_MAX + NAME_MAX + 2];

	stpcpy(stpcpy(stpcpy(path, d->path), "/"), entry->d_name);
	uint32_t piece = each_list_find(s->list, path);

	if (piece == NO_PIECE)
		return;
	s->sightings[piece] |= SEEN_AT_ALL;
	if (entry->d_type == DT_REG) {
		s->sightings[piece] |= as_file;
		s->n_doubtful += !is_known_done(s, piece);
	}
}

static int list_outputs(struct survey *s, struct directory *d, enum sighting as_file)
{
	DIR *directory = opendir(d->path);
	int rc = 0;

	if (!directory) {
		d->is_listed = errno == ENOENT;
		return 0;
	}
	for (const struct dirent *entry; rc == 0 && (entry = next_entry(directory, &d->is_listed));) {
		note_output(s, d, entry, as_file);
		rc = note_record(s, entry);
		if (rc == 0)
			rc = step(s);
	}
	closedir(directory);
	return rc;
}

static int list_all_outputs(struct survey *s, enum sighting as_file)
{
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < s->n_directories; i++)
		if (s->directories[i].is_listed)
			rc = list_outputs(s, &s->directories[i], as_file);
	return rc;
}

/* Returns SEARCHED, UNREADABLE or an error. */
static int list_records(struct survey *s, const char *path)
{
	DIR *directory = opendir(path);
	bool is_complete = false;
	int rc = 0;

	if (!directory)
		return errno == ENOENT ? SEARCHED : UNREADABLE;
	for (const struct dirent *entry; rc == 0 && (entry = next_entry(directory, &is_complete));) {
		rc = note_record(s, entry);
		if (rc == 0)
			rc = step(s);
	}
	closedir(directory);
	if (rc < 0)
		return rc;
	return is_complete ? SEARCHED : UNREADABLE;
}

/* Searches a directory and its ancestors in the same file system, as record.c does for one output. */
static int search_upwards(struct survey *s, const char *resolved)
{
	char path[PATH_MAX + 1];
	size_t len = (size_t)snprintf(path, sizeof(path), "%s/", resolved);
	struct stat attributes;
	dev_t device = 0;

	for (const char *slash; (slash = memrchr(path, '/', len));) {
		len = (size_t)(slash - path);
		path[len + 1] = '\0';
		uint64_t hash = hash_bytes(0, path, len);

		if (each_map_get(&s->searches, hash) != NOT_SEARCHED)
			break;
		if (stat(path, &attributes) == 0) {
			if (device && device != attributes.st_dev)
				break;
			device = attributes.st_dev;
		}
		int result = list_records(s, path);

		if (result < 0)
			return result;
		if (each_map_set(&s->searches, hash, (uint32_t)result) < 0)
			return -ENOMEM;
		s->has_unreadable |= result == UNREADABLE;
	}
	return 0;
}

/* A user who cannot read the pool's directory has no copies of records there. */
static int search_records(struct survey *s)
{
	char pool[PATH_MAX] = "", home[PATH_MAX] = "";
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < s->n_directories; i++)
		if (s->directories[i].is_listed)
			rc = search_upwards(s, s->directories[i].resolved);
	pool_find_for_files(pool, home);
	if (rc >= 0)
		rc = list_records(s, pool);
	if (rc >= 0)
		rc = list_records(s, home);
	return MIN(rc, 0);
}

/* ---- one piece ---- */

static bool is_in_unreadable_directory(const struct survey *s, const char *file, size_t len, uint64_t hash)
{
	char record[ENTRY_PATH_BYTES];

	if (each_map_get(&s->searches, hash_bytes(0, file, len)) != UNREADABLE)
		return false;
	snprintf(record, sizeof(record), "%.*s/" RECORD_NAME, (int)len, file, hash);
	return entry_stat(record, &(struct stat){}) != 0;
}

static bool may_have_record(const struct survey *s, const struct directory *d, const char *output)
{
	char file[2 * PATH_MAX];

	stpcpy(stpcpy(file, d->resolved), output + parent_length(output));
	for (const char *slash = file; slash; slash = strchr(slash + 1, '/')) {
		uint64_t hash = record_hash(slash + 1);

		if (each_map_get(&s->records, hash) ||
		    is_in_unreadable_directory(s, file, (size_t)(slash - file), hash))
			return true;
	}
	return each_map_get(&s->records, record_hash(file)); /* the copy */
}

/* Returns whether the listings of `d` have missed the output or, if its directory was not listed, a lookup does. */
static bool seems_absent(const struct directory *d, uint8_t seen, const char *output)
{
	if (d)
		return !seen;
	return lstat(output, &(struct stat){}) < 0;
}

/* Returns 1, 0 or -ENOMEM. A piece that `once` refuses is not done, and the worker that tries it says why. */
static int is_done(struct survey *s, uint32_t piece, bool doubts_absence)
{
	uint8_t seen = s->sightings[piece];
	bool was_seen_twice = seen & FILE_BEFORE && seen & FILE_AFTER;
	bool is_still_there = seen & FILE_BEFORE && is_known_done(s, piece);
	bool is_done_unless_recorded = was_seen_twice || is_still_there;

	if (is_done_unless_recorded && !s->records.n_entries && !s->has_unreadable)
		return 1;
	char path[PATH_MAX];
	const struct directory *d = listed_directory(s, each_list_path(s->list, piece, path));
	paxshm_once *once;

	if (d && is_done_unless_recorded && !may_have_record(s, d, path))
		return 1;
	if (!doubts_absence && seems_absent(d, seen, path))
		return 0;
	int rc = each_list_new_once(s->list, piece, &once);

	if (rc == 0) {
		rc = paxshm_once_look(once);
		paxshm_once_free(once);
	}
	if (rc == -ENOMEM)
		return rc;
	return rc == ONCE_IS_DONE;
}

/* ---- all pieces ---- */

/* The search for records and the second listing are left out if they would not pay. With stamps, each output needs a
 * look of its own anyway, and for a few outputs such looks are cheaper. */
static int list_directories(struct survey *s)
{
	int rc = find_directories(s);

	if (rc == 0)
		rc = list_all_outputs(s, FILE_BEFORE);
	if (rc < 0)
		return rc;
	if (s->n_doubtful < MANY_OUTPUTS || each_list_has_stamps(s->list))
		return 0;
	rc = search_records(s);
	if (rc < 0)
		return rc;
	return list_all_outputs(s, FILE_AFTER);
}

static int mark_pieces(struct survey *s, struct each_plan *plan, const struct each_notes *notes)
{
	int rc = 0;

	for (uint32_t piece = 0; rc == 0 && piece < plan->n_pieces; piece++) {
		bool doubts_absence = s->kind != SURVEY_ALL && !each_notes_history(notes, piece).is_given_up;
		int done = is_done(s, piece, doubts_absence);

		if (done < 0)
			return done;
		if (done)
			plan->marks[piece] = PLAN_DONE;
		else if (each_notes_is_tried(notes, piece))
			plan->marks[piece] = PLAN_TRIED;
		else
			plan->marks[piece] = PLAN_UNTRIED;
		rc = step(s);
	}
	return rc;
}

static void release(struct survey *s)
{
	for (uint32_t i = 0; i < s->n_directories; i++) {
		free(s->directories[i].path);
		free(s->directories[i].resolved);
	}
	free(s->directories);
	free(s->sightings);
	each_map_release(&s->by_parent);
	each_map_release(&s->records);
	each_map_release(&s->searches);
}

/* The deadline is ignored, or a caller with short ones would never get a result. */
int each_survey(struct each_plan *plan, const struct each_notes *notes, enum each_survey_kind kind,
		struct wait_limit limit)
{
	struct survey s = {
		.list = notes->list,
		.plan = plan,
		.kind = kind,
		.limit = limit,
		.sightings = calloc(plan->n_pieces + 1, sizeof(*s.sightings)),
		.directories = calloc(plan->n_pieces / MANY_OUTPUTS + 1, sizeof(*s.directories)),
	};
	int rc = -ENOMEM;

	s.limit.deadline_ns = NEVER;
	plan->id = 0;
	if (s.sightings && s.directories)
		rc = list_directories(&s);
	if (rc == 0)
		rc = mark_pieces(&s, plan, notes);
	release(&s);
	return rc;
}
