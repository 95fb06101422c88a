/* SPDX-License-Identifier: Apache-2.0 */
/*
 * queue PIECES: any number of workers share the work of creating pieces/0, pieces/1 and so on, in an existing
 * directory. A worker exits with 0 only when all pieces are done.
 *
 * A counter spreads the workers over the pieces, but only the files say what is done. So no piece is missed if a worker
 * is killed or requeued, or if an interrupted run has left its counter in the pool.
 */
#include <err.h>
#include <errno.h>
#include <inttypes.h>
#include <paxshm.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int check(int rc, const char *what)
{
	if (rc < 0)
		errx(1, "%s: %s", what, paxshm_strerror(rc));
	return rc;
}

/* Your computation goes here. It must overwrite whatever a killed worker has left. */
static void compute(int64_t piece, const char *path)
{
	FILE *f = fopen(path, "w");

	if (!f || fprintf(f, "%" PRId64 "\n", piece * piece) < 0 || fclose(f))
		err(1, "%s", path);
}

/* Does the piece unless it is done. If another worker has it, PAXSHM_NOWAIT skips the piece instead of waiting. */
static void work_on(paxshm_session *s, int64_t piece, uint32_t flags)
{
	struct paxshm_acquire how = PAXSHM_INIT(how);
	paxshm_once *once;
	char path[32];

	how.flags = flags;
	snprintf(path, sizeof(path), "pieces/%" PRId64, piece);
	int rc = paxshm_once_begin(s, path, &how, NULL, &once);
	if (rc == -EBUSY || check(rc, path) == 0)
		return;
	compute(piece, path);
	check(paxshm_once_end(once, 1), path);
	puts(path);
}

int main(int argc, char **argv)
{
	int64_t piece, pieces = argc == 2 ? strtoll(argv[1], NULL, 10) : 0;
	char key[PAXSHM_FILE_KEY_BYTES];
	paxshm_lock_handle *counter;
	paxshm_session *s;
	int rc;

	if (pieces < 1)
		errx(2, "usage: queue PIECES");
	if (paxshm_open(&s, NULL) < 0)
		errx(1, "%s", paxshm_open_reason());

	/* The first worker creates the counter. Its key is a path, so each directory has its own counter. */
	check(paxshm_file_key("pieces", key), "pieces");
	check(paxshm_lock_ref(s, key, strlen(key), &counter), "create a handle");
	check(paxshm_lock_acquire(counter, NULL, NULL), "lock");
	check(paxshm_lock_init_value(counter, "0", 1), "create the counter");
	check(paxshm_lock_release(counter), "unlock");

	while ((rc = paxshm_count(s, key, strlen(key), 1, 0, &piece)) == 0 && piece < pieces)
		work_on(s, piece, PAXSHM_NOWAIT);
	if (rc != -ENODATA && rc != -ECONNRESET) /* an erased counter or a lost number does no harm */
		check(rc, "count");

	/* The workers share the abandoned pieces, and then wait for those in progress. */
	for (piece = 0; piece < pieces; piece++)
		work_on(s, piece, PAXSHM_NOWAIT);
	for (piece = 0; piece < pieces; piece++)
		work_on(s, piece, 0);

	/* A pool would keep the counter forever. */
	check(paxshm_lock_acquire(counter, NULL, NULL), "lock");
	check(paxshm_lock_set_value(counter, "", 0), "erase the counter");
	check(paxshm_lock_release(counter), "unlock");
	paxshm_close(s);
}
