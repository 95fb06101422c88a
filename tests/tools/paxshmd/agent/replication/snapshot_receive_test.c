/* SPDX-License-Identifier: Apache-2.0 */
/* Tests how a host receives and installs a snapshot of the tables. */
#include "tests/shm/snapshot/at_once.h"
#include "tests/tools/paxshmd/agent_rig.h"

#define MSG_HOLDER_ANSWER 3
#define MSG_SNAPSHOT_CHUNK 4
#define MSG_SNAPSHOT_HAVE 5
#define NOT_WANTED UINT64_MAX

static uint16_t away;

/* Lets a session of host 1 fill more slots than the log keeps. */
static void overrun_log(uint32_t s)
{
	for (unsigned i = 0; i < 100; i++)
		acquire_and_release(&hosts[1], s, "k");
}

/* Advances the cluster without the host `away`, until that host needs a snapshot. `locks` locks stay held. */
static void leave_behind(unsigned locks)
{
	uint32_t s;

	n_snapshot_part = 64;
	n_claims = 200;
	ready(3, 64);
	away = leader() == 3 ? 2 : 3;
	hosts[away].up = false;
	s = open_session(&hosts[1], 5);
	overrun_log(s);
	for (unsigned i = 0; i < locks; i++) {
		char key[100];

		snprintf(key, sizeof(key), i % 3 ? "held%u" : "held%u%080u", i, i);
		acquire(&hosts[1], s, key);
	}
}

static void come_back(void)
{
	hosts[away].up = true;
	link_all(&hosts[away]);
}

static struct agent_snapshots copies(uint16_t host)
{
	return agent_snapshots(hosts[host].agent);
}

static bool not_ready(void)
{
	return !hosts[away].memory.tables->ready;
}

static void pass_until(bool (*there)(void))
{
	for (unsigned i = 0; i < 1000 && !there(); i++)
		pass(5);
	cr_assert(there());
}

Test(snapshot_receive, a_host_out_of_the_log_gets_a_copy_and_the_tail)
{
	ready(3, 64);
	away = leader() == 3 ? 2 : 3;
	uint32_t s = open_session(&hosts[1], 5), t = open_session(&hosts[away], 6);
	struct ring_completion c, held = acquire(&hosts[1], s, "held");

	hosts[away].up = false;
	overrun_log(s);
	come_back();
	pass(1000);
	equal_tables();
	request(&hosts[away], t, make_request(REQUEST_ACQUIRE, 0, "held", REQUEST_TRY));
	pass(100);
	cr_assert(answered(&hosts[away], t, &c));
	cr_assert_eq(c.result, -EBUSY);
	cr_assert_eq(c.holder_token, held.token);
}

Test(snapshot_receive, it_is_installed_in_several_turns_and_readers_are_kept_away)
{
	struct lock_value v;
	unsigned turns = 0;

	leave_behind(40);
	come_back();
	pass_until(not_ready);
	for (; not_ready(); turns++) {
		cr_assert_eq(table_read(hosts[away].memory.tables, "k", 1, &v), -ENETUNREACH);
		pass(5);
	}
	cr_assert_gt(turns, 5);
	pass(500);
	equal_tables();
	cr_assert_eq(copies(away).installed, 1);
}

/* Delivers a Paxos message to the host, as if the leader had sent it. */
static void paxos_message(struct host *h, uint16_t from, const struct paxos_message *m)
{
	unsigned char bytes[4096];
	int n = wire_put_paxos(bytes, sizeof(bytes), m);

	cr_assert_gt(n, 0);
	step(h, (struct agent_event){ .kind = AGENT_FRAME, .from = from, .bytes = bytes, .len = (size_t)n });
}

