/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/once/each.h"

#include <sys/mman.h>

#include "lib/base/clock.h"
#include "lib/base/print.h"
#include "lib/job/batch_job.h"
#include "lib/once/each_piece.h"
#include "lib/once/each_survey.h"
#include "lib/once/each_team.h"
#include "lib/once/each_wait.h"
#include "lib/open/open.h"
#include "lib/session/files.h"
#include "lib/strerror.h"

static_assert(PAXSHM_INCOMPLETE == -ENOMSG && PAXSHM_TOO_MANY_FAILURES == -EBADE);

#define NAP_NS (20 * NS_PER_MS) /* paxshm_cancel() ends a pause within this time. */
#define QUICK_NS (50 * NS_PER_MS)
#define BATCH_MAX 8u
#define PAUSE_MIN_NS (2 * NS_PER_MS)
#define PAUSE_MAX_NS (NS_PER_S / 2)

/* A step returns one of these, or an error. The first two are also the results of paxshm_each_next(). */
enum step { STEP_ENDS, STEP_HAS_PIECE, STEP_GOES_ON };

/* A worker and its helpers have this in shared memory. All fields are atomic. */
struct tally {
	uint32_t n_begun, n_failed, failures_in_row;
	int32_t stop; /* All stop with this error, unless it is 0. */
};

/* The cursor has given these pieces to the worker. */
struct batch {
	uint32_t pieces[BATCH_MAX];
	uint32_t n, n_taken;
};

struct paxshm_each {
	paxshm_session *s; /* This is the caller's. The team has the one that serves the keys of files. */
	struct each_list list;
	struct each_notes notes;
	struct each_plan plan;
	struct each_team team;
	struct batch batch;
	struct each_piece current;
	uint64_t begun_ns; /* The last piece began then. */
	struct tally *tally;
	char output[PATH_MAX];  /* This is the output of the piece that was described last. */
	uint64_t idle_since_ns; /* The worker has had no piece since then; 0: it has just had one. */
	uint64_t queued_ns;     /* The same, but this includes its first wait for the turn. */
	bool is_array, has_joined;
	bool has_positions; /* The plan's cursor may have positions left. */
	bool has_piece;     /* The attempt in `current` has not ended. */
	bool has_verdict;   /* The marks of the plan say which pieces are not done. */
	bool probes_locks;  /* The verdict is from paxshm_each_look(), so those pieces may be running. */
};

/* ---- opening and closing ---- */

/* Outside an array, successive runs of a job have the same id, and each_team_join() separates them. Restamping is
 * a run of its own, so that the work which follows it in a script still does the missing pieces. */
static uint64_t identify_run(bool is_array, bool only_restamps)
{
	char name[BATCH_ID_MAX + 1];

	if (is_array)
		batch_array_name(name, sizeof(name));
	else
		batch_job_name(name, sizeof(name));
	return hash_bytes(1u + is_array + 2u * only_restamps, name, strlen(name));
}

static void free_each(struct paxshm_each *e)
{
	if (e->tally != MAP_FAILED)
		munmap(e->tally, sizeof(*e->tally));
	each_plan_release(&e->plan);
	each_notes_release(&e->notes);
	each_list_release(&e->list);
	free(e);
}

