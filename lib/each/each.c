/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/each/each.h"

#include <sys/mman.h>

#include "lib/base/clock.h"
#include "lib/each/each_take.h"
#include "lib/each/each_turn.h"
#include "lib/job/batch_job.h"
#include "lib/open/open.h"
#include "lib/session/files.h"

static_assert(PAXSHM_INCOMPLETE == -ENOMSG && PAXSHM_TOO_MANY_FAILURES == -EBADE);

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

int paxshm_each_close(paxshm_each *each)
{
	if (!each)
		return 0;
	int rc = each_worker_check(each);

	if (rc < 0)
		return rc;
	if (each->has_piece)
		rc = paxshm_each_abandon(each, PAXSHM_PIECE_KILLED);
	each_worker_free_once(each);
	each_team_leave(&each->team);
	free_each(each);
	return rc;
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
		return each_take_from_cursor(e);
	if (!e->queued_ns)
		e->queued_ns = sys_now_ns();
	rc = each_team_take_turn(&e->team, limit);
	if (rc < 0)
		return rc;
	rc = each_turn_use(e, only_plans, limit);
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
		return each_worker_conclude(e);
	limit.outwaits_agent = true;
	for (;;) {
		int rc = atom_load_relaxed(&e->tally->stop);

		if (rc == 0)
			rc = take_step(e, only_plans, limit);
		if (rc == STEP_GOES_ON && only_plans)
			return rc;
		if (is_passing(e, rc))
			rc = each_worker_pause(e, limit);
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

int paxshm_each_next(paxshm_each *each, uint64_t deadline_ns, struct paxshm_piece *ret_piece)
{
	int rc = each_worker_check(each);

	if (rc < 0)
		return rc;
	if (!ret_piece || ret_piece->size < sizeof(*ret_piece))
		return -EINVAL;
	if (each->has_piece)
		rc = paxshm_each_abandon(each, PAXSHM_PIECE_FAILED);
	if (rc < 0)
		return rc;
	each_worker_free_once(each);
	rc = take_steps(each, false, deadline_ns);
	if (rc != STEP_HAS_PIECE)
		return rc;
	each_team_stop_staying(&each->team);
	each->has_piece = true;
	each->begun_ns = sys_now_ns();
	each->idle_since_ns = each->queued_ns = 0;
	each_worker_describe(each, each->current.piece, PAXSHM_PIECE_RUNNING, ret_piece);
	return 1;
}

void paxshm_each_stop(paxshm_each *each)
{
	atom_store_relaxed(&each->tally->stop, -ECANCELED);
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
