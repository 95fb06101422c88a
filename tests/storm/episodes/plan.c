/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/storm/episodes/plan.h"

/* A close or a death takes as long as many episodes, so they are rare. */
static enum end any_end(uint64_t *random)
{
	if (one_in(random, 24))
		return ONE_OF(random, END_CLOSES, END_CLOSES, END_DIES);
	return one_in(random, 4) ? END_REPEATS : END_RELEASES;
}

static bool has_handle(enum role role)
{
	return role <= ROLE_PERMIT;
}

static enum way impatient_way(uint64_t *random, enum role role)
{
	if (one_in(random, 24))
		return has_handle(role) ? ONE_OF(random, WAY_CLOSES, WAY_IS_KILLED) : WAY_IS_KILLED;
	if (has_handle(role))
		return ONE_OF(random, WAY_TRIES, WAY_TIMES_OUT, WAY_CANCELS, WAY_WITHDRAWS);
	return ONE_OF(random, role == ROLE_REGISTRANT ? WAY_TRIES : WAY_TIMES_OUT, WAY_TIMES_OUT, WAY_CANCELS);
}

static enum way any_way(uint64_t *random, enum role role)
{
	if (one_in(random, 3))
		return impatient_way(random, role);
	return ONE_OF(random, WAY_BLOCKS, WAY_BLOCKS, has_handle(role) ? WAY_POLLS : WAY_BLOCKS, WAY_RETRIES);
}

static void cast(struct part *p, uint64_t *random, enum role role)
{
	p->role = role;
	p->way = any_way(random, role);
	p->end = any_end(random);
}

/* ---- the kinds of episode ---- */

static enum role any_lock_role(uint64_t *random)
{
	if (one_in(random, 5))
		return ONE_OF(random, ROLE_CONVERTER, ROLE_CONVERTER, ROLE_VALUE_WRITER, ROLE_COUNTER);
	return ONE_OF(random, ROLE_WRITER, ROLE_WRITER, ROLE_READER);
}

static void race_for_lock(struct plan *plan, uint64_t *random)
{
	bool is_semaphore = one_in(random, 6);

	plan->subject = SUBJECT_LOCK;
	plan->permits = ONE_OF(random, 1, 2);
	for (unsigned i = 0; i < plan->n; i++)
		cast(&plan->parts[i], random, is_semaphore && !one_in(random, 4) ? ROLE_PERMIT : any_lock_role(random));
	if (!one_in(random, 5))
		plan->parts[0].way = ONE_OF(random, WAY_HOLDS, WAY_HOLDS_WARM);
}

/* The first actor keeps a shared lock or a permit. Actors that conflict with it give up, and the others must get in. */
static void join_holder(struct plan *plan, uint64_t *random)
{
	enum role compatible = one_in(random, 4) ? ROLE_PERMIT : ROLE_READER;
	struct part *first = &plan->parts[0];

	plan->subject = SUBJECT_LOCK;
	plan->permits = 2;
	first->role = compatible == ROLE_READER && one_in(random, 2) ? ROLE_CONVERTER : compatible;
	first->way = ONE_OF(random, WAY_HOLDS, WAY_HOLDS_WARM);
	first->end = END_STAYS;
	for (struct part *p = first + 1; p < first + plan->n; p++) {
		cast(p, random,
		     one_in(random, 2)   ? compatible
		     : one_in(random, 6) ? ROLE_PERMIT
					 : any_lock_role(random));
		if (p->role != compatible)
			p->way = impatient_way(random, p->role);
	}
}

static void race_for_name(struct plan *plan, uint64_t *random)
{
	plan->subject = SUBJECT_NAME;
	for (unsigned i = 0; i < plan->n; i++)
		cast(&plan->parts[i], random, ROLE_REGISTRANT);
	if (one_in(random, 2))
		plan->parts[0].way = WAY_HOLDS;
}

/* A name passes from the first actor to the second one, which the others look for. */
static void find_successor(struct plan *plan, uint64_t *random)
{
	struct part *first = &plan->parts[0], *second = &plan->parts[1];

	plan->subject = SUBJECT_NAME;
	for (unsigned i = 0; i < plan->n; i++)
		cast(&plan->parts[i], random, i < 2 ? ROLE_REGISTRANT : ROLE_FINDER);
	first->way = WAY_HOLDS;
	if (first->end == END_REPEATS)
		first->end = END_RELEASES;
	second->way = ONE_OF(random, WAY_BLOCKS, WAY_RETRIES);
	second->end = END_STAYS;
	first->awaits_stop = plan->n > 2 && one_in(random, 3);
	if (first->awaits_stop) {
		plan->parts[2].role = ROLE_STOPPER;
		plan->parts[2].way = WAY_BLOCKS;
	}
}

/* The others send to the lock or name of the first actor. It receives the messages of those that do not give up, or it
 * ends its session without receiving any. */
