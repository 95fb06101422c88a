/* SPDX-License-Identifier: Apache-2.0 */
/* once: one process does a piece of work, while others on all voters' hosts wait for it in paxshm_once_begin(). It
 * measures the time from the end of the work until the last waiter has returned. The baseline's waiters only need a
 * shared lock, and look at no file. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "bench/harness/case.h"
#include "bench/harness/client.h"
#include "bench/harness/sync.h"
#include "lib/base/print.h"
#include "lib/file/path.h"
#include "lib/file/place.h"
#include "lib/file_lock/hidden/pool_file.h"
#include "lib/job/cluster_kind.h"

#define WAITERS 24u
#define WORK_NS (10 * NS_PER_MS) /* the time for all waiters to queue and fall asleep */
#define LOOK_NS NS_PER_MS
#define DIRECTORY_BYTES (PATH_MAX / 2)

struct once_with {
	const struct bench_cluster *cluster;
	const char *directory;
	bool is_baseline;
};

struct once_shared {
	uint32_t piece; /* the number of the piece that worker 0 has begun last */
	struct {
		uint32_t asked, returned; /* the last piece for which the waiter has done so */
		uint64_t returned_at;
	} waiters[WAITERS];
};

static void once_begin(struct worker *w, const void *with)
{
	const struct once_with *o = with;

	if (client_open(w, o->cluster, -1)) {
		struct client *c = w->own;

		for (unsigned i = w->index; !c->home && i < w->index + c->n; i++)
			c->home = c->session[i % c->n];
	}
}

static const char *path_of(const struct once_with *o, uint32_t piece, char ret[PATH_MAX])
{
	snprintf(ret, PATH_MAX, "%s/%s-%u", o->directory, o->is_baseline ? "lock" : "piece", piece);
	return ret;
}

/* Returns whether all waiters have asked for the piece, or have returned, before the turn was over. */
static bool await_waiters(struct worker *w, uint32_t piece, bool have_returned)
{
	struct once_shared *s = worker_shared(w);

	for (unsigned i = 0; i < WAITERS; i++)
		while (load_acquire(have_returned ? &s->waiters[i].returned : &s->waiters[i].asked) != piece) {
			if (!have_returned && !worker_goes_on(w))
				return false;
			sleep_ns(LOOK_NS);
		}
	return true;
}

static bool do_piece(struct worker *w, const struct once_with *o, paxshm_session *session)
{
	struct once_shared *s = worker_shared(w);
	const struct paxshm_acquire how = client_options();
	uint32_t piece = s->piece + 1;
	uint64_t last_ns = 0;
	char path[PATH_MAX];
	paxshm_once *once = NULL;

	path_of(o, piece, path);
	if (o->is_baseline ? paxshm_lock_with(session, path, &how, NULL) != 0
			   : paxshm_once_begin(session, path, &how, NULL, &once) != 1)
		return false;
	store_release(&s->piece, piece);
	bool counts = await_waiters(w, piece, false);

	sleep_ns(WORK_NS);
	uint64_t done_ns = now_ns();

	if (o->is_baseline ? paxshm_unlock(session, path) : paxshm_once_end(once, 1))
		return false;
	if (!counts || !await_waiters(w, piece, true))
		return true;
	for (unsigned i = 0; i < WAITERS; i++)
		last_ns = MAX(last_ns, s->waiters[i].returned_at);
	worker_record(w, done_ns, last_ns);
	return true;
}

static bool await_piece(struct worker *w, const struct once_with *o, paxshm_session *session)
{
	struct once_shared *s = worker_shared(w);
	struct paxshm_acquire how = client_options();
	uint32_t piece = load_acquire(&s->piece);
	char path[PATH_MAX];
	paxshm_once *once;

	if (piece == s->waiters[w->index - 1].asked)
		return sleep_ns(LOOK_NS), true;
	how.mode = o->is_baseline ? PAXSHM_PR : PAXSHM_EX;
	path_of(o, piece, path);
	store_release(&s->waiters[w->index - 1].asked, piece);
	int rc = o->is_baseline ? paxshm_lock_with(session, path, &how, NULL)
				: paxshm_once_begin(session, path, &how, NULL, &once);

	s->waiters[w->index - 1].returned_at = now_ns();
	store_release(&s->waiters[w->index - 1].returned, piece);
	return rc == 0 && (!o->is_baseline || paxshm_unlock(session, path) == 0);
}

