/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that an agent answers a query about a process's batch job, and ignores malformed queries and answers. */
#include "tests/tools/paxshmd/agent_rig.h"
#include "tools/paxshmd/agent/internal.h"

#define PID 41u
#define NUMBER 7u /* the query's number */

static unsigned char body[256];

static struct writer begin(enum agent_frame_kind kind, uint16_t origin)
{
	struct writer w = writer_on(body, sizeof(body));

	put_u8(&w, (uint8_t)kind);
	put_u8(&w, 2);  /* the hop count */
	put_u16(&w, 2); /* the destination host */
	put_u16(&w, origin);
	put_u32(&w, 1); /* the session slot */
	put_u64(&w, NUMBER);
	return w;
}

static size_t make_query(uint16_t origin, uint32_t pid, uint32_t session, const char *key)
{
	struct writer w = begin(MSG_JOB_QUERY, origin);

	put_u32(&w, pid);
	put_u32(&w, session);
	put_u64(&w, 0);
	put_u8(&w, (uint8_t)strlen(key));
	put_bytes(&w, key, strlen(key));
	return w.len;
}

static size_t make_answer(uint8_t error)
{
	struct writer w = begin(MSG_JOB_ANSWER, 1);

	put_u8(&w, error);
	put_u32(&w, PID);
	put_bytes(&w, &(struct job_label){ .id = "12" }, sizeof(struct job_label));
	return w.len;
}

/* Delivers the first `len` bytes of `body` to host 2. Returns how many frames it sends in reply. */
static unsigned give(size_t len)
{
	give_frame(&hosts[2], 1, body, len);
	unsigned sent = queue_end - queue_first;

	settle();
	return sent;
}

/* Gives the host a pending query with the number that this suite's frames use. Returns where its answer will be. */
static const struct job_answer *await_answer(uint16_t host)
{
	struct job_query *query = hosts[host].agent->jobs.queries;

	*query = (struct job_query){ .number = NUMBER, .slot = 1, .answer.error = EAGAIN };
	return &query->answer;
}

Test(jobs, only_a_well_formed_query_is_answered)
{
	ready(3, 64);
	size_t whole = make_query(1, 0, 0, "key");

	for (size_t len = 1; len <= whole + 1; len++)
		cr_expect_eq(give(len), len == whole, "%zu bytes", len);
	cr_expect_eq(give(make_query(1, 0, 0, "")), 0, "neither a process nor a key");
	cr_expect_eq(give(make_query(0, PID, 0, "")), 0);
	cr_expect_eq(give(make_query(HOSTS_MAX, PID, 0, "")), 0);
}

Test(jobs, a_process_is_found_whatever_session_the_query_names)
{
	static const uint32_t sessions[] = { 0, 1, SLOTS, SLOTS + 1, UINT32_MAX };

	ready(3, 64);
	uint32_t slot = open_session(&hosts[2], PID);

	hosts[2].rings[slot]->job = (struct job_label){ .id = "12" };
	for (size_t i = 0; i < ARRAY_LEN(sessions); i++) {
		const struct job_answer *answer = await_answer(1);

		give(make_query(1, PID, sessions[i], ""));
		cr_expect_str_eq(answer->label.id, "12", "session %u", sessions[i]);
	}
}

Test(jobs, only_a_well_formed_answer_is_kept)
{
	ready(3, 64);
	size_t whole = make_answer(0);

	for (size_t len = 1; len <= whole + 1; len++) {
		const struct job_answer *answer = await_answer(2);

		give(len);
		cr_expect_eq(answer->error, len == whole ? 0 : EAGAIN, "%zu bytes", len);
	}
	for (unsigned error = 1; error <= UINT8_MAX; error++) {
		const struct job_answer *answer = await_answer(2);

		give(make_answer((uint8_t)error));
		cr_expect_eq(answer->error, error == ESRCH || error == ENODATA ? error : EAGAIN);
	}
}

/* Sends one request as paxshm_job() does on host 1, and returns its result. */
static int ask(uint32_t slot, uint16_t host, uint64_t number)
{
	struct ring_request r = { .op = REQUEST_ASK_JOB, .host = host, .question = number, .more = 1 };
	struct ring_completion c;

	cr_assert(ring_push_long(hosts[1].rings[slot], &r, &(struct job_process){ .pid = PID },
				 sizeof(struct job_process)));
	arena_announce(hosts[1].memory.arena, hosts[1].memory.tables, slot);
	settle();
	cr_assert(answered(&hosts[1], slot, &c));
	return c.result;
}

Test(jobs, ten_times_as_many_questions_as_records_are_all_answered)
{
	bool done[10 * JOB_QUERIES] = { 0 };
	unsigned left = ARRAY_LEN(done);

	ready(3, 64);
	uint32_t slot = open_session(&hosts[1], PID);

	for (unsigned turn = 0; turn <= 10; turn++)
		for (unsigned i = 0; i < ARRAY_LEN(done); i++)
			if (!done[i] && (done[i] = ask(slot, 2, i) == -ENODATA))
				left--;
	cr_expect_eq(left, 0);
}

Test(jobs, questions_to_a_lost_host_give_their_records_up)
{
	uint64_t number = 0;

	ready(3, 64);
	uint32_t slot = open_session(&hosts[1], PID);

	hosts[3].up = false;
	for (unsigned round = 0; round < 10; round++) {
		for (unsigned i = 0; i < JOB_QUERIES; i++)
			cr_assert_eq(ask(slot, 3, ++number), -EAGAIN);
		pass(200);
		cr_assert_eq(ask(slot, 2, ++number), -EAGAIN);
		cr_assert_eq(ask(slot, 2, number), -ENODATA);
	}
}
