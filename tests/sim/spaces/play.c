/* SPDX-License-Identifier: Apache-2.0 */
/* play: runs one seed. The first part makes random moves with faults; after a repair, the site must work. */
#include <inttypes.h>

#include "tests/sim/spaces/site.h"

#define STEPS 30000u
#define ROUNDS_MAX 200u /* how many rounds an operation may take when nothing fails */

static struct play {
	uint32_t spaces;                 /* programs use the spaces 1 to `spaces`, and never the last one */
	struct host *absent;             /* a host that repair() skips; NULL: none */
	struct space_question orders[2]; /* the pending requests of two administrators */
	host_set first_list;
	bool has_lost_voter; /* a voter or its disk was lost, and the site has not settled since */
	bool replaces_all;   /* the pending change of voters may replace all of them */
} now;

static uint64_t pick_space(void)
{
	return pick(4) ? now.spaces : 1 + pick(now.spaces);
}

/* ---- normal operation ---- */

static void receive(struct host *h)
{
	EACH_HOST(from)
		if (pick(2))
			host_receive(h, from, true);
}

static void connect_or_notice(struct host *h)
{
	struct host *peer = pick_host();

	if (pick(4))
		host_connect(h, peer);
	else
		host_notice_cut(h, peer);
}

static void run_space(struct host *h)
{
	instance_step(h, pick_space());
}

static void elect_if_needed(struct host *h)
{
	if (!site.leader || !is_majority(reach_of(&site.hosts[site.leader]), site.current))
		host_stand(h);
	host_follow(h);
	host_change_voters();
}

/* ---- programs and administrators ---- */

static void ask(struct host *h)
{
	host_ask(h, &(struct space_question){ .kind = pick(4) ? SPACE_ASK_CREATE : SPACE_ASK_LOOK,
					      .space = pick_space() });
}

static void examine_leader(struct host *h)
{
	const struct space_question q = { .kind = SPACE_ASK_RECORD, .space = pick_space() };

	h = &site.hosts[site.leader];
	if (!h->ledger)
		return;
	site.verdict.answer = SPACE_UNANSWERED;
	host_ask(h, &q);
	site.verdict.record.space = q.space;
	if (site.verdict.answer == SPACE_EXISTS || site.verdict.answer == SPACE_NONE)
		check_leader_knows(&site.verdict.record);
}

static void repeat_order(struct host *h)
{
	const struct space_question *order = &now.orders[pick(2)];

	if (order->space && !now.replaces_all) /* paxshm supports no resize or removal while all voters are replaced */
		host_ask(h, order);
}

static void new_order(struct host *h)
{
	uint64_t space = pick_space();
	uint32_t generation = space_ledger_record(h->ledger, space).generation;

	if (generation && generation < 100)
		now.orders[pick(2)] = (struct space_question){ .kind = SPACE_ASK_CHANGE,
							       .space = space,
							       .generation = generation,
							       .locks = pick(2) * (1 + pick(3)) };
}

static void end_idle_space(struct host *h)
{
	uint64_t space = pick_space();

	if (!has(h->configured | h->current, h) && !h->disk.files[space].has_era_file)
		instance_stop(h, space);
}

static void reload(struct host *h)
{
	if (h->configured == site.desired)
		return;
	h->configured = site.desired;
	keeper_reload(h);
	host_restart_agent(h);
}

/* Whether all stored sizes of the space agree. Otherwise it cannot follow a change of voters until it is resized. */
static bool has_one_size(uint64_t space)
{
	uint32_t sizes = 0;

	EACH_OF(h, site.current)
		if (keeper_record(h, space).generation && !keeper_record(h, space).ballot)
			sizes |= 1u << keeper_record(h, space).locks;
	return __builtin_popcount(sizes) <= 1;
}

/* Whether the next voter may be replaced, by the rule in paxshmd(8): all voters have complete ledgers, and each space
 * that has granted a lock either has all of them as voters or is finally removed. */
