/* SPDX-License-Identifier: Apache-2.0 */
/*
 * current_voters: the list of voters that this host uses now, and which hosts are known to have it.
 *
 * The list comes from the log, from a snapshot or from another host. voters.c changes it, and says why that is safe.
 */
#include "tools/paxshmd/agent/internal.h"

struct voter_list agent_current_voters(const struct agent *a)
{
	return a->state.header->voters;
}

/* Returns whether the current list is valid in this era. A later era begins with empty tables, and has to agree on its
 * list again. */
bool voters_agreed_in_era(const struct agent *a)
{
	uint32_t era = era_of(a->state.paxos->promised);

	return !era || in_force(a)->version > era_begin(era);
}

bool voters_known_to(const struct agent *a, uint16_t host)
{
	return a->voters.peers[host].known == in_force(a)->version + 1;
}

bool voters_known_to_majority(const struct agent *a)
{
	uint32_t n = 0;

	for (uint32_t i = 0; i < in_force(a)->n; i++)
		n += voters_known_to(a, in_force(a)->voters[i]);
	return n >= majority_of(in_force(a)->n);
}

bool voters_settled(const struct agent *a)
{
	return !in_force(a)->version || (voters_agreed_in_era(a) && voters_known_to_majority(a));
}

/* ---- a new list ---- */

void voters_adopt(struct agent *a, const struct voter_list *list)
{
	struct agent_state_header *p = a->state.header;

	undo_save(&a->undo, &p->voters, sizeof(*list));
	p->voters = *list;
	CHANGE(p->voters_guessed, 0);
	/* A host that is removed from the list loses its vote. Its wait for old leases (era.c) counts from now. */
	if (p->votes && voter_list_place(list, a->config.self) < 0) {
		CHANGE(p->votes, 0);
		CHANGE(p->gone_ns, a->now_ns);
	}
	a->voters.changed = true;
}

/* Returns whether a VOTERS command has no effect. Two leaders may each propose a change of the same list; only the
 * first change counts. */
static bool is_void(const struct agent *a, const struct voter_list *proposed, uint64_t slot)
{
	if (in_force(a)->version >= slot)
		return true;
	if (proposed->version == VOTERS_ANEW)
		return in_force(a)->version > era_begin(a->tables->agreed.era);
	return proposed->version != in_force(a)->version;
}

void voters_applied(struct agent *a, const struct command *c, uint64_t slot)
{
	struct voter_list list = c->voters;

	/* Another host may have sent this list earlier. A new voter may use its vote only now that the slot is
	 * applied. */
	a->voters.changed |= in_force(a)->version == slot;
	if (is_void(a, &list, slot))
		return;
	list.version = slot;
	voters_adopt(a, &list);
}

void send_voters(struct agent *a, uint16_t to, uint64_t slot)
{
	struct writer w;

	if (a->state.header->voters_guessed)
		return;
	w = agent_frame_begin(a, MSG_VOTERS);
	put_u64(&w, slot);
	voter_list_put(&w, in_force(a));
	agent_frame_send(a, to, &w);
}

bool voters_came_with(const struct agent *a, const struct agreed *snapshot)
{
	return snapshot->level < LEVEL_VOTERS || a->state.header->voters_coming_at == snapshot->applied;
}

void voters_installed(struct agent *a)
{
	const struct agent_state_header *p = a->state.header;

	if (p->voters_coming_at == a->tables->agreed.applied &&
	    (p->voters_coming.version > p->voters.version || p->voters_guessed))
		voters_adopt(a, &p->voters_coming);
	a->voters.changed = true; /* even a list that was known before may give this host its vote only now */
}

/* In an era that has not agreed on a list yet, all logs begin at the same slot, so Paxos cannot tell which candidate is
 * out of date. A voter therefore ignores PREVOTE and PREPARE from a candidate whose list is older than its own. */
bool voters_allow(const struct agent *a, uint16_t from, const struct paxos_message *m)
{
	return (m->kind != PAXOS_PREVOTE && m->kind != PAXOS_PREPARE) || voters_agreed_in_era(a) ||
	       a->voters.peers[from].version >= in_force(a)->version;
}

/* ---- a voter without a leader has missed a change ---- */

/* Returns whether that host has reported a later list. It is always false while this voter bootstraps, because the
 * other host may be left over from an earlier cluster. */
static bool has_later_list(const struct agent *a, uint16_t host)
{
	return a->linked[host] && a->voters.peers[host].version > in_force(a)->version && a->tables->agreed.history;
}

bool voters_are_outdated(const struct agent *a)
{
	return has_later_list(a, a->voters.teacher) && !a->catchup.on;
}

/* Fetches the missing slots from a host that has a later list. An election cannot help, because the voters in this
 * host's outdated list may have been removed. Each call asks the next such host, because some have the list but not the
 * log. */
void voters_fetch_change(struct agent *a)
{
	uint64_t chosen = a->state.paxos->chosen;
	struct paxos_message fetch = { .kind = PAXOS_FETCH, .slot = chosen + 1, .chosen = chosen };

	if (a->catchup.on)
		return;
	for (uint32_t n = 1; n <= HOSTS_MAX; n++) {
		uint16_t host = (uint16_t)((a->voters.teacher + n) % HOSTS_MAX);

		if (!has_later_list(a, host))
			continue;
		a->voters.teacher = host;
		agent_send_paxos(a, host, &fetch);
		return;
	}
}
