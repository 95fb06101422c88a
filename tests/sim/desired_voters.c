/* SPDX-License-Identifier: Apache-2.0 */
/*
 * desired_voters: the configurations of the hosts are given another list of voters, host after host, while all else
 * goes wrong. Any hosts may become voters, also none of those before. Some hosts get an earlier list instead, or one
 * that has lost its end.
 *
 * What the rest of the simulator says of majorities is about a list that never changes; here only what must be in any
 * case is checked: one value for a slot, one leader lease at a time, one owner of a lock, tokens that rise. And when
 * all is quiet, every host must have the list that was wished last.
 */
#include "tests/sim/sim.h"

/* As a reload does it: another agent over the same memory. False: it has that list. */
static bool configure(struct sim *s, struct host *h, const struct wish_file *f)
{
	if (h->config.n_voters == f->n && !memcmp(h->config.voters, f->voters, sizeof(f->voters)))
		return false;
	memcpy(h->config.voters, f->voters, sizeof(f->voters));
	h->config.n_voters = f->n;
	if (h->agent)
		host_die(s, h, sim_pick(s, 1, 20) * MS);
	return true;
}

void wishes_init(struct sim *s)
{
	while (s->wished.now.n < s->plan.voters) {
		s->wished.now.voters[s->wished.now.n] = (uint16_t)(s->wished.now.n + 1);
		s->wished.now.n++;
	}
}

void wishes_tell(struct sim *s, struct host *h)
{
	if (configure(s, h, &s->wished.now))
		trace(s, "host %u: its configuration has the new list of voters", h->id);
}

/* A file with an even number of voters is refused. */
void wishes_other_file(struct sim *s, struct host *h)
{
	const struct wished *w = &s->wished;
	bool is_stale = w->n_earlier && sim_chance(s, 1, 2);
	struct wish_file f = is_stale ? w->earlier[sim_pick(s, 0, MIN(w->n_earlier, WISHES_KEPT) - 1)] : w->now;

	if (!disks_know_history(s) || (!is_stale && f.n == 1))
		return;
	if (!is_stale) {
		f.n = 2 * (uint32_t)sim_pick(s, 0, f.n / 2 - 1) + 1;
		memset(f.voters + f.n, 0, sizeof(f.voters) - f.n * sizeof(f.voters[0]));
	}
	if (!configure(s, h, &f))
		return;
	trace(s, "host %u: its configuration has %s list of %u voters", h->id, is_stale ? "an earlier" : "a short",
	      f.n);
	sim_mark(s, is_stale ? MARK_FILE_STALE : MARK_FILE_SHORT);
}

void wishes_make(struct sim *s)
{
	unsigned n = (unsigned)MIN(ONE_OF(s, 1, 3, 3, 3, 5), (s->n_hosts - 1) | 1);
	uint32_t left = n, mask = 0;

	s->wished.earlier[s->wished.n_earlier++ % WISHES_KEPT] = s->wished.now;
	s->wished.now = (struct wish_file){ 0 };
	for (unsigned id = 1; id <= s->n_hosts; id++)
		if (sim_chance(s, left, s->n_hosts - id + 1u)) {
			s->wished.now.voters[s->wished.now.n++] = id;
			mask |= 1u << id;
			left--;
		}
	sim_mark(s, MARK_WISHED);
	trace(s, "%u other voters are wished: %x", n, mask);
}

bool wishes_fulfilled(const struct sim *s, char *why, size_t cap)
{
	for (unsigned id = 1; id <= s->n_hosts; id++) {
		struct voter_list list = agent_current_voters(s->host[id].agent);

		if (list.n != s->wished.now.n || memcmp(list.voters, s->wished.now.voters, sizeof(list.voters)) != 0) {
			snprintf(why, cap,
				 "host %u has another list of voters than was wished: %u of them, version %llx", id,
				 list.n, (unsigned long long)list.version);
			return false;
		}
	}
	return true;
}