Test(snapshot_receive, heartbeats_are_answered_and_promises_made_meanwhile)
{
	struct paxos_message beat = { .kind = PAXOS_BEAT, .nonce = 7 }, prepare = { .kind = PAXOS_PREPARE, .nonce = 7 };
	struct host *h = &hosts[3];
	uint64_t installing;
	unsigned before;

	leave_behind(40);
	h = &hosts[away];
	come_back();
	pass_until(not_ready);
	installing = h->memory.tables->agreed.applied;
	beat.ballot = agent_paxos(h->agent)->memory->promised;
	before = queue_end;
	paxos_message(h, (uint16_t)(beat.ballot & 0xffff), &beat);
	cr_assert_gt(queue_end, before, "no answer to a heartbeat");
	prepare.ballot = ((beat.ballot >> 16) + 1) << 16 | 1;
	prepare.chosen = agent_paxos(hosts[1].agent)->memory->chosen;
	paxos_message(h, 1, &prepare);
	cr_assert_eq(agent_paxos(h->agent)->memory->promised, prepare.ballot, "no promise");
	cr_assert(not_ready());
	cr_assert_eq(h->memory.tables->agreed.applied, installing);
}

/* Lets the host `away` acquire the key, and then fall so far behind that it needs a snapshot. Returns its session. */
static uint32_t leave_an_owner_behind(const char *key)
{
	uint32_t t;

	leave_behind(40);
	come_back();
	pass(3000);
	t = open_session(&hosts[away], 6);
	acquire(&hosts[away], t, key);
	if (is_lost) {
		request(&hosts[away], t, make_request(REQUEST_HOLDER, 1, "held1", 0));
		pass(5);
	}
	hosts[away].up = false;
	overrun_log(open_session(&hosts[1], 7));
	come_back();
	pass_until(not_ready);
	return t;
}

Test(snapshot_receive, requests_wait_for_the_end_and_are_answered_then)
{
	uint32_t t = leave_an_owner_behind("held here");
	struct ring_completion c;

	/* Even the first request must wait for the snapshot, although this host could answer it alone. */
	request(&hosts[away], t, make_request(REQUEST_ACQUIRE, 1, "held here", REQUEST_TRY));
	request(&hosts[away], t, make_request(REQUEST_ACQUIRE, 2, "mine", 0));
	while (not_ready()) {
		cr_assert(!answered(&hosts[away], t, &c));
		pass(5);
	}
	pass(500);
	cr_assert(answered(&hosts[away], t, &c));
	cr_assert_eq(c.call, 1);
	cr_assert_eq(c.result, -EBUSY);
	cr_assert(answered(&hosts[away], t, &c));
	cr_assert_eq(c.call, 2);
	cr_assert_eq(c.result, 0);
}

Test(snapshot_receive, a_session_that_ends_meanwhile_is_seen_to_afterwards)
{
	struct ring_completion c;
	uint32_t s, taken, t = leave_an_owner_behind("dies with it");

	/* The session leaves one more request in its ring, and ends while the snapshot is being installed. */
	request(&hosts[away], t,
		(struct ring_request){ .op = REQUEST_RELEASE, .call = CALL_NONE, .claim = 1ull << 40 });
	taken = hosts[away].rings[t]->request_head;
	step(&hosts[away], (struct agent_event){ .kind = AGENT_SESSION_GONE, .slot = t });
	cr_assert_eq(hosts[away].rings[t]->request_head, taken);
	cr_assert(agent_has_session(hosts[away].agent, t));
	pass(1000);
	cr_assert(!agent_has_session(hosts[away].agent, t));
	cr_assert(hosts[away].closed[t]);
	s = open_session(&hosts[1], 8);
	request(&hosts[1], s, make_request(REQUEST_ACQUIRE, 0, "dies with it", 0));
	pass(100);
	cr_assert(answered(&hosts[1], s, &c));
	cr_assert_eq(c.result, 0);
	cr_assert(c.flags & COMPLETION_DIED);
}

static void kill_agent(struct host *h)
{
	agent_free(h->agent);
	start_agent(h);
	link_all(h);
}

