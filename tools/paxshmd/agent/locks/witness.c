/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/agent/internal.h"

/* A waiting host acknowledges a grant after this time, unless another command has done so. It then costs a sync. */
#define ACKNOWLEDGE_NS (100 * NS_PER_MS)

static bool has_witness(const struct agent *a)
{
	return a->config.witness.port != 0;
}

/* ---- the answer ---- */

/* Returns whether the fence would pause any program of this host. Any session can take an open gate, so this is false
 * only if all of them have opted out of the fence. */
static bool has_fenced_session(const struct agent *a)
{
	for (uint32_t slot = 1; slot <= a->sessions.high; slot++)
		if (a->state.sessions[slot].state != SESSION_FREE &&
		    !(session_role_flags(a->sessions.roles, slot) & SESSION_KEEPS_RUNNING))
			return true;
	return false;
}

static bool has_lock(const struct witness *w)
{
	return w->locks[LOCK_IS_HERE] || w->locks[LOCK_IS_HANDED_OFF];
}

/* An agent that runs on without a lease is not suspended, and may never reach the voter again. It gives its locks up
 * when the fence has paused their holders for so long that Linux has written their pages back. It does not if ranks on
 * other nodes may still be writing. */
static bool has_given_up(const struct agent *a)
{
	const struct session_roles *roles = a->sessions.roles;

	return a->witness.lapsed_ns >= a->config.host_lease_ns + a->config.host_lease_ns / 4 &&
	       !atom_load_relaxed(&roles->has_paused_launcher);
}

static enum witness_state true_state(const struct agent *a)
{
	const struct witness *w = &a->witness;

	if (!has_lock(w) || w->is_deserted || has_given_up(a) || !has_fenced_session(a))
		return WITNESS_OUTSIDE;
	if (w->has_new_grant || w->locks[LOCK_IS_HANDED_OFF])
		return WITNESS_ENTERING;
	return WITNESS_INSIDE;
}

/* Makes the witness answer with the true state, and records the time after that change in `shown_ns`. The job may have
 * been suspended since this step began, and the voter may have acted on the previous answer meanwhile. So
 * leases_allow_grants() checks the lease against that time, and not against the start of the step. */
static void show(struct agent *a)
{
	struct witness *w = &a->witness;
	enum witness_state state = true_state(a);

	if (w->shown_ns && state == w->shown)
		return;
	w->shown = state;
	w->shown_ns = a->config.show_witness(a->config.context, state);
}

void witness_step_ends(struct agent *a)
{
	if (has_witness(a))
		show(a);
}

/* ---- the locks ---- */

static enum presence presence_of(const struct host_lock *l)
{
	if (!l->key_len || l->name)
		return LOCK_IS_ABSENT;
	if (l->state == HOST_LOCK_DELEGATED && l->queued)
		return LOCK_IS_HANDED_OFF;
	if (host_lock_is_granted(l) || l->sharers)
		return LOCK_IS_HERE;
	return LOCK_IS_ABSENT;
}

void witness_lock_changed(struct agent *a, uint32_t i)
{
	struct witness *w = &a->witness;

	if (!has_witness(a))
		return;
	if (w->presence[i] != LOCK_IS_ABSENT)
		w->locks[w->presence[i]]--;
	w->presence[i] = presence_of(&a->state.locks[i]);
	if (w->presence[i] != LOCK_IS_ABSENT)
		w->locks[w->presence[i]]++;
}

static void note_new_grant(struct agent *a)
{
	a->witness.has_new_grant = true;
	a->witness.acknowledge_ns = MIN(a->witness.acknowledge_ns, a->now_ns + ACKNOWLEDGE_NS);
	show(a);
}

void witness_lock_granted(struct agent *a, uint32_t i)
{
	if (!has_witness(a))
		return;
	witness_lock_changed(a, i);
	note_new_grant(a);
}

void witness_command_applied(struct agent *a)
{
	a->witness.has_new_grant = false;
	a->witness.acknowledge_ns = NEVER;
}

/* The snapshot may have hidden the command that was to acknowledge a grant. */
void witness_snapshot_installed(struct agent *a)
{
	if (a->witness.has_new_grant)
		note_new_grant(a);
}

