/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/file_lock/file_range.h"

#include "lib/base/print.h"
#include "lib/file_lock/file_exclusion.h"
#include "lib/file_lock/hidden/byte_range.h"
#include "lib/file_lock/hidden/pool_file.h"
#include "lib/job/batch_job.h"
#include "lib/private.h"
#include "lib/session/files.h"
#include "lib/strerror.h"

#define DIRECTORIES 256u
#define NEED_BITS ((uint64_t)3)
#define PAUSE_MAX_NS (2 * NS_PER_S)
#define PAUSE_DOUBLINGS 12u
#define QUIET_NS (3 * NS_PER_S)

static_assert(PAXSHM_PERMITS_MAX <= RANGE_PERMITS_MAX, "each permit needs bytes of its own");

static thread_local struct range_obstacle obstacle; /* paxshm_strerror() refers to its text */

/* ---- whether a file needs byte-range locks ---- */

/* Returns as pool_file_decide(), and remembers the answer for the file's directory. */
static int decide(const struct paxshm_lock_handle *l, uint64_t period)
{
	static uint64_t known[DIRECTORIES]; /* atomic */
	const struct paxshm_session *s = l->session;
	const char *path = l->file->path;
	uint64_t question = hash_bytes(hash_mix(s->serial) ^ period, path, (size_t)(strrchr(path, '/') - path));
	uint64_t *entry = &known[question % DIRECTORIES];
	uint64_t last = atom_load_relaxed(entry);
	struct lock_service service = files_service(s);

	if ((last & ~NEED_BITS) == (question & ~NEED_BITS))
		return (int)(last & NEED_BITS);
	int rc = pool_file_decide(path, &service, obstacle.why);

	l->file->is_path_refreshed = rc == RANGE_NEEDLESS;
	if (rc == -EHOSTDOWN)
		strerror_set_files_failure(REASON_OTHER, obstacle.why);
	if (rc < 0)
		return rc;
	if (rc == RANGE_UNMARKED) {
		int refusal = files_check_unmarked(s, path);

		if (refusal)
			return refusal;
		rc = RANGE_NEEDLESS;
	}
	atom_store_relaxed(entry, (question & ~NEED_BITS) | (unsigned)rc);
	return rc;
}

static int update_need(const struct paxshm_lock_handle *l)
{
	struct file_exclusion *x = l->file;
	uint64_t period = file_period(l->session);

	if (x->need_period == period && x->need == RANGE_NEEDLESS)
		return 0;
	int rc = decide(l, period);

	if (rc == RANGE_NEEDLESS && pool_file_misses(x->path, l->session->files.user))
		rc = RANGE_NEEDED;
	if (rc < 0)
		return rc;
	x->need = (enum range_need)rc;
	x->need_period = period;
	return 0;
}

/* ---- taking them ---- */

/* The holder of a permit excludes all holders in other services, because no service can count the permits of
 * another. */
static struct range_request request_for(const struct paxshm_lock_handle *l, uint32_t mode)
{
	return (struct range_request){ .path = l->file->path,
				       .service = files_service(l->session),
				       .is_shared = mode != PAXSHM_EX && !l->limit,
				       .permits = l->limit,
				       .permit = l->limit ? permit_number(l->file->second->token) : 0 };
}

/* An acquire yields only in the first half of its timeout, so that it does not time out at a free file. */
static struct range_request request_of_acquire(const struct paxshm_lock_handle *l, const struct paxshm_acquire *how)
{
	struct range_request request = request_for(l, l->file->mode);
	bool is_early = !how->deadline_ns || sys_now_ns() + turn_waited_ns(&l->file->turn) < how->deadline_ns;

	request.turn = &l->file->turn;
	request.has_time = is_early && !(how->flags & (PAXSHM_NOWAIT | FILE_HAS_WAITED));
	return request;
}

static int acquire(struct range_request request, struct range_lock *lock)
{
	int rc = range_lock_acquire(&request, lock, &obstacle);

	if (rc == -EBUSY)
		strerror_set_files_failure(REASON_HELD_ELSEWHERE, obstacle.why);
	else if (rc == -EHOSTDOWN)
		strerror_set_files_failure(REASON_OTHER, obstacle.why);
	return rc;
}

