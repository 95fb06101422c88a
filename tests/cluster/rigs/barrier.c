/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/cluster/rigs/barrier.h"

#include "lib/session/absent.h"
#include "lib/session/session.h"
#include "shm/table/table.h"

int barrier_catch_up(paxshm_session *s)
{
	struct paxshm_who who = PAXSHM_INIT(who);
	int rc = paxshm_lookup(s, "-", 1, PAXSHM_LINEARIZABLE, &who);

	return rc == -ESRCH ? 0 : rc;
}

bool barrier_is_quiet(paxshm_session *const sessions[], unsigned n, uint64_t *ret_slot)
{
	uint64_t slot = 0;

	for (unsigned i = 0; i < n; i++) {
		const struct tables *t = absent_follow(sessions[i])->tables;
		const struct names *names = tables_names(t);

		/* acquire: pairs with the release in commands_step_ends() */
		if (names && atom_load_acquire(&names->commands_in_flight))
			return false;
		uint64_t applied = atom_load_acquire(&t->agreed.applied);

		if (i && applied != slot)
			return false;
		slot = applied;
	}
	*ret_slot = slot;
	return true;
}

/* Makes two round trips to each agent, and then checks that all hosts are quiet. An agent may send its first answer
 * before it has published the commands for earlier requests and closed sessions. */
static int pass(paxshm_session *const sessions[], unsigned n, uint64_t *ret_slot)
{
	for (unsigned i = 0; i < 2 * n; i++) {
		int rc = barrier_catch_up(sessions[i % n]);

		if (rc)
			return rc;
	}
	return barrier_is_quiet(sessions, n, ret_slot) ? 0 : -EAGAIN;
}

/* Checks twice that the hosts are quiet at the same slot: the first check can miss a command that it has provoked. */
int barrier_try(paxshm_session *const sessions[], unsigned n)
{
	uint64_t first = 0, second = 0;
	int rc = pass(sessions, n, &first);

	if (rc == 0)
		rc = pass(sessions, n, &second);
	return rc == 0 && first != second ? -EAGAIN : rc;
}