static void once_turn(struct worker *w, const void *with)
{
	const struct client *c = w->own;

	while (c && worker_goes_on(w))
		if (!(w->index ? await_piece : do_piece)(w, with, c->home)) {
			worker_fail(w, "a piece of work has failed, or was done twice");
			return;
		}
}

/* Worker 0 removes the markers. */
static void once_end(struct worker *w, const void *with)
{
	const struct once_shared *s = worker_shared(w);
	char path[PATH_MAX];

	for (uint32_t piece = 1; w->index == 0 && piece <= s->piece; piece++)
		unlink(path_of(with, piece, path));
	client_end(w, with);
}

static struct group_plan once_plan(const struct once_with *with, const char *name)
{
	return (struct group_plan){ .name = name,
				    .n = 1 + WAITERS,
				    .begin = once_begin,
				    .turn = once_turn,
				    .end = once_end,
				    .with = with,
				    .shared_bytes = sizeof(struct once_shared) };
}

/* Returns the directory in which paxbench creates its own. A hidden file outside that would outlast paxbench's cluster,
 * and refuse the user's own locks. On a local disk, it would lie at the top of the user's tree, unless that is /tmp. */
static const char *choose_parent(void)
{
	const char *chosen = getenv("TMPDIR");
	char path[PATH_MAX];

	if (!chosen || path_resolve(chosen, path) < 0 || place_find_mount(path).kind == MOUNT_LOCAL)
		return "/tmp";
	return chosen;
}

/* The outer directory becomes public, which keeps the hidden files in the inner one on a shared file system. */
static bool make_directories(char *outer, char ret_inner[DIRECTORY_BYTES])
{
	return mkdtemp(outer) && print_into(ret_inner, DIRECTORY_BYTES, "%s/markers", outer) &&
	       mkdir(ret_inner, 0700) == 0 && chmod(outer, 01777) == 0;
}

static int run(struct bench *b)
{
	const char *parent = choose_parent();
	char outer[DIRECTORY_BYTES], directory[DIRECTORY_BYTES], pool_file[PATH_MAX];
	struct paxshm_status st;

	if (client_status(b->cluster.socket[0], &st) && cluster_kind(st.cluster) == CLUSTER_OF_JOB) {
		print_error("paxbench: once is skipped: a job would lock its files in your default pool; use --cluster "
			    "3\n");
		return 0;
	}
	snprintf(outer, sizeof(outer), "%s/paxbench-once-XXXXXX", parent);
	if (!make_directories(outer, directory)) {
		int rc = -errno;

		print_error("paxbench: once: cannot create a directory in %s: %s\n", parent, strerror(-rc));
		return rc;
	}
	struct once_with lock = { &b->cluster, directory, true }, once = { &b->cluster, directory, false };
	struct group_plan plans[] = { once_plan(&lock, "shared lock"), once_plan(&once, "last of 24 waiters") };
	struct series *all[] = { series_new(&plans[0]), series_new(&plans[1]) };

	series_measure(all, ARRAY_LEN(all), b->seconds, "once");
	report_latency(&b->report, "once", plans[1].name, "us", all[1],
		       &(struct baseline){ .name = plans[0].name, .part = { all[0] } });
	for (unsigned i = 0; i < ARRAY_LEN(all); i++)
		series_free(all[i]);
	snprintf(pool_file, sizeof(pool_file), "%s/" POOL_FILE, directory);
	unlink(pool_file);
	rmdir(directory);
	rmdir(outer);
	return 0;
}

const struct bench_case case_once = { .name = "once",
				      .what = "from the end of the work until the last of its waiters has returned",
				      .limit = "the same waiters at a shared lock",
				      .run = run };
