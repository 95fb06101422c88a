/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/each/each_worker.h"

#include "lib/base/clock.h"
#include "lib/session/session.h"

#define NAP_NS (20 * NS_PER_MS) /* paxshm_cancel() ends a pause within this time. */
#define PAUSE_MIN_NS (2 * NS_PER_MS)
#define PAUSE_MAX_NS (NS_PER_S / 2)

int each_worker_check(const struct paxshm_each *e)
{
	if (!e)
		return -EINVAL;
	return e->s ? session_check(e->s) : 0;
}

void each_worker_free_once(struct paxshm_each *e)
{
	paxshm_once_free(e->current.once);
	e->current.once = nullptr;
}

void each_worker_count_failure(const struct paxshm_each *e)
{
	uint32_t most = e->list.options.max_failures;

	atom_add_seq_cst(&e->tally->n_failed, 1u);
	atom_add_seq_cst(&e->tally->failures_in_row, 1u);
	if (most && atom_load_relaxed(&e->tally->failures_in_row) >= most)
		atom_store_relaxed(&e->tally->stop, PAXSHM_TOO_MANY_FAILURES);
}

/* The pause grows with the wait, so that short pieces end without delay and long ones cost little. */
int each_worker_pause(struct paxshm_each *e, struct wait_limit limit)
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

int each_worker_conclude(struct paxshm_each *e)
{
	e->has_verdict = true;
	return e->plan.n_undone ? PAXSHM_INCOMPLETE : STEP_ENDS;
}

void each_worker_describe(struct paxshm_each *e, uint32_t piece, uint32_t state, struct paxshm_piece *ret)
{
	*ret = (struct paxshm_piece){ .size = sizeof(*ret),
				      .state = state,
				      .index = e->list.indexes[piece],
				      .number = piece + 1,
				      .item = each_list_item(&e->list, piece),
				      .output = each_list_output(&e->list, piece, e->output) };
}
