/* SPDX-License-Identifier: Apache-2.0 */
/*
 * desired_voters: changes the list of voters in the hosts' configurations, one host after another, during other faults.
 * The new list can contain any hosts, and need not overlap the old one. Some hosts get an earlier or a truncated list.
 *
 * The checks that count majorities assume a fixed list, and are skipped in these runs. The others remain: one value per
 * slot, one leader lease at a time, one holder per lock, and rising tokens. At the end, every host must use the list
 * that was configured last.
 */
#include "tests/sim/sim.h"

/* Configures the voters `f` on the host, and restarts its agent as a reload does. Returns false if nothing changed. */
static bool configure(struct sim *s, struct host *h, const struct voter_config *f)
{
	if (h->config.n_voters == f->n && !memcmp(h->config.voters, f->voters, sizeof(f->voters)))
		return false;
	memcpy(h->config.voters, f->voters, sizeof(f->voters));
	h->config.n_voters = f->n;
	if (h->agent)
		host_die(s, h, sim_pick(s, 1, 20) * MS);
	return true;
}

void desired_init(struct sim *s)
{
	while (s->desired.now.n < s->plan.voters) {
		s->desired.now.voters[s->desired.now.n] = (uint16_t)(s->desired.now.n + 1);
		s->desired.now.n++;
	}
}

void desired_configure(struct sim *s, struct host *h)
{
	if (configure(s, h, &s->desired.now))
		trace(s, "host %u: its configuration has the new list of voters", h->id);
}

/* Configures an earlier or a truncated list of voters on the host. Its length stays odd, as paxshmd requires. */
void desired_misconfigure(struct sim *s, struct host *h)
{
	const struct desired *w = &s->desired;
	bool is_stale = w->n_earlier && sim_chance(s, 1, 2);
	struct voter_config f =
		is_stale ? w->earlier[sim_pick(s, 0, MIN(w->n_earlier, VOTER_CONFIGS_KEPT) - 1)] : w->now;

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

void desired_pick(struct sim *s)
{
	unsigned n = (unsigned)MIN(ONE_OF(s, 1, 3, 3, 3, 5), (s->n_hosts - 1) | 1);
	uint32_t left = n, mask = 0;

	s->desired.earlier[s->desired.n_earlier++ % VOTER_CONFIGS_KEPT] = s->desired.now;
	s->desired.now = (struct voter_config){ 0 };
	for (unsigned id = 1; id <= s->n_hosts; id++)
		if (sim_chance(s, left, s->n_hosts - id + 1u)) {
			s->desired.now.voters[s->desired.now.n++] = id;
			mask |= 1u << id;
			left--;
		}
	sim_mark(s, MARK_VOTERS_CONFIGURED);
	trace(s, "%u other voters are configured: %x", n, mask);
}

bool desired_is_current(const struct sim *s, char *why, size_t cap)
{
	for (unsigned id = 1; id <= s->n_hosts; id++) {
		struct voter_list list = agent_current_voters(s->host[id].agent);

		if (list.n != s->desired.now.n ||
		    memcmp(list.voters, s->desired.now.voters, sizeof(list.voters)) != 0) {
			snprintf(why, cap,
				 "host %u has another list of voters than was configured: %u of them, version %llx", id,
				 list.n, (unsigned long long)list.version);
			return false;
		}
	}
	return true;
}
