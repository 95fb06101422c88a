/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which deadlock cycles the agents report, to which sessions, and how they handle malformed input. */
#include "lib/convention/enclosing.h"
#include "tests/path_key.h"
#include "tests/tools/paxshmd/agent_rig.h"
#include "tools/paxshmd/agent/internal.h"

#define EX LOCK_MODE_EX
#define PR LOCK_MODE_PR

struct program {
	struct host *h;
	uint32_t slot;
	struct ring_completion grant;
	struct ring_request edge;
	struct wait_report report;
};

static struct program holds(uint16_t host, const char *key, uint8_t mode)
{
	struct program p = { .h = &hosts[host], .slot = open_session(&hosts[host], 100u + host) };
	struct ring_request r = make_request(REQUEST_ACQUIRE, 0, key, 0);

	r.mode = mode;
	request(p.h, p.slot, r);
	pass(20);
	cr_assert(answered(p.h, p.slot, &p.grant) && p.grant.result == 0);
	p.report.n_holds = 1;
	p.report.holds[0].key_hash = enclosing_hash(p.h->memory.tables->space, key, strlen(key));
	p.report.holds[0].token = p.grant.token;
	return p;
}

static void push_report(struct program *p)
{
	size_t len = MIN(wait_report_len(&p->report), sizeof(p->report));

	p->edge.more = ring_slots(len);
	cr_assert(ring_push_long(p->h->rings[p->slot], &p->edge, &p->report, len));
	arena_announce(p->h->memory.arena, p->h->memory.tables, p->slot);
}

static void reports(struct program *p)
{
	push_report(p);
	settle();
}

static void begins_to_wait(struct program *p, const char *key, uint8_t mode)
{
	p->edge = make_request(REQUEST_EDGE, CALL_NONE, key, 0);
	p->edge.mode = mode;
	p->h->rings[p->slot]->waits[0] = ++p->report.number;
}

static void waits(struct program *p, const char *key, uint8_t mode)
{
	begins_to_wait(p, key, mode);
	reports(p);
}

static void stops_waiting(struct program *p)
{
	p->h->rings[p->slot]->waits[0] = 0;
}

static uint16_t verdict(const struct program *p)
{
	return p->h->rings[p->slot]->verdicts[0];
}

static unsigned lines(void)
{
	return hosts[1].heard + hosts[2].heard + hosts[3].heard;
}

static void start(void)
{
	listen_for = "event=deadlock";
	ready(3, 64);
}

/* Asks for the key's cycle as paxshm_deadlock() does, and returns the result of the first request. */
static int members_seen_from(uint16_t host, const char *key)
{
	static uint64_t questions;
	struct ring_request r = make_request(REQUEST_DEADLOCK, 0, key, 0);
	struct ring_completion c = { .result = -EAGAIN };
	uint32_t slot = open_session(&hosts[host], 7);

	r.question = ++questions;
	for (unsigned i = 0; i < 2 && c.result == -EAGAIN; i++) {
		request(&hosts[host], slot, r);
		settle();
		cr_assert(answered(&hosts[host], slot, &c));
	}
	return c.result;
}

TestSuite(deadlock_search, .init = start);

Test(deadlock_search, a_cycle_is_logged_once_and_the_member_that_asks_is_told)
{
	struct program x = holds(1, "a", EX), y = holds(2, "b", EX), z = holds(3, "c", PR);

	listen_for = "event=deadlock certain=yes members=3 text=\"pid 101 () on  holds a and waits for b; pid 102";
	x.report.asks = 1;
	waits(&x, "b", PR);
	waits(&y, "c", EX);
	cr_expect_eq(members_seen_from(3, "a"), 0);
	waits(&z, "a", EX);
	for (unsigned i = 0; i < 3; i++) {
		reports(&x);
		reports(&y);
		reports(&z);
	}
	cr_expect_eq(lines(), 1);
	cr_expect_eq(verdict(&x), wait_verdict(1, true));
	cr_expect(!verdict(&y) && !verdict(&z));
	for (uint16_t host = 1; host <= 3; host++)
		cr_expect_eq(members_seen_from(host, "c"), 3);
}

Test(deadlock_search, a_lock_behind_a_cycle_shows_it_and_its_holder_is_not_told)
{
	struct program x = holds(1, "a", EX), y = holds(2, "b", EX), behind = holds(3, "c", EX);

	behind.report.asks = 1;
	waits(&x, "b", EX);
	waits(&y, "a", EX);
	waits(&behind, "a", EX);
	cr_expect_eq(verdict(&behind), 0);
	cr_expect_eq(members_seen_from(1, "c"), 2);
}