int paxshm_each_new(const struct paxshm_each_options *options, enum once_mode mode, paxshm_each **ret_each)
{
	struct paxshm_each *e = calloc(1, sizeof(*e));

	if (!e)
		return open_refuse(-ENOMEM, "out of memory");
	e->tally = mmap(nullptr, sizeof(*e->tally), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	int rc = each_list_init(&e->list, options, mode);

	if (rc == 0 && (e->tally == MAP_FAILED || each_plan_init(&e->plan, e->list.n_pieces) < 0))
		rc = open_refuse(-ENOMEM, "out of memory");
	if (rc < 0) {
		free_each(e);
		return rc;
	}
	e->is_array = batch_job_in_array();
	each_notes_init(&e->notes, &e->list, identify_run(e->is_array, each_list_only_restamps(&e->list)));
	each_team_init(&e->team, &e->notes);
	*ret_each = e;
	return 0;
}

void paxshm_each_attach(paxshm_each *each, paxshm_session *s)
{
	each->s = s;
}

int paxshm_each_open(paxshm_session *s, const struct paxshm_each_options *options, paxshm_each **ret_each)
{
	struct paxshm_acquire how = PAXSHM_INIT(how);
	enum once_mode mode;
	int rc = session_check(s);

	open_clear_reason();
	if (rc < 0)
		return open_refuse(rc, "%s", paxshm_strerror(rc));
	if (!options || options->size < sizeof(*options) || !ret_each)
		return open_refuse(-EINVAL, "an argument is NULL, or the options lack PAXSHM_INIT");
	how.flags = options->flags & (PAXSHM_ONCE_CLEAN | PAXSHM_ONCE_RESUME);
	if (options->flags & ~(how.flags | PAXSHM_EACH_LEAVE) || once_split_options(&how, &how, &mode) < 0)
		return open_refuse(-EINVAL, "the flags are unknown, or ask both to clean and to resume");
	rc = paxshm_each_new(options, mode, ret_each);
	if (rc == 0)
		paxshm_each_attach(*ret_each, s);
	return rc;
}

/* The parent keeps its locks, and its membership stands for the helpers. */
void paxshm_each_help(paxshm_each *each, paxshm_session *s)
{
	each->s = s;
	each->team.s = nullptr;
	each->team.members = each->team.run = each->team.stay = nullptr;
}

static int check(const struct paxshm_each *e)
{
	if (!e)
		return -EINVAL;
	return e->s ? session_check(e->s) : 0;
}

static void free_once(struct paxshm_each *e)
{
	paxshm_once_free(e->current.once);
	e->current.once = nullptr;
}

int paxshm_each_close(paxshm_each *each)
{
	if (!each)
		return 0;
	int rc = check(each);

	if (rc < 0)
		return rc;
	if (each->has_piece)
		rc = paxshm_each_abandon(each, PAXSHM_PIECE_KILLED);
	free_once(each);
	each_team_leave(&each->team);
	free_each(each);
	return rc;
}

/* ---- the end of an attempt ---- */

static void count_failure(const struct paxshm_each *e)
{
	uint32_t most = e->list.options.max_failures;

	atom_add_seq_cst(&e->tally->n_failed, 1u);
	atom_add_seq_cst(&e->tally->failures_in_row, 1u);
	if (most && atom_load_relaxed(&e->tally->failures_in_row) >= most)
		atom_store_relaxed(&e->tally->stop, PAXSHM_TOO_MANY_FAILURES);
}

void paxshm_each_stop(paxshm_each *each)
{
	atom_store_relaxed(&each->tally->stop, -ECANCELED);
}

/* The note counts an attempt when it begins, so a killed one needs no change there, and a cancelled one is taken
 * off. */
int paxshm_each_record(paxshm_each *each, uint32_t ending)
{
	each->has_piece = false;
	if (ending == PAXSHM_PIECE_DONE) {
		atom_store_relaxed(&each->tally->failures_in_row, 0u);
		each_notes_remove(&each->notes, each->current.piece);
		return 0;
	}
	if (ending == PAXSHM_PIECE_CANCELLED) {
		int count = each_notes_count(&each->notes, each->current.piece, -1);

		return MIN(count, 0);
	}
	count_failure(each);
	if (ending == PAXSHM_PIECE_FAILED)
		return each_notes_give_up(&each->notes, each->current.piece);
	return 0;
}

static bool has_lost_lock(int rc)
{
	return rc == -ESTALE || rc == -ENETUNREACH || rc == -ENOTCONN;
}

/* Takes the result of once_finish() for work that has succeeded, and returns how the attempt has ended. */
static uint32_t ending_after_success(int rc)
{
	if (rc == 0)
		return PAXSHM_PIECE_DONE;
	if (has_lost_lock(rc))
		return PAXSHM_PIECE_KILLED;
	return PAXSHM_PIECE_FAILED;
}

int paxshm_each_done(paxshm_each *each)
{
	int rc = check(each);

	if (rc < 0)
		return rc;
	if (!each->has_piece)
		return -EINVAL;
	rc = once_finish(each->current.once, ONCE_SUCCEEDED);
	int recorded = paxshm_each_record(each, ending_after_success(rc));

	free_once(each);
	if (rc == -ENOSPC)
		strerror_set_session_limit(SESSION_LIMIT_DISK);
	return rc < 0 ? rc : recorded;
}

/* A failure without the lock counts as a kill, because the work may have failed only because it had lost the lock. */
int paxshm_each_abandon(paxshm_each *each, uint32_t ending)
{
	bool is_valid = ending >= PAXSHM_PIECE_FAILED && ending <= PAXSHM_PIECE_CANCELLED;
	int rc = check(each);

	if (rc < 0)
		return rc;
	if (!each->has_piece || !is_valid)
		return -EINVAL;
	rc = once_finish(each->current.once, ONCE_FAILED);
	if (has_lost_lock(rc) && ending == PAXSHM_PIECE_FAILED)
		ending = PAXSHM_PIECE_KILLED;
	rc = paxshm_each_record(each, ending);
	free_once(each);
	return rc;
}

/* ---- taking pieces ---- */

static int must_stop(const struct paxshm_each *e, struct wait_limit limit)
{
	int rc = atom_load_relaxed(&e->tally->stop);

	if (rc < 0)
		return rc;
	return wait_limit_over(limit);
}

/* Returns as each_piece_try(). */
static int try_piece(struct paxshm_each *e, uint32_t piece)
{
	int result = each_piece_try(&e->current, &e->notes, e->team.s, piece);

	if (result == TRY_REFUSED)
		count_failure(e);
	return result;
}

/* A step of the cursor costs a sync in a pool, so quick pieces are taken in batches. Each gets its note at once, which
 * lets idle workers take it if an earlier one turns out to be slow. */
static int reserve_batch(struct paxshm_each *e)
{
	bool was_quick = sys_now_ns() - e->begun_ns < QUICK_NS;
	uint32_t size = was_quick ? BATCH_MAX : 1;
	uint32_t first;
	int rc = each_team_advance(&e->team, e->plan.id, size, &first);

	e->batch.n = e->batch.n_taken = 0;
	if (rc < 0 || first == UINT32_MAX)
		return rc;
	for (uint32_t position = first; position < e->plan.n_undone && e->batch.n < size; position++)
		e->batch.pieces[e->batch.n++] = each_plan_piece(&e->plan, position);
	for (uint32_t i = 1; rc >= 0 && i < e->batch.n; i++)
		rc = each_notes_count(&e->notes, e->batch.pieces[i], 0);
	atom_store_relaxed(&e->tally->n_begun, e->list.n_pieces - e->plan.n_undone + MIN(first + 1, e->plan.n_undone));
	return MIN(rc, 0);
}

static int take_from_cursor(struct paxshm_each *e)
{
	int rc = 0;

	if (e->batch.n_taken >= e->batch.n)
		rc = reserve_batch(e);
	if (rc < 0)
		return rc;
	e->has_positions = e->batch.n > 0;
	if (!e->has_positions)
		return STEP_GOES_ON;
	rc = try_piece(e, e->batch.pieces[e->batch.n_taken++]);
	if (rc < 0)
		return rc;
	return rc == TRY_BEGUN ? STEP_HAS_PIECE : STEP_GOES_ON;
}

/* Returns as each_piece_try(). A piece whose holder is known costs no file operation. */
static int try_unless_held(struct paxshm_each *e, uint32_t piece, struct wait_limit limit)
{
	int rc = must_stop(e, limit);

	if (rc < 0)
		return rc;
	if (each_piece_has_holder(&e->list, e->team.s, piece))
		return TRY_BUSY;
	return try_piece(e, piece);
}

/* Tries the pieces that have notes. Returns TRY_BEGUN, TRY_BUSY if any must be awaited, TRY_DONE, or an error. */
static int watch_tried_pieces(struct paxshm_each *e, struct wait_limit limit)
{
	int overall = TRY_DONE;
	bool waits_for_ever = limit.deadline_ns == NEVER;

	limit.deadline_ns = NEVER; /* Otherwise a short deadline would never let it reach the last pieces. */
	for (size_t i = 0; i < e->notes.n_listed; i++) {
		uint32_t piece = e->notes.listed[i].piece;
		bool is_seen = i > 0 && e->notes.listed[i - 1].piece == piece;

		if (is_seen || each_notes_history(&e->notes, piece).is_given_up)
			continue;
		int result = try_unless_held(e, piece, limit);

		if (result < 0 || result == TRY_BEGUN)
			return result;
		if (result != TRY_BUSY)
			continue;
		if (waits_for_ever && each_wait_refuse_own_lock(&e->list, e->team.s, piece) < 0)
			return -EDEADLK;
		if (overall != TRY_BUSY) /* This costs file operations, so only the first busy piece gets it. */
			each_wait_explain(&e->notes, e->team.s, e->plan.id, piece, sys_now_ns() - e->queued_ns);
		overall = TRY_BUSY;
	}
	return overall;
}

/* ---- the turn ---- */

/* The pause grows with the wait, so that short pieces end without delay and long ones cost little. */
static int pause_while_idle(struct paxshm_each *e, struct wait_limit limit)
{
	uint64_t now_ns = sys_now_ns();

	if (!e->idle_since_ns)
		e->idle_since_ns = now_ns;
	uint64_t end_ns = now_ns + MIN(MAX((now_ns - e->idle_since_ns) / 4, PAUSE_MIN_NS), PAUSE_MAX_NS);

	for (;;) {
		int rc = wait_limit_over(limit);

		if (rc < 0)
			return rc;
		if (now_ns >= end_ns)
			return STEP_GOES_ON;
		struct timespec nap = timespec_of(MIN(end_ns - now_ns, NAP_NS));

		if (nanosleep(&nap, nullptr) < 0 && limit.interrupted)
			*limit.interrupted = true;
		now_ns = sys_now_ns();
	}
}

static void adopt_plan(struct paxshm_each *e)
{
	e->has_positions = e->plan.n_undone > 0;
	e->batch = (struct batch){};
	atom_store_relaxed(&e->tally->n_begun, e->list.n_pieces - e->plan.n_undone);
}

static void remove_notes_of_done_pieces(const struct paxshm_each *e)
{
	for (size_t i = 0; i < e->notes.n_listed; i++) {
		uint32_t piece = e->notes.listed[i].piece;

		if (e->plan.marks[piece] == PLAN_DONE && (i == 0 || e->notes.listed[i - 1].piece != piece))
			each_notes_remove(&e->notes, piece);
	}
}

/* An output that vanishes whenever it was made would keep the run going for ever. Such a piece has no note. */
static int give_up_vanishing_pieces(struct paxshm_each *e)
{
	for (uint32_t piece = 0; piece < e->plan.n_pieces; piece++) {
		if (e->plan.marks[piece] != PLAN_UNTRIED)
			continue;
		print_error("paxshm: %s: this output keeps vanishing, or its input keeps changing\n",
			    each_list_output(&e->list, piece, e->output));
		int rc = each_notes_give_up(&e->notes, piece);

		if (rc < 0)
			return rc;
	}
	return each_notes_list(&e->notes);
}

/* Stops the command `true` if a piece has partial output. That shows that the outputs are real results, so the missing
 * ones must not be replaced with empty markers. */
static int refuse_markers_among_results(struct paxshm_each *e)
{
	if (e->list.mode != ONCE_ACCEPT || each_list_only_restamps(&e->list))
		return 0;
	for (uint32_t piece = 0; piece < e->plan.n_pieces; piece++)
		if (e->plan.marks[piece] != PLAN_DONE && each_piece_tell_if_partial(&e->list, e->team.s, piece))
			return EACH_HAS_PARTIAL;
	return 0;
}

/* Returns whether the plan's survey began after this worker did. The user may have removed outputs before that. */
static bool is_fresh(const struct paxshm_each *e, struct each_team_plan shared)
{
	return shared.token >= e->team.arrival;
}

/* A check trusts what a fresh plan has found done, if the output is still there. With stamps it does not, because a
 * piece may have changed the input of another. */
static enum each_survey_kind choose_survey(const struct paxshm_each *e, struct each_team_plan old, uint32_t n_checks)
{
	if (n_checks == 0)
		return SURVEY_ALL;
	if (is_fresh(e, old) && !each_list_has_stamps(&e->list))
		return SURVEY_CHECKS_CHANGES;
	return SURVEY_CHECKS_ALL;
}

/* Surveys the outputs, and makes the result this worker's plan, with a new id. */
static int survey(struct paxshm_each *e, enum each_survey_kind kind, struct wait_limit limit)
{
	uint64_t id = 0;
	int rc = each_notes_list(&e->notes);

	if (rc >= 0)
		rc = sys_random(&id, sizeof(id));
	if (rc >= 0)
		rc = each_survey(&e->plan, &e->notes, kind, limit);
	if (rc >= 0)
		rc = refuse_markers_among_results(e);
	if (rc < 0)
		return rc;
	each_plan_seal(&e->plan, id | 1);
	remove_notes_of_done_pieces(e);
	return 0;
}

/* Replaces *shared with the result of a new survey. A plan that keeps marks of the old one is only as fresh as that. */
static int make_plan(struct paxshm_each *e, struct each_team_plan *shared, uint32_t n_checks, struct wait_limit limit)
{
	struct each_team_plan old = *shared;
	enum each_survey_kind kind = choose_survey(e, old, n_checks);
	uint64_t token = kind == SURVEY_CHECKS_CHANGES ? old.token : e->team.token;

	e->has_positions = false;
	int rc = survey(e, kind, limit);

	if (rc == 0 && n_checks >= EACH_ATTEMPTS)
		rc = give_up_vanishing_pieces(e);
	if (rc < 0)
		return rc;
	*shared = (struct each_team_plan){ e->plan.id, token, e->plan.n_undone, n_checks };
	rc = each_plan_write(&e->plan, &e->notes);
	if (rc == 0)
		rc = each_team_publish(&e->team, *shared, old);
	if (rc < 0)
		return rc;
	adopt_plan(e);
	return 0;
}

/* Gets the team's plan, and lists the notes. Returns 1 if that plan is new to this worker, 0, or an error. */
static int get_plan(struct paxshm_each *e, struct each_team_plan *ret_shared, struct wait_limit limit)
{
	int rc = each_team_read_plan(&e->team, ret_shared);

	if (rc < 0)
		return rc;
	if (ret_shared->id && ret_shared->id == e->plan.id)
		return each_notes_list(&e->notes);
	if (ret_shared->id && each_plan_read(&e->plan, &e->notes, ret_shared->id, ret_shared->n_undone)) {
		adopt_plan(e);
		rc = each_notes_list(&e->notes);
	} else {
		rc = make_plan(e, ret_shared, 0, limit);
	}
	return rc < 0 ? rc : 1;
}

/* Returns whether the plan leaves nothing for this run. */
static bool is_final(const struct paxshm_each *e, struct each_team_plan shared)
{
	if (!is_fresh(e, shared))
		return false;
	for (uint32_t piece = 0; e->plan.n_undone && piece < e->plan.n_pieces; piece++)
		if (e->plan.marks[piece] != PLAN_DONE && !each_notes_history(&e->notes, piece).is_given_up)
			return false;
	return true;
}

static int conclude(struct paxshm_each *e)
{
	e->has_verdict = true;
	return e->plan.n_undone ? PAXSHM_INCOMPLETE : STEP_ENDS;
}

/* The worker keeps the turn while it pauses, so that only one idle worker watches at a time. */
static int use_turn(struct paxshm_each *e, bool only_plans, struct wait_limit limit)
{
	struct each_team_plan shared;
	int rc = get_plan(e, &shared, limit);

	if (rc < 0)
		return rc;
	if (is_final(e, shared))
		return conclude(e);
	bool is_new_plan = rc == 1;

	if (is_new_plan || only_plans)
		return STEP_GOES_ON;
	int tried = watch_tried_pieces(e, limit);

	if (tried < 0)
		return tried;
	if (tried == TRY_BEGUN)
		return STEP_HAS_PIECE;
	if (tried == TRY_BUSY && e->list.options.flags & PAXSHM_EACH_LEAVE && !each_team_stays(&e->team))
		return STEP_ENDS;
	if (tried == TRY_DONE) { /* No piece seems to be left, which a new survey must confirm. */
		uint32_t n_checks = is_fresh(e, shared) ? shared.n_checks + 1 : 1;

		rc = make_plan(e, &shared, n_checks, limit);
		if (rc < 0)
			return rc;
	}
	if (is_final(e, shared))
		return conclude(e);
	return pause_while_idle(e, limit);
}

/* ---- the worker's loop ---- */

/* Finds the session that serves the keys of files, unless the team has it already. */
static int enter_files(struct paxshm_each *e, struct wait_limit limit)
{
	paxshm_session *s = e->s;

	if (e->team.s)
		return 0;
	int rc = files_route(&s, "/", 1, &limit.deadline_ns);

	if (rc == 0)
		e->team.s = s;
	return rc;
}

static int take_step(struct paxshm_each *e, bool only_plans, struct wait_limit limit)
{
	int rc = enter_files(e, limit);

	if (rc == 0 && !e->has_joined)
		rc = each_team_join(&e->team, e->is_array, limit);
	if (rc < 0)
		return rc;
	e->has_joined = true;
	if (e->has_positions)
		return take_from_cursor(e);
	if (!e->queued_ns)
		e->queued_ns = sys_now_ns();
	rc = each_team_take_turn(&e->team, limit);
	if (rc < 0)
		return rc;
	rc = use_turn(e, only_plans, limit);
	each_team_end_turn(&e->team);
	return rc;
}

/* A worker outlasts an outage of its lock service, the loss of its turn, and an agent that is slow to answer, as after
 * a suspension of the job. */
static bool is_passing(const struct paxshm_each *e, int rc)
{
	if (rc == -ENOTCONN)
		return e->team.s && !session_poll_ended(e->team.s);
	return rc == -ENETUNREACH || rc == -ESTALE || rc == -EAGAIN;
}

static int take_steps(struct paxshm_each *e, bool only_plans, uint64_t deadline_ns)
{
	bool interrupted = false;
	struct wait_limit limit = session_wait_limit(e->s, deadline_ns ? deadline_ns : NEVER, &interrupted);

	e->has_verdict = e->probes_locks = false;
	if (!e->list.n_pieces)
		return conclude(e);
	limit.outwaits_agent = true;
	for (;;) {
		int rc = atom_load_relaxed(&e->tally->stop);

		if (rc == 0)
			rc = take_step(e, only_plans, limit);
		if (rc == STEP_GOES_ON && only_plans)
			return rc;
		if (is_passing(e, rc))
			rc = pause_while_idle(e, limit);
		if (rc != STEP_GOES_ON)
			return rc;
		rc = wait_limit_over(limit);
		if (rc < 0)
			return rc;
	}
}

int paxshm_each_prepare(paxshm_each *each)
{
	int rc = take_steps(each, true, 0);

	return rc == STEP_GOES_ON ? 1 : rc;
}

static void describe(struct paxshm_each *e, uint32_t piece, uint32_t state, struct paxshm_piece *ret)
{
	*ret = (struct paxshm_piece){ .size = sizeof(*ret),
				      .state = state,
				      .index = e->list.indexes[piece],
				      .number = piece + 1,
				      .item = each_list_item(&e->list, piece),
				      .output = each_list_output(&e->list, piece, e->output) };
}

int paxshm_each_next(paxshm_each *each, uint64_t deadline_ns, struct paxshm_piece *ret_piece)
{
	int rc = check(each);

	if (rc < 0)
		return rc;
	if (!ret_piece || ret_piece->size < sizeof(*ret_piece))
		return -EINVAL;
	if (each->has_piece)
		rc = paxshm_each_abandon(each, PAXSHM_PIECE_FAILED);
	if (rc < 0)
		return rc;
	free_once(each);
	rc = take_steps(each, false, deadline_ns);
	if (rc != STEP_HAS_PIECE)
		return rc;
	each_team_stop_staying(&each->team);
	each->has_piece = true;
	each->begun_ns = sys_now_ns();
	each->idle_since_ns = each->queued_ns = 0;
	describe(each, each->current.piece, PAXSHM_PIECE_RUNNING, ret_piece);
	return 1;
}

paxshm_once *paxshm_each_once(const paxshm_each *each)
{
	return each->current.once;
}

const struct paxshm_grant *paxshm_each_grant(const paxshm_each *each)
{
	return &each->current.grant;
}

struct each_progress paxshm_each_progress(const paxshm_each *each)
{
	return (struct each_progress){ .n_pieces = each->list.n_pieces,
				       .n_begun = atom_load_relaxed(&each->tally->n_begun),
				       .n_failed = atom_load_relaxed(&each->tally->n_failed) };
}

/* ---- the pieces that are not done ---- */

/* This replaces the worker's plan with a private one, so a later paxshm_each_next() fetches the team's again. */
int paxshm_each_look(paxshm_each *each)
{
	bool interrupted = false;
	struct wait_limit limit = { .deadline_ns = NEVER };
	int rc = check(each);

	if (rc < 0)
		return rc;
	if (each->has_piece)
		return -EBUSY;
	if (each->s)
		limit = session_wait_limit(each->s, NEVER, &interrupted);
	each->has_positions = each->has_verdict = false;
	if (each->list.n_pieces)
		rc = each_notes_list_all_users(&each->notes);
	if (rc >= 0)
		rc = each_survey(&each->plan, &each->notes, SURVEY_ALL, limit);
	if (rc < 0)
		return rc;
	each_plan_seal(&each->plan, 0);
	each->has_verdict = each->probes_locks = true;
	return (int)each->plan.n_undone;
}

/* Returns the state of a piece that is not done, or an error. If a note says that the piece may be running, its lock
 * decides. Without a session, or without the permission to take that lock, it counts as running. */
static int find_state(struct paxshm_each *e, uint32_t piece)
{
	struct each_history history = each_notes_history(&e->notes, piece);

	if (e->probes_locks && history.may_be_running) {
		int rc = e->s ? each_piece_is_locked(&e->list, e->s, piece) : 1;

		if (wait_limit_ended(rc) || rc == -ENOTCONN || rc == -ENETUNREACH)
			return rc;
		if (rc != 0)
			return PAXSHM_PIECE_RUNNING;
	}
	return history.has_failed ? PAXSHM_PIECE_FAILED : PAXSHM_PIECE_MISSING;
}

int paxshm_each_next_undone(paxshm_each *each, uint32_t *cursor, struct paxshm_piece *ret_piece)
{
	int rc = check(each);

	if (rc < 0)
		return rc;
	if (!each->has_verdict || !cursor || !ret_piece || ret_piece->size < sizeof(*ret_piece))
		return -EINVAL;
	while (*cursor < each->plan.n_pieces && each->plan.marks[*cursor] == PLAN_DONE)
		++*cursor;
	if (*cursor >= each->plan.n_pieces)
		return 0;
	int state = find_state(each, *cursor);

	if (state < 0)
		return state;
	describe(each, (*cursor)++, (uint32_t)state, ret_piece);
	return 1;
}