void witness_take_over(struct agent *a)
{
	a->witness.acknowledge_ns = NEVER;
	if (!has_witness(a))
		return;
	for (uint32_t i = 1; i <= a->state.header->locks_high; i++)
		witness_lock_changed(a, i);
	note_new_grant(a);
}

/* ---- without a lease ---- */

/* Returns whether a program is inside the lock, or could enter it without the agent. */
static bool is_accessible(const struct agent *a, uint32_t i)
{
	const struct host_lock *l = &a->state.locks[i];

	if (l->sharers || l->granting)
		return true;
	if (l->state != HOST_LOCK_DELEGATED)
		return false;
	if (l->mode == LOCK_MODE_EX)
		return gate_owner(gate_word_of(a, i)) != GATE_AGENT;
	return atom_load_acquire(&a->gates.gates[i].share) & SHARE_OPEN || shared_is_held(a, i);
}

/* Returns whether the lease has ended, and no program is inside this host's locks or can enter one. A guest that is cut
 * off cannot release such locks, so the voter must be free to end that guest. A lock with an open gate still counts as
 * used, because a late renewal could let a program in after the voter's last probe. */
static bool is_deserted(const struct agent *a)
{
	if (leases_valid(a) || !has_lock(&a->witness))
		return false;
	for (uint32_t i = 1; i <= a->state.header->locks_high; i++)
		if (a->witness.presence[i] != LOCK_IS_ABSENT && is_accessible(a, i))
			return false;
	return true;
}

/* Counts how long the agent has run without a lease. An agent wakes at least once in each renewal interval, so a much
 * longer gap was a suspension, after which the count begins anew. */
static void count_lapse(struct agent *a)
{
	struct witness *w = &a->witness;
	uint64_t gap_ns = a->now_ns - w->turn_ns;

	w->turn_ns = a->now_ns;
	if (leases_valid(a) || gap_ns > 2 * renewal_ns(a))
		w->lapsed_ns = 0;
	else
		w->lapsed_ns += gap_ns;
}

void witness_lease_renewed(struct agent *a)
{
	if (!has_witness(a))
		return;
	a->witness.is_deserted = false;
	a->witness.lapsed_ns = 0;
	show(a);
}

/* ---- the command ---- */

static bool issue_witness(struct agent *a)
{
	struct command c = { .kind = COMMAND_WITNESS, .witness = a->config.witness, .label = a->config.label };

	return command_issue(a, &c) != 0;
}

/* If the command cannot be issued because too many are in flight, the ACQUIRE that follows cannot be issued either. So
 * the voter never gets an ACQUIRE before the address. */
void witness_introduce(struct agent *a)
{
	uint64_t incarnation = a->state.header->incarnation;

	if (has_witness(a) && a->witness.introduced != incarnation && issue_witness(a))
		a->witness.introduced = incarnation;
}

static bool waits_in_a_queue(const struct agent *a)
{
	for (uint32_t i = 1; i <= a->state.header->locks_high; i++) {
		const struct host_lock *l = &a->state.locks[i];

		if (l->key_len && l->state == HOST_LOCK_ACQUIRING && l->queued)
			return true;
	}
	return false;
}

/* Issues a command only to turn the answer ENTERING into INSIDE. A host that has got one lock may still wait for
 * another. If it is suspended now, the voter can revoke that wait only if the witness answers INSIDE. If the command
 * cannot be issued, other commands are in flight, and any of them has the same effect. */
static void acknowledge(struct agent *a)
{
	if (a->now_ns < a->witness.acknowledge_ns)
		return;
	a->witness.acknowledge_ns = NEVER;
	if (true_state(a) == WITNESS_ENTERING && waits_in_a_queue(a) && issue_witness(a))
		agent_commit(a);
}

void witness_turn(struct agent *a)
{
	a->witness.is_deserted = is_deserted(a);
	count_lapse(a);
	acknowledge(a);
}

uint64_t witness_wake_at(const struct agent *a)
{
	return a->witness.acknowledge_ns;
}