static bool is_settled(void)
{
	if (site.current != site.desired)
		return false;
	EACH_SPACE(space)
		if (!has_one_size(space))
			return false;
	EACH_OF(h, site.current) {
		if (h->configured != site.desired || h->current != site.current || !h->is_up)
			return false;
		if (!h->ledger->list || h->disk.ledger.complete_for != h->ledger->list)
			return false;
		EACH_SPACE(space) {
			const struct space_files *files = &h->disk.files[space];

			if (site.past[space].grants && keeper_record(h, space).ballot != SPACE_BALLOT_FINAL &&
			    (!files->has_era_file || files->list.voters != site.current))
				return false;
		}
	}
	return true;
}

static void note_if_settled(void)
{
	if (is_settled())
		now.has_lost_voter = now.replaces_all = false;
}

/* Whether a voter or its disk may be lost now. Only one is lost at a time, so that each agreed record survives. */
static bool may_lose_a_voter(void)
{
	note_if_settled();
	return !now.has_lost_voter;
}

static void replace_voter(struct host *out)
{
	struct host *in = pick_host();

	for (unsigned tries = 0; tries < HOSTS && !has(now.first_list & ~site.current, in); tries++)
		in = pick_host(); /* prefer one of the site's first voters */
	if (!has(site.current, out) || has(site.current, in) || !may_lose_a_voter())
		return;
	now.has_lost_voter = true;
	now.replaces_all = site.current == set_of(out);
	site.desired ^= set_of(out) | set_of(in);
	trace("the administrator wants the voters %x", site.desired);
}

/* Configures a random list of one or three voters, which need not overlap the current one. */
static void replace_voters(struct host *h)
{
	host_set list = set_of(h);

	for (int n = pick(2) ? 1 : 3; __builtin_popcount(list) < n;)
		list |= set_of(pick_host());
	if (!may_lose_a_voter())
		return;
	now.has_lost_voter = now.replaces_all = true;
	site.desired = list;
	trace("the administrator wants the voters %x", site.desired);
}

/* ---- faults ---- */

static void cut_link(struct host *h)
{
	network_cut(h, pick_host());
}

static void stall_link(struct host *h)
{
	h->from[pick_host()->id].is_stalled = true;
}

static void hang_disk(struct host *h)
{
	h->disk_hangs = true;
}

static void isolate(struct host *h)
{
	h->side = 1;
	EACH_HOST(peer)
		if (peer->side != h->side)
			network_cut(h, peer);
}

static void cut_all_power(struct host *h)
{
	(void)h;
	EACH_HOST(each)
		if (each->is_up)
			host_power_off(each);
}

/* Isolates or powers off a host at the worst moment: while it writes a space's record to disk, or just afterwards. */
static void strike_writer(struct host *h)
{
	if (!h->writing.is_used && !h->answer.is_used)
		return;
	if (pick(2))
		isolate(h);
	else
		host_power_off(h);
}

static void lose_disk(struct host *h)
{
	if (!may_lose_a_voter() || site.current == (site.current & -site.current))
		return;
	host_power_off(h);
	trace("host %u gets a new disk", h->id);
	marks[MARK_NEW_DISK]++;
	now.has_lost_voter = has(site.current, h);
	h->disk = (struct disk){ 0 };
	h->current = h->configured;
	h->knows_history = false;
}

static void repair(struct host *h)
{
	if (h == now.absent)
		return;
	h->disk_hangs = false;
	h->side = 0;
	EACH_HOST(from)
		h->from[from->id].is_stalled = false;
	if (!h->is_up)
		host_boot(h);
}