Test(deadlock_search, a_possible_deadlock_is_certain_for_no_member)
{
	struct program x = holds(1, "a", EX), y = holds(2, "b", EX);

	x.report.holds[0].kind = HOLD_BY_HANDLE;
	y.report.asks = 1;
	waits(&x, "b", EX);
	waits(&y, "a", EX);
	reports(&x);
	cr_expect_eq(verdict(&x), wait_verdict(1, false));
	cr_expect_eq(verdict(&y), 0);
}

Test(deadlock_search, a_writer_waits_for_the_readers_of_all_hosts)
{
	struct program readers[] = { holds(1, "a", PR), holds(2, "a", PR) }, writer = holds(3, "b", EX);

	for (unsigned i = 0; i < 2; i++) {
		waits(&readers[i], "b", EX);
		waits(&writer, "a", EX);
		cr_expect_eq(lines(), i + 1);
		stops_waiting(&readers[i]);
	}
}

static bool forbid_queries_to_host_1(const struct frame *f)
{
	cr_expect_not(f->to == 1 && wire_type_of(f->bytes) == WIRE_AGENT && f->bytes[WIRE_HEADER] == MSG_EDGE_QUERY);
	return false;
}

Test(deadlock_search, a_reader_does_not_wait_for_a_reader)
{
	struct program x = holds(1, "a", PR), y = holds(2, "b", EX);

	is_lost = forbid_queries_to_host_1;
	waits(&x, "b", EX);
	waits(&y, "a", PR);
	cr_expect_eq(lines(), 0);
}

Test(deadlock_search, a_report_counts_only_for_the_acquisition_and_the_session_that_it_names)
{
	struct program x = holds(1, "a", EX), other = holds(1, "unused", EX);

	other.report = x.report;
	waits(&other, "a", EX);
	cr_expect_eq(lines(), 0, "the lock of another session");
	x.report.holds[0].token++;
	waits(&x, "a", EX);
	cr_expect_eq(lines(), 0, "another acquisition");
	other.report.holds[0].kind = HOLD_ENCLOSING;
	reports(&other);
	cr_expect_eq(lines(), 1);
}

static struct program *first, *second;

/* A frame hook: when the search reaches host 2, the first wait ends and then the second begins. They never coexist. */
static bool changes_under_way(const struct frame *f)
{
	const unsigned char *body;
	size_t len;

	if (second && f->to == 2 && wire_type_of(f->bytes) == WIRE_AGENT &&
	    wire_get_agent(f->bytes, f->len, &body, &len) == 0 && body[0] == MSG_EDGE_QUERY) {
		stops_waiting(first);
		begins_to_wait(second, "c", EX);
		push_report(second);
		step(second->h, (struct agent_event){ .kind = AGENT_TURN });
		second = NULL;
	}
	return false;
}

Test(deadlock_search, edges_that_never_existed_together_are_no_cycle)
{
	struct program x = holds(1, "a", EX), y = holds(2, "b", EX), z = holds(3, "c", EX);

	waits(&x, "b", EX);
	first = &x;
	second = &y;
	is_lost = changes_under_way;
	waits(&z, "a", EX);
	cr_assert_null(second);
	cr_expect_eq(lines(), 0);
	waits(&x, "b", EX);
	reports(&z);
	cr_expect_eq(lines(), 1);
}

Test(deadlock_search, a_host_without_a_lease_has_no_edges)
{
	struct program x = holds(1, "a", EX);

	hosts[2].up = hosts[3].up = false;
	pass(1500);
	waits(&x, "a", EX);
	cr_expect_eq(lines(), 0);
}

Test(deadlock_search, more_waits_than_searches_take_turns_beside_a_silent_host)
{
	uint16_t silent = leader() == 3 ? 2 : 3;
	struct program crowd[2] = { holds(1, "x", EX), holds(1, "y", EX) }, last = holds(1, "a", EX);

	holds(silent, "far", EX);
	hosts[silent].up = false;
	for (unsigned i = 0; i < SEARCHES_OF_WAITS + 4; i++) {
		struct program *p = &crowd[i % 2];

		begins_to_wait(p, "far", EX);
		p->report.place = (uint16_t)(1 + i / 2);
		p->h->rings[p->slot]->waits[p->report.place] = p->report.number;
		reports(p);
	}
	waits(&last, "a", EX);
	cr_expect_eq(lines(), 0);
	pass(450);
	cr_expect_eq(lines(), 1);
}

Test(deadlock_search, the_log_shows_where_two_paths_differ)
{
	struct program x = holds(1, path_key(189).text, EX), y = holds(2, path_key(190).text, EX);

	listen_for = "ddd/189.nc and waits for ...ddd";
	waits(&x, path_key(190).text, EX);
	waits(&y, path_key(189).text, EX);
	cr_expect_eq(lines(), 1);
}

