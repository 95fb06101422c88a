/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of watches, by which a program waits for a name to change. */
#define SLOTS 16
#include "tests/tools/paxshmd/names_rig.h"

static uint64_t version(uint16_t host)
{
	struct name_seen s = seen(host);

	return name_version(&s.value, &s.row);
}

static void watch(uint16_t host, uint32_t slot, uint32_t call, uint64_t saw)
{
	struct ring_request r = make_request(REQUEST_WATCH, call, "k", 0);

	r.mode = 0;
	r.version = saw;
	request(&hosts[host], slot, r);
	settle();
}

static bool told(uint16_t host, uint32_t slot)
{
	struct ring_completion c;

	if (!answered(&hosts[host], slot, &c))
		return false;
	cr_assert_eq(c.result, 0);
	return true;
}

Test(name_watch, each_change_is_told_once)
{
	ready(3, 64);
	uint32_t a = open_session(&hosts[1], 1), w = open_session(&hosts[3], 2);
	struct ring_completion c;

	watch(3, w, 0, 0);
	cr_assert_not(told(3, w), "nobody has it yet");
	want_name(1, a, 0, 0);
	cr_assert(got(1, a, &c));
	cr_assert(told(3, w), "somebody has it");
	watch(3, w, 0, version(3));
	cr_assert_not(told(3, w));
	say(1, a, &(struct name_report){ .state = NAME_STARTING });
	cr_assert(told(3, w), "it starts");
	watch(3, w, 0, version(3));
	cr_assert_not(told(3, w));
	say_address(1, a, (struct name_report){ .state = NAME_READY }, "here");
	cr_assert(told(3, w), "it is ready");
	watch(3, w, 0, version(3));
	leave(1, a, &c);
	cr_assert(told(3, w), "it is free");
}

Test(name_watch, what_changed_before_the_request_came_is_told_at_once)
{
	ready(3, 64);
	uint32_t a = open_session(&hosts[1], 1), w = open_session(&hosts[3], 2);
	struct ring_completion c;
	uint64_t saw;

	want_name(1, a, 0, 0);
	cr_assert(got(1, a, &c));
	saw = version(3);
	leave(1, a, &c);
	want_name(1, a, 0, 0); /* the new holder reuses the row, and publishes as often as the old one */
	cr_assert(got(1, a, &c));
	watch(3, w, 0, saw);
	cr_assert(told(3, w));
}

Test(name_watch, no_restart_makes_it_miss_a_change)
{
	ready(3, 64);
	uint32_t a = open_session(&hosts[1], 1), w = open_session(&hosts[3], 2);
	struct ring_completion c;

	watch(3, w, 0, 0);
	restart(&hosts[3]);
	cr_assert_not(told(3, w));
	want_name(1, a, 0, 0);
	cr_assert(got(1, a, &c));
	cr_assert(told(3, w));
}

Test(name_watch, a_watcher_that_was_cut_off_learns_what_changed_meanwhile)
{
	ready(3, 64);
	uint16_t cut = leader() == 3 ? 2 : 3;
	uint32_t a = open_session(&hosts[1 + (leader() == 1)], 1), w = open_session(&hosts[cut], 2);
	uint16_t host = (uint16_t)(1 + (leader() == 1));

	if (host == cut)
		return;
	watch(cut, w, 0, 0);
	hosts[cut].up = false;
	want_name(host, a, 0, 0);
	cr_assert(got(host, a, &(struct ring_completion){ 0 }));
	for (unsigned i = 0; i < 200; i++) { /* these reports overrun the log, which forces a snapshot */
		say(host, a, &(struct name_report){ .state = NAME_STARTING });
		pass(5);
	}
	cr_assert_not(told(cut, w));
	hosts[cut].up = true;
	link_all(&hosts[cut]);
	pass(3000);
	cr_assert(told(cut, w));
}

/* Fills a host with idle locks until it has no room for another key. Returns the session that used them. */
static uint32_t fill_with_idle_locks(void)
{
	struct ring_completion owned[16];
	char key[8];

	n_claims = ARRAY_LEN(owned);
	keep_ns = 1000 * NS_PER_S;
	ready(1, 64);
	uint32_t s = open_session(&hosts[1], 1);
	for (unsigned i = 0; i < ARRAY_LEN(owned); i++) {
		snprintf(key, sizeof(key), "idle%u", i);
		owned[i] = acquire(&hosts[1], s, key);
	}
	for (unsigned i = 0; i < ARRAY_LEN(owned); i++)
		cr_assert(let_go(&hosts[1], s, &owned[i]));
	return s;
}

Test(name_watch, idle_locks_make_room_for_who_waits_for_a_name)
{
	uint32_t w = fill_with_idle_locks();

	watch(1, w, 0, 0);
	cr_assert_not(told(1, w));
}

Test(name_watch, idle_locks_make_room_for_who_stops_a_name)
{
	uint32_t s = fill_with_idle_locks();
	struct ring_completion c;

	request(&hosts[1], s, make_request(REQUEST_STOP, 1, "nobody", 0));
	settle();
	cr_assert(answered(&hosts[1], s, &c));
	cr_assert_eq(c.result, -ESRCH);
}

Test(name_watch, a_crowd_is_told_over_several_turns)
{
	n_claims = 4096;
	ready(1, 64);
	uint32_t a = open_session(&hosts[1], 1), crowd[5];
	struct ring_completion c;

	for (unsigned s = 0; s < 5; s++) {
		crowd[s] = open_session(&hosts[1], 2 + s);
		for (uint32_t call = 0; call < 200; call++)
			watch(1, crowd[s], call, 0);
	}
	request(&hosts[1], a, make_request(REQUEST_ACQUIRE, 0, "k", REQUEST_NAME));
	unsigned turns = 0, all = 0;
	while (step(&hosts[1], (struct agent_event){ .kind = AGENT_TURN }).again)
		turns++;
	cr_assert_gt(turns, 1000 / 64, "one turn did too much");
	cr_assert(got(1, a, &c));
	for (unsigned s = 0; s < 5; s++)
		while (told(1, crowd[s]))
			all++;
	cr_assert_eq(all, 1000);
	settle();
}

Test(name_watch, a_cancelled_one_is_answered_with_its_reason)
{
	ready(1, 64);
	uint32_t w = open_session(&hosts[1], 1);
	struct ring_completion c;

	watch(1, w, 4, 0);
	request(&hosts[1], w,
		(struct ring_request){
			.op = REQUEST_CANCEL, .call = CALL_NONE, .cancelled_call = 4, .reason = -ETIMEDOUT });
	settle();
	cr_assert(answered(&hosts[1], w, &c));
	cr_assert_eq(c.result, -ETIMEDOUT);
}