/* Brings back the voter that was away, and takes an up-to-date one away. A third voter may lose its disk meanwhile. */
static void take_turns(struct host *h)
{
	struct host *returns = now.absent, *third = pick_host();

	while (!has(site.current, h))
		h = pick_host();
	while (!has(site.current, third))
		third = pick_host();
	if (h == returns)
		return;
	now.absent = pick(4) ? h : NULL;
	if (returns)
		repair(returns);
	if (now.absent && h->is_up)
		(pick(2) ? isolate : host_power_off)(h);
	if (third != h && third != returns && third->is_up && pick(2))
		lose_disk(third);
}

/* ---- without faults ---- */

static void play_round(void)
{
	site.now_ns += 100 * NS_PER_MS;
	EACH_HOST(h) {
		if (!h->is_up)
			continue;
		reload(h);
		EACH_HOST(peer) {
			host_notice_cut(h, peer);
			host_connect(h, peer);
			while (h->from[peer->id].n)
				host_receive(h, peer, false);
		}
		elect_if_needed(h);
		while (h->wanted.is_used || h->writing.is_used)
			keeper_step(h);
		host_step(h);
		EACH_SPACE(space)
			instance_step(h, space);
	}
}

static void settle(void)
{
	for (unsigned i = 0; i < 16; i++)
		play_round();
}

static void calm_down(void)
{
	now.absent = NULL;
	EACH_HOST(h)
		repair(h);
	settle();
	note_if_settled();
}

/* ---- the first part of a run: random moves with faults ---- */

static const struct move {
	void (*make)(struct host *h);
	uint32_t weight;
	bool is_optional; /* some seeds omit this move */
} moves[] = {
	{ receive, 2000, false },
	{ keeper_step, 1000, false },
	{ host_step, 1000, false },
	{ run_space, 500, false },
	{ connect_or_notice, 600, false },
	{ elect_if_needed, 200, false },
	{ ask, 20, false },
	{ reload, 100, false },
	{ repair, 40, false },
	{ repeat_order, 150, false },
	{ new_order, 15, true },
	{ end_idle_space, 5, true },
	{ replace_voter, 3, true },
	{ replace_voters, 3, true },
	{ host_stand, 10, true },
	{ cut_link, 40, true },
	{ stall_link, 30, true },
	{ hang_disk, 6, true },
	{ isolate, 6, true },
	{ host_restart_agent, 4, true },
	{ host_power_off, 4, true },
	{ cut_all_power, 1, true },
	{ strike_writer, 100, true },
	{ lose_disk, 2, true },
	{ take_turns, 5, true },
	{ examine_leader, 100, false },
};

/* Stores a space as release 0.2.0 did: some voters have its files, perhaps with different sizes, but no record. */
static void store_unrecorded(uint64_t space)
{
	EACH_OF(h, site.current) {
		const struct space_record record = { .space = space, .generation = 1, .locks = h->configured_locks };

		site.connected[h->id] = site.current & ~set_of(h);
		if (pick(4)) {
			instance_start(h, &record, true);
			instance_step(h, space);
		}
	}
	for (unsigned steps = pick(2 * HOSTS); steps; steps--)
		instance_step(pick_host(), space);
	EACH_HOST(h) {
		instance_stop(h, space);
		site.connected[h->id] = 0;
	}
}

static void begin(uint64_t seed, bool traces)
{
	static const unsigned sizes[] = { 1, 3, 3, 3, 3, 3, 5, 5 };
	bool has_unrecorded, sizes_differ;

	site = (struct site){ .seed = seed, .random = seed, .traces = traces };
	site.current = site.desired = (2u << sizes[pick(ARRAY_LEN(sizes))]) - 2;
	now = (struct play){ .first_list = site.current };
	has_unrecorded = !pick(4);
	sizes_differ = !pick(3);
	now.has_lost_voter = has_unrecorded && sizes_differ; /* if so, lose no voter until the site has settled */
	EACH_HOST(h) {
		h->id = (uint16_t)(h - site.hosts);
		h->configured = h->current = site.current;
		h->configured_locks = sizes_differ ? 1 + pick(2) : 1;
	}
	EACH_SPACE(space)
		if (has_unrecorded && space < SPACES && pick(2))
			store_unrecorded(space);
	EACH_HOST(h)
		host_boot(h);
}