Test(snapshot_receive, killed_after_any_bite_its_successor_installs_again)
{
	unsigned after = 0;
	bool done = false;

	leave_behind(20);
	come_back();
	pass_until(not_ready);
	while (!done) {
		for (unsigned i = 0; i < after && not_ready(); i++)
			pass(5);
		done = !not_ready();
		if (!done)
			kill_agent(&hosts[away]);
		cr_assert(done || not_ready(), "who comes after reads what is half done");
		after += 3;
	}
	cr_assert_gt(after, 12);
	pass(1000);
	equal_tables();
}

static bool is_holder_answer(const struct frame *f)
{
	const unsigned char *body;
	size_t len;

	return wire_type_of(f->bytes) == WIRE_AGENT && wire_get_agent(f->bytes, f->len, &body, &len) == 0 &&
	       body[0] == MSG_HOLDER_ANSWER;
}

/* The restarted agent must count the pending query once. agent_check() verifies that count. */
Test(snapshot_receive, a_successor_that_answers_a_query_before_it_has_taken_over_counts_it_once)
{
	struct ring_completion c;
	uint32_t t;

	is_lost = is_holder_answer;
	t = leave_an_owner_behind("held here");
	kill_agent(&hosts[away]);
	step(&hosts[away], (struct agent_event){ .kind = AGENT_PAUSE_GRANTS, .grants_paused = GRANTS_REFUSED });
	cr_assert(not_ready());
	cr_assert(answered(&hosts[away], t, &c));
	cr_assert_eq(c.result, -ENETUNREACH);
	pass(1000);
	cr_assert(!not_ready());
}

/* Returns how many bytes of the snapshot the host has acknowledged in its frames in flight, or 1 if it sent none. */
static uint64_t said_have(struct host *h)
{
	uint64_t have = 1;

	for (unsigned i = queue_first; i < queue_end; i++) {
		const unsigned char *body;
		size_t len;

		if (queue[i]->from != h->config.self || wire_type_of(queue[i]->bytes) != WIRE_AGENT ||
		    wire_get_agent(queue[i]->bytes, queue[i]->len, &body, &len) < 0 || body[0] != MSG_SNAPSHOT_HAVE)
			continue;
		struct reader r = reader_on(body + 1, len - 1);

		get_u64(&r);
		have = get_u64(&r);
	}
	return have;
}

/* Sends the host `n` bytes at `offset` of the snapshot of `slot`, whose total length is `len`. */
static void send_chunk(struct host *h, uint16_t from, uint64_t slot, uint64_t len, uint64_t offset, const void *copy,
		       uint64_t n)
{
	unsigned char *body = malloc(n + 64);
	struct writer w = writer_on(body, n + 64);

	cr_assert_lt(n, 65536);
	put_u8(&w, MSG_SNAPSHOT_CHUNK);
	put_u64(&w, slot);
	put_u64(&w, len);
	put_u64(&w, offset);
	put_bytes(&w, copy, n);
	give_frame(h, from, body, w.len);
	free(body);
}

static unsigned char *copy_of(const struct host *h, uint64_t *ret_len)
{
	uint64_t room = snapshot_room(h->memory.tables);
	unsigned char *bytes = malloc(room);

	*ret_len = snapshot_write(h->memory.tables, bytes, room);
	return bytes;
}

Test(snapshot_receive, a_copy_of_another_slot_than_it_was_sent_for_is_refused)
{
	ready(3, 64);
	struct host *h = &hosts[leader() == 3 ? 2 : 3];
	uint32_t s = open_session(&hosts[1], 5);
	uint64_t n;
	unsigned char *old = copy_of(h, &n);

	overrun_log(s); /* the log drops the slots after this snapshot */
	send_chunk(h, 1, h->memory.tables->agreed.applied + 1, n, 0, old, n);
	pass(100);
	cr_assert_eq(copies(h->config.self).refused, 1);
	acquire_and_release(&hosts[1], s, "k");
	pass(100);
	equal_tables();
	free(old);
}

/* Returns a running host that needs a snapshot. The test itself sends the chunks. */
static struct host *lagging_host(void)
{
	leave_behind(10);
	hosts[away].up = true;
	return &hosts[away];
}