static void send_to_holder(struct plan *plan, uint64_t *random)
{
	struct part *first = &plan->parts[0], *last = &plan->parts[plan->n - 1];

	plan->subject = SUBJECT_MESSAGE;
	first->role = ONE_OF(random, ROLE_WRITER, ROLE_REGISTRANT);
	first->way = WAY_HOLDS;
	for (struct part *p = first + 1; p <= last; p++) {
		p->role = ONE_OF(random, ROLE_SENDER, ROLE_CALLER, ROLE_CALLER);
		p->way = one_in(random, 5) ? impatient_way(random, p->role) : WAY_BLOCKS;
		first->receives += p->way == WAY_BLOCKS;
	}
	if (!plan_shares_a_session(plan) && one_in(random, 8)) {
		first->receives = 0;
		first->end = ONE_OF(random, END_CLOSES, END_DIES);
	} else if (first->receives == 3) {
		*last = (struct part){
			.host = first->host, .role = ROLE_RECEIVER, .way = WAY_BLOCKS, .seed = last->seed
		};
		first->receives = last->receives = 1;
		first->end = END_STAYS;
	} else {
		first->polls_mail = one_in(random, 2);
	}
}

/* ---- threads of one session ---- */

static bool shares_session(const struct plan *plan, unsigned i)
{
	for (unsigned k = 0; k < plan->n; k++)
		if (k != i && plan->parts[k].process == plan->parts[i].process)
			return true;
	return false;
}

bool plan_shares_a_session(const struct plan *plan)
{
	for (unsigned i = 0; i < plan->n; i++)
		if (shares_session(plan, i))
			return true;
	return false;
}

/* A session cannot wait for a name twice, so each registrant gets its own. */
static void separate_registrants(struct plan *plan)
{
	for (unsigned i = 0; i < plan->n; i++)
		if (plan->parts[i].role == ROLE_REGISTRANT)
			plan->parts[i].process = i;
}

/* An actor must not cancel the calls of another thread, end its session, or take its events. */
static void spare_other_threads(struct plan *plan)
{
	bool reads_events[ACTORS_MAX] = { false };

	for (unsigned i = 0; i < plan->n; i++) {
		struct part *p = &plan->parts[i];

		if (!shares_session(plan, i))
			continue;
		if (p->end == END_CLOSES || p->end == END_DIES)
			p->end = END_RELEASES;
		if (p->way == WAY_CANCELS || p->way == WAY_CLOSES || p->way == WAY_IS_KILLED)
			p->way = WAY_TIMES_OUT;
		if (way_is_async(p->way) && reads_events[p->process])
			p->way = way_gives_up(p->way) ? WAY_TIMES_OUT : WAY_BLOCKS;
		reads_events[p->process] |= way_is_async(p->way);
	}
}

/* ---- the whole plan ---- */

static void place_actors(struct plan *plan, uint64_t *random, unsigned hosts)
{
	for (unsigned i = 0; i < plan->n; i++) {
		struct part *p = &plan->parts[i];
		bool is_neighbour = i && one_in(random, 3);

		p->host = is_neighbour ? p[-1].host : random_next(random) % hosts;
		p->process = is_neighbour && one_in(random, 2) ? p[-1].process : i;
		p->seed = random_next(random);
	}
}

struct plan plan_make(uint64_t seed, unsigned number, unsigned hosts)
{
	static void (*const kinds[])(struct plan *, uint64_t *) = {
		race_for_lock, race_for_lock, race_for_lock, race_for_lock,  race_for_lock,
		join_holder,   join_holder,   race_for_name, find_successor, send_to_holder,
	};
	uint64_t random = hash_bytes(seed, &number, sizeof(number));
	/* The lengths of path_key() repeat after 191 keys. Those chosen here leave space for a value. */
	struct plan plan = { .number = number, .key = path_key(191 * number + number % 128) };

	plan.n = ONE_OF(&random, 2, 2, 3, 3, ACTORS_MAX);
	plan.aims = one_in(&random, 3);
	place_actors(&plan, &random, hosts);
	kinds[random_next(&random) % ARRAY_LEN(kinds)](&plan, &random);
	separate_registrants(&plan);
	spare_other_threads(&plan);
	return plan;
}

void part_print(const struct part *p)
{
	static const char *const roles[] = {
		"writer",     "reader", "converter", "value writer", "permit", "counter",
		"registrant", "finder", "stopper",   "sender",       "caller", "receiver"
	};
	static const char *const ways[] = { "holds",     "holds warm", "blocks",    "polls",  "retries",  "tries",
					    "times out", "cancels",    "withdraws", "closes", "is killed" };
	static const char *const ends[] = { "releases", "repeats", "closes", "dies", "stays" };

	printf("host %u, process %u: %s, %s", p->host + 1, p->process, roles[p->role], ways[p->way]);
	if (p->receives)
		printf(", %s %u messages", p->polls_mail ? "polls for" : "receives", p->receives);
	if (has_handle(p->role) || p->role == ROLE_REGISTRANT)
		printf(", %s", ends[p->end]);
}