/* Says why a wait is long. An obstacle that may never go away is named even if warnings are silenced. The threads of a
 * process print only one line for a file. */
static void explain(const struct paxshm_lock_handle *l)
{
	static uint64_t last_place;
	char key[ESCAPED_MAX];

	if (turn_waited_ns(&l->file->turn) < QUIET_NS)
		return;
	if (batch_warnings_silenced() && !obstacle.may_last)
		return;
	if (atom_exchange_seq_cst(&last_place, l->partner) != l->partner)
		print_error("paxshm: waiting for %s: %s\n", escape_key(l->key, l->key_len, key), obstacle.why);
}

static int take(struct paxshm_lock_handle *l, const struct paxshm_acquire *how)
{
	struct file_exclusion *x = l->file;
	int rc = acquire(request_of_acquire(l, how), &x->range);

	if (rc)
		return rc;
	turn_end(&x->turn);
	if (range_lock_has_lock_file(&x->range))
		return 0;
	rc = files_check_unmarked(l->session, x->path);
	if (rc)
		(void)range_lock_release(&x->range, true);
	return rc;
}

int file_range_try(struct paxshm_lock_handle *l, const struct paxshm_acquire *how)
{
	struct file_exclusion *x = l->file;

	x->is_path_refreshed = false;
	int rc = update_need(l);

	if (rc == 0 && x->need != RANGE_NEEDLESS) {
		x->is_path_refreshed = false; /* Another service may change the file until this one has its locks. */
		rc = take(l, how);
	}
	if (rc == -EBUSY)
		explain(l);
	if (rc == -ENOLCK)
		return files_refuse_job();
	if (rc == -ENOSPC) /* Callers would interpret this number as a full lock table. */
		return -EDQUOT;
	return rc;
}

/* A writer only tests, because without the keys it could get in the way of a holder of its own service. A reader takes
 * its lock for a moment: that harms nobody, and a test could not tell other readers from a writer. */
bool file_range_is_busy(const struct paxshm_lock_handle *l, const struct paxshm_acquire *how)
{
	struct range_request request = request_of_acquire(l, how);
	struct range_lock trial = { 0 };

	request.only_tests = !request.is_shared;
	bool is_busy = acquire(request, &trial) == -EBUSY;

	(void)range_lock_release(&trial, true);
	if (is_busy)
		explain(l);
	return is_busy;
}

/* Pauses double, so that many waiters leave the server time to grant the lock. */
uint64_t file_range_pause_ns(uint32_t refusals)
{
	uint64_t most_ns = MIN(NS_PER_MS << MIN(refusals, PAUSE_DOUBLINGS), PAUSE_MAX_NS);

	return most_ns - hash_mix(sys_now_ns()) % (most_ns / 2);
}

int file_range_renew(struct paxshm_lock_handle *l, bool has_converted)
{
	struct file_exclusion *x = l->file;

	if (!x->range.holds)
		return 0;
	if (!range_lock_is_held(&x->range))
		atom_store_relaxed(&x->is_lost, true);
	struct range_request request = request_for(l, l->mode);
	bool is_valid = has_converted && handle_state(l) == 0; /* else a holder file stays */
	int rc = range_lock_renew(&request, &x->range, is_valid, &obstacle);

	for (uint32_t refusals = 0; rc == -EBUSY && refusals < FILE_RANGE_REFUSALS; refusals++) {
		nanosleep(&(struct timespec){ .tv_nsec = (long)file_range_pause_ns(refusals) }, NULL);
		rc = range_lock_renew(&request, &x->range, is_valid, &obstacle);
	}
	return rc;
}

/* ---- releasing them ---- */

bool file_range_release(const struct paxshm_lock_handle *l)
{
	struct range_lock *range = &l->file->range;

	turn_end(&l->file->turn);
	return range_lock_release(range, range->holds && handle_state(l) == 0);
}