Test(snapshot_receive, nothing_of_a_copy_that_is_not_good_is_ever_seen)
{
	struct host *h = lagging_host();
	uint64_t n, hash = tables_hash(h->memory.tables);
	unsigned char *liar = copy_of(&hosts[1], &n);

	for (unsigned bad = 0; bad < 40; bad++) {
		uint64_t at = n / 40 * bad;

		liar[at] ^= 1;
		send_chunk(h, 1, hosts[1].memory.tables->agreed.applied, n, 0, liar, n);
		for (unsigned i = 0; copies(away).refused <= bad; i++) {
			cr_assert_lt(i, 1000);
			now_ns += NS_PER_MS;
			step(h, (struct agent_event){ .kind = AGENT_TURN });
			cr_assert_eq(h->memory.tables->ready, 1);
			cr_assert_eq(tables_hash(h->memory.tables), hash);
		}
		liar[at] ^= 1;
	}
	cr_assert_eq(copies(away).installed, 0);
	free(liar);
}

Test(snapshot_receive, a_chunk_that_does_not_fit_is_ignored)
{
	struct host *h = lagging_host();
	uint64_t n, slot = hosts[1].memory.tables->agreed.applied;
	unsigned char *copy = copy_of(&hosts[1], &n);

	queue_first = queue_end = 0;
	send_chunk(h, 1, slot, 1ull << 40, 0, copy, 100);
	send_chunk(h, 1, slot, n, n + 1, copy, 100);
	send_chunk(h, 1, slot, n, n - 50, copy, 100);
	send_chunk(h, 1, slot, n, 0, copy, 0);
	cr_assert_eq(said_have(h), 1);
	send_chunk(h, 1, slot, n, 0, copy, 100);
	cr_assert_eq(said_have(h), 100);
	now_ns += NS_PER_S / 2;
	send_chunk(h, 1, slot, n, 200, copy + 200, 100);
	cr_assert_eq(said_have(h), 100, "a gap, and it was not told");
	cr_assert_eq(copies(away).begun, 1);
	free(copy);
}

Test(snapshot_receive, a_second_giver_is_told_so_while_the_first_goes_on)
{
	struct host *h = lagging_host();
	uint64_t n, slot = hosts[1].memory.tables->agreed.applied;
	unsigned char *copy = copy_of(&hosts[1], &n);

	send_chunk(h, 1, slot, n, 0, copy, 100);
	send_chunk(h, away ^ 1, slot, n, 0, copy, 100);
	cr_assert_eq(said_have(h), NOT_WANTED);
	send_chunk(h, 1, slot, n, 100, copy + 100, 100);
	cr_assert_eq(said_have(h), 200);
	/* The host gives up on a sender that stays silent, and then accepts the other one. */
	now_ns += 2 * NS_PER_S;
	step(h, (struct agent_event){ .kind = AGENT_TURN });
	send_chunk(h, away ^ 1, slot, n, 0, copy, 100);
	cr_assert_eq(said_have(h), 100);
	free(copy);
}

Test(snapshot_receive, what_is_older_than_what_stands_here_is_not_wanted)
{
	unsigned char *copy;
	uint64_t n;

	ready(3, 64);
	copy = copy_of(&hosts[1], &n);
	send_chunk(&hosts[2], 1, hosts[2].memory.tables->agreed.applied, n, 0, copy, n);
	cr_assert_eq(said_have(&hosts[2]), NOT_WANTED);
	free(copy);
}

Test(snapshot_receive, two_copies_one_after_the_other)
{
	leave_behind(10);
	come_back();
	pass_until(not_ready);
	while (not_ready())
		pass(5);
	hosts[away].up = false; /* cut the host off again before it has installed the snapshot */
	overrun_log(open_session(&hosts[1], 7));
	come_back();
	pass(2000);
	cr_assert_eq(copies(away).installed, 2);
	equal_tables();
}
