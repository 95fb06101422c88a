/* SPDX-License-Identifier: Apache-2.0 */
#include "shm/gate/gate_wait.h"

#include <errno.h>

#include "lib/base/base.h"
#include "shm/interrupt.h"
#include "shm/sys.h"

#define SPIN_TURNS 2048u /* upper limit; sys_spin_while() spins less if recent spins have failed */

/* 0: keep waiting; otherwise why the wait ends. */
static int over(const struct gate_wait_limit *wait_limit, uint64_t *ret_until_ns)
{
	uint64_t now_ns = sys_now_ns();

	if (wait_limit->cancels && atom_load_seq_cst(wait_limit->cancels) != wait_limit->cancels_seen)
		return -ECANCELED;
	if (wait_limit->interrupted && *wait_limit->interrupted)
		return -EINTR;
	if (now_ns >= wait_limit->deadline_ns)
		return -ETIMEDOUT;
	if (wait_limit->serial) {
		/* This record was pushed, then the serial is read. The agent changes the serial, then looks for
		 * waiters. So at least one of the two sees the other. */
		atom_fence_seq_cst();
		if (atom_load_acquire(wait_limit->serial) != wait_limit->serial_seen)
			return -ENOENT;
	}
	if (wait_limit->look_ns && !*wait_limit->look_ns)
		*wait_limit->look_ns = now_ns + GATE_WAIT_NS;
	*ret_until_ns =
		MIN(wait_limit->look_ns ? *wait_limit->look_ns : now_ns + GATE_WAIT_NS, wait_limit->deadline_ns);
	return 0;
}

int gate_leave(const struct gate_view *v, struct gate_place *p, int why)
{
	enum gate_next next;

	if (!p->stands)
		return why;
	do
		next = gate_cancel(v, p);
	while (next == GATE_AGAIN);
	p->stands = false;
	if (next == GATE_MINE)
		return 0;
	return next == GATE_LOST ? -ESTALE : why;
}

/* Sleeps until rung. 0; GATE_WAIT_LOOK; or the wait is over. */
static int sleep_on(const struct gate_view *v, const struct gate_place *p, const struct gate_wait_limit *wait_limit)
{
	uint64_t until_ns = 0;
	/* This check follows the read of the bell. A cancel changes its word and then rings, so it cannot be missed. */
	int rc = over(wait_limit, &until_ns);

	if (wait_limit->slept_ns && !*wait_limit->slept_ns)
		*wait_limit->slept_ns = sys_now_ns();
	if (rc == 0 && interrupt_futex_wait(&v->records[p->record].bell, p->value, until_ns, wait_limit->interrupted) ==
			       -ETIMEDOUT)
		rc = until_ns == wait_limit->deadline_ns ? -ETIMEDOUT : GATE_WAIT_LOOK;
	return rc;
}

static int arrive(const struct gate_view *v, struct gate_place *p)
{
	enum gate_next next;

	do
		next = gate_arrive(v, p, sys_coarse_ns());
	while (next == GATE_AGAIN);
	p->stands = next == GATE_WAITS || next == GATE_TELL;
	switch (next) {
	case GATE_MINE: return 0;
	case GATE_TELL: return GATE_WAIT_TELL;
	case GATE_BUSY: return -EBUSY;
	case GATE_LOST: return -ESTALE;
	default: return 0;
	}
}

/* Spins on the word or the bell, and returns true if it has changed. */
static bool spin(const struct gate_view *v, struct gate_place *p)
{
	if (p->watches) {
		p->seen = p->word;
		return sys_spin_while64(&v->gates[p->gate].word, &p->seen, SPIN_TURNS);
	}
	return sys_spin_while(&v->records[p->record].bell, p->value, SPIN_TURNS);
}

int gate_wait(const struct gate_view *v, struct gate_place *p, const struct gate_wait_limit *wait_limit)
{
	bool sleep = false;

	for (;;) {
		if (!p->stands) {
			int rc = arrive(v, p);
			if (rc || !p->stands)
				return rc;
		}
		int rc = 0;
		switch (gate_look(v, p, sleep)) {
		case GATE_MINE: p->stands = false; return 0;
		case GATE_SPIN: sleep = !spin(v, p); break;
		case GATE_SLEEP: rc = sleep_on(v, p, wait_limit); break;
		case GATE_ARRIVE: p->stands = false; break;
		case GATE_LOST: return -ESTALE;
		default: break;
		}
		if (rc > 0)
			return rc;
		if (rc < 0)
			return gate_leave(v, p, rc);
	}
}

int gate_pass_on(const struct gate_view *v, uint32_t gate, uint32_t slot, uint32_t count)
{
	struct gate_pass pass = { .gate = gate, .slot = slot, .count = count };
	bool counted = false;
	/* The coarse clock is enough: the time only limits hand-overs at a closing gate, in milliseconds. */
	uint64_t now_ns = sys_coarse_ns();

	for (;;)
		switch (gate_release(v, &pass, now_ns)) {
		case GATE_WAKE:
			/* The hand-off is counted before the wake, while the gate is still ours. */
			counted = true;
			gate_add_handed(v, gate, 1);
			sys_futex_wake(&v->records[pass.record].bell, 1);
			break;
		case GATE_AGAIN: break;
		case GATE_TELL: return GATE_WAIT_TELL;
		case GATE_LOST: return -ESTALE;
		default:
			if (pass.chosen && !counted)
				gate_add_handed(v, gate, 1);
			return 0;
		}
}

void gate_ring(const struct gate_view *v, uint32_t record)
{
	atom_add_release(&v->records[record].bell, 1u);
	sys_futex_wake(&v->records[record].bell, 1);
}
