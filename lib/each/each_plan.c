/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/each/each_plan.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/file/path.h"

int each_plan_init(struct each_plan *plan, uint32_t n_pieces)
{
	*plan = (struct each_plan){ .marks = calloc(n_pieces + 1, sizeof(*plan->marks)), .n_pieces = n_pieces };
	return plan->marks ? 0 : -ENOMEM;
}

void each_plan_release(struct each_plan *plan)
{
	free(plan->marks);
}

void each_plan_seal(struct each_plan *plan, uint64_t id)
{
	plan->id = id;
	plan->n_undone = plan->n_steps = plan->n_passed = 0;
	for (uint32_t piece = 0; piece < plan->n_pieces; piece++)
		if (plan->marks[piece] == PLAN_UNTRIED || plan->marks[piece] == PLAN_TRIED)
			plan->n_undone++;
}

uint32_t each_plan_piece(struct each_plan *plan, uint32_t position)
{
	uint32_t piece = NO_PIECE;

	ASSERT(position < plan->n_undone);
	if (position < plan->n_passed)
		plan->n_steps = plan->n_passed = 0;
	for (; plan->n_passed <= position; plan->n_steps++) {
		bool is_first_pass = plan->n_steps < plan->n_pieces;

		piece = is_first_pass ? plan->n_steps : plan->n_steps - plan->n_pieces;
		if (plan->marks[piece] == (is_first_pass ? PLAN_UNTRIED : PLAN_TRIED))
			plan->n_passed++;
	}
	return piece;
}

/* ---- the file ---- */

static char *plan_path(const struct each_notes *notes, uint64_t id, char ret[ENTRY_PATH_BYTES])
{
	snprintf(ret, ENTRY_PATH_BYTES, "%.*s/" EACH_PLAN_PREFIX "%016" PRIx64, PATH_MAX, notes->directory, id);
	return ret;
}

static int write_marks(const struct each_plan *plan, int fd)
{
	for (size_t at = 0; at < plan->n_pieces;) {
		ssize_t n = write(fd, plan->marks + at, plan->n_pieces - at);

		if (n < 0 && errno != EINTR)
			return -errno;
		at += (size_t)MAX(n, 0);
	}
	return 0;
}

/* Other workers learn the id only afterwards, and close(2) has then sent the data to an NFS server. */
int each_plan_write(const struct each_plan *plan, const struct each_notes *notes)
{
	char path[ENTRY_PATH_BYTES];

	if (!plan->n_undone)
		return 0;
	int fd = each_notes_create(notes, plan_path(notes, plan->id, path));

	if (fd < 0)
		return fd;
	int rc = write_marks(plan, fd);

	if (close(fd) < 0 && rc == 0)
		rc = -errno;
	if (rc == 0)
		return 0;
	(void)unlink(path);
	return each_notes_fail(notes->directory, rc);
}

static bool read_marks(struct each_plan *plan, char *path)
{
	size_t at = 0;

	path_refresh(path);
	int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

	if (fd < 0)
		return false;
	while (at < plan->n_pieces) {
		ssize_t n = read(fd, plan->marks + at, plan->n_pieces - at);

		if (n <= 0)
			break;
		at += (size_t)n;
	}
	close(fd);
	return at == plan->n_pieces;
}

bool each_plan_read(struct each_plan *plan, const struct each_notes *notes, uint64_t id, uint32_t n_undone)
{
	char path[ENTRY_PATH_BYTES];

	memset(plan->marks, PLAN_DONE, plan->n_pieces);
	bool is_complete = !n_undone || read_marks(plan, plan_path(notes, id, path));

	each_plan_seal(plan, id);
	if (!is_complete || plan->n_undone != n_undone)
		plan->id = 0;
	return plan->id != 0;
}

void each_plan_remove(const struct each_notes *notes, uint64_t id)
{
	char path[ENTRY_PATH_BYTES];

	(void)unlink(plan_path(notes, id, path));
}