/* Lets programs use one more space. Often the site is repaired first, and then one voter is taken away. */
static void add_space(void)
{
	if (pick(4))
		calm_down();
	if (pick(4))
		take_turns(pick_host());
	now.spaces++;
}

static void play_faults(void)
{
	uint32_t up_to[ARRAY_LEN(moves)], total = 0, spaces = 1 + pick(SPACES - 1);

	for (unsigned i = 0; i < ARRAY_LEN(moves); i++) {
		uint32_t weight = moves[i].weight << pick(4);

		up_to[i] = total += moves[i].is_optional && !pick(3) ? 0 : weight;
	}
	for (unsigned step = 0; step < STEPS; step++) {
		struct host *h = pick_host();
		uint32_t chosen = pick(total);
		unsigned i = 0;

		while (chosen >= up_to[i])
			i++;
		site.now_ns += NS_PER_MS;
		if (step == now.spaces * STEPS / spaces && now.spaces < spaces)
			add_space();
		if (h->is_up || moves[i].make == repair)
			moves[i].make(h);
		check_complete(h);
	}
}

/* ---- the second part of a run: the repaired site must work ---- */

static struct host *a_running_host(void)
{
	struct host *h = pick_host();

	while (!h->is_up)
		h = pick_host();
	return h;
}

static void must_change(uint64_t space, uint32_t locks)
{
	struct space_record record = keeper_record(&site.hosts[site.leader], space);
	struct space_question order = {
		.kind = SPACE_ASK_CHANGE, .space = space, .generation = record.generation, .locks = locks
	};
	struct host *h = a_running_host();

	order.generation -= !record.locks; /* for a removed space, repeat the removal so that it finishes */
	site.verdict.answer = SPACE_UNANSWERED;
	for (unsigned i = 0;
	     record.generation && (site.verdict.answer != SPACE_DONE || site.verdict.question.space != space); i++) {
		if (i == ROUNDS_MAX)
			fail("space %" PRIu64 " does not get %u locks: answer %u", space, locks, site.verdict.answer);
		host_ask(h, &order);
		play_round();
	}
}

static void must_grant(uint64_t space)
{
	uint32_t before = site.past[space].grants;
	struct host *h = a_running_host();

	for (unsigned i = 0; site.past[space].grants == before || !h->instances[space].generation; i++) {
		if (i == ROUNDS_MAX)
			fail("space %" PRIu64 " grants nothing: answer %u", space, site.verdict.answer);
		host_ask(h, &(struct space_question){ .kind = SPACE_ASK_CREATE, .space = space });
		play_round();
	}
}

static void lose_minority(void)
{
	host_set left = site.current;

	for (unsigned tries = 0; tries < HOSTS; tries++) {
		struct host *h = pick_host();

		if (has(left, h) && is_majority(left & ~set_of(h), site.current)) {
			left &= ~set_of(h);
			host_power_off(h);
		}
	}
	settle();
}

static void repair_all(void)
{
	calm_down();
	site.now_ns += 10 * NS_PER_S; /* long enough for the observers to report their spaces */
	settle();
	check_converged();
}

void play(uint64_t seed, bool traces)
{
	begin(seed, traces);
	play_faults();

	trace("all is repaired");
	repair_all();
	for (unsigned i = 0; i < ROUNDS_MAX && now.replaces_all && !is_settled(); i++)
		play_round();
	EACH_SPACE(space)
		must_change(space, 0);
	settle();

	trace("a minority of the voters goes away");
	lose_minority();
	EACH_SPACE(space)
		must_grant(space);
	must_change(1, 5);
	must_grant(1);
	must_change(SPACES, 0);
	repair_all();

	EACH_HOST(h)
		host_power_off(h);
}
