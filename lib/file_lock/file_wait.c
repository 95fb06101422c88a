/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/file_lock/file_wait.h"

#include "lib/key/lock_key.h"
#include "shm/interrupt.h"

/* Returns as session_wait_over(). A deadline during the pause ends it with 0, which allows one more try. */
static int sleep_until(struct paxshm_session *s, uint64_t until_ns, struct wait_limit wait_limit)
{
	uint32_t turn = atom_load_seq_cst(&s->turn); /* paxshm_cancel() changes it */
	int rc = session_wait_over(s, wait_limit);

	if (rc)
		return rc;
	until_ns = MIN(until_ns, wait_limit.deadline_ns);
	do {
		interrupt_futex_wait(&s->turn, turn, until_ns, wait_limit.interrupted);
		turn = atom_load_seq_cst(&s->turn);
		rc = session_wait_over(s, wait_limit);
	} while (rc == 0 && sys_now_ns() < until_ns);
	return rc == -ETIMEDOUT ? 0 : rc;
}

/* Returns the result of the present step, or LOCAL_WAIT_ASK if an asynchronous acquire would have to wait. */
static int carry_out(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, struct wait_limit wait_limit,
		     struct paxshm_grant *got)
{
	const struct file_step *step = &l->file->step;

	if (step->kind != FILE_ASK) {
		if (how->flags & PAXSHM_ASYNC)
			return LOCAL_WAIT_ASK;
		return sleep_until(l->session, step->until_ns, wait_limit);
	}
	struct paxshm_acquire options = file_sequence_options(l, how);
	uint64_t *stamps = step->key == l ? got->stamp_ns : NULL;

	return lock_take_key(step->key, &options, l->file->mode, step->by_agent, wait_limit, &got->holder, stamps);
}

static bool has_ended(const struct file_step *step)
{
	return step->kind == FILE_HELD || step->kind == FILE_FAILED;
}

int file_wait_acquire(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, struct wait_limit wait_limit,
		      struct paxshm_grant *got)
{
	const struct file_step *step = &l->file->step;

	while (!has_ended(step)) {
		int result = carry_out(l, how, wait_limit, got);

		if (result == LOCAL_WAIT_ASK) {
			file_sequence_give_back(l);
			return LOCAL_WAIT_ASK;
		}
		file_sequence_step(l, how, result);
	}
	return step->error;
}

int file_wait_first_key(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, struct wait_limit wait_limit,
			struct paxshm_grant *got)
{
	file_sequence_step(l, how, carry_out(l, how, wait_limit, got));
	return l->file->step.error;
}

int file_wait_rest(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, struct wait_limit wait_limit,
		   struct link_key **links_of_call, struct paxshm_grant *got)
{
	const struct file_step *step = &l->file->step;

	l->file->links_of_call = links_of_call;
	while (!has_ended(step) && step->kind != FILE_BEGIN_ANEW)
		file_sequence_step(l, how, carry_out(l, how, wait_limit, got));
	l->file->links_of_call = NULL;
	if (has_ended(step))
		return step->error;
	file_sequence_give_back(l);
	return -EAGAIN;
}