/* The holder's host is lost, so each wait's deadlock search stays open. Those of dead sessions must be dropped. */
Test(deadlock_search, the_waits_of_dead_sessions_leave_room_for_a_cycle)
{
	uint16_t here = leader(), lost = here == 3 ? 2 : 3;
	struct agent *a = hosts[here].agent;
	struct path_key own = path_key(189), far = path_key(190);

	holds(lost, far.text, EX);
	hosts[lost].up = false;
	for (unsigned round = 0; round * RING_WAITS < 10 * a->deadlocks.waits_max; round++) {
		struct program p = holds(here, own.text, EX);

		begins_to_wait(&p, far.text, EX);
		for (p.report.place = 0; p.report.place < RING_WAITS; p.report.place++) {
			p.h->rings[p.slot]->waits[p.report.place] = p.report.number;
			reports(&p);
		}
		cr_assert_leq(a->deadlocks.waits_high, RING_WAITS);
		step(p.h, (struct agent_event){ .kind = AGENT_SESSION_GONE, .slot = p.slot });
		pass(5);
	}
	struct program last = holds(here, own.text, EX);

	waits(&last, own.text, EX);
	cr_expect_eq(lines(), 1);
}

/* Reads a cycle of one member piece by piece, as paxshm_deadlock() does. Returns the result of the last request. */
static int read_cycle(uint32_t slot, const struct path_key *key, uint64_t question)
{
	struct ring_request r = make_request(REQUEST_DEADLOCK, 0, key->text, 0);
	struct ring_completion c = { .result = 1 };

	r.question = question;
	for (; c.result == 1 && r.offset < offsetof(struct deadlock_member, key) + key->len;
	     r.offset += DEADLOCK_PIECE) {
		request(&hosts[1], slot, r);
		settle();
		cr_assert(answered(&hosts[1], slot, &c));
	}
	return c.result;
}

Test(deadlock_search, the_search_of_a_program_is_free_when_its_cycle_was_read)
{
	struct path_key key = path_key(190);
	struct program x = holds(1, key.text, EX);

	waits(&x, key.text, EX);
	for (unsigned i = 1; i <= 10 * SEARCHES_OF_PROGRAMS; i++)
		cr_assert_eq(read_cycle(x.slot, &key, i), 1, "question %u", i);
}

Test(deadlock_search, the_search_of_a_program_that_has_left_is_free_after_a_while)
{
	struct path_key key = path_key(190), beginning = key;
	struct program x = holds(1, key.text, EX);
	uint64_t question = 0;

	beginning.len = 0;
	waits(&x, key.text, EX);
	for (unsigned round = 0; round < 10; round++) {
		for (unsigned i = 0; i < SEARCHES_OF_PROGRAMS; i++)
			cr_assert_eq(read_cycle(x.slot, &beginning, ++question), 1);
		cr_assert_eq(read_cycle(x.slot, &key, ++question), -EAGAIN);
		pass(400);
	}
}

Test(deadlock_search, an_invalid_report_bans_its_session)
{
	for (unsigned fault = 0; fault < 6; fault++) {
		struct program p = holds(1, "a", PR);

		begins_to_wait(&p, fault == 0 ? "" : "b", fault == 1 ? 0 : EX);
		p.report.place = fault == 2 ? RING_WAITS : 0;
		p.report.number = fault != 3;
		p.report.n_holds = fault == 4 ? WAIT_HOLDS_MAX + 1 : 1;
		p.report.holds[0].kind = fault == 5 ? HOLD_KINDS : HOLD_CERTAIN;
		reports(&p);
		cr_expect(p.h->banned[p.slot], "fault %u", fault);
	}
}

static unsigned char kept[2][512];
static size_t kept_len[2];

static bool keeps_frames(const struct frame *f)
{
	const unsigned char *body;
	size_t len;

	if (wire_type_of(f->bytes) != WIRE_AGENT || wire_get_agent(f->bytes, f->len, &body, &len) < 0 ||
	    (body[0] != MSG_EDGE_QUERY && body[0] != MSG_EDGE_ANSWER))
		return false;
	memcpy(kept[body[0] - MSG_EDGE_QUERY], body, kept_len[body[0] - MSG_EDGE_QUERY] = len);
	return body[0] == MSG_EDGE_ANSWER;
}

/* Delivers a frame with this body to the host. Returns how many frames it sends in reply. */
static unsigned give(uint16_t host, const unsigned char *body, size_t len)
{
	unsigned before = queue_end;

	give_frame(&hosts[host], 3 - host, body, len);
	return queue_end - before;
}

Test(deadlock_search, only_whole_frames_count)
{
	struct program x = holds(1, "a", EX), y = holds(2, "b", EX);

	waits(&x, "b", EX);
	is_lost = keeps_frames;
	waits(&y, "a", EX);
	for (uint16_t kind = 0; kind < 2; kind++)
		for (size_t len = kept_len[kind] + 1; len > 0; len--)
			cr_expect_eq(give(1 + kind, kept[kind], len), len == kept_len[kind], "%u: %zu bytes", kind,
				     len);
}
