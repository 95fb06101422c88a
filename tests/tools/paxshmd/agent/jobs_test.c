/* SPDX-License-Identifier: Apache-2.0 */
/* jobs: an agent answers a question about a job, and ignores malformed questions and answers. */
#include "tests/tools/paxshmd/agent_rig.h"
#include "tools/paxshmd/agent/internal.h"

#define PID 41u
#define NUMBER 7u /* of the question */

static unsigned char body[256];

static struct writer begin(enum agent_frame_kind kind, uint16_t origin)
{
	struct writer w = writer_on(body, sizeof(body));

	put_u8(&w, (uint8_t)kind);
	put_u8(&w, 2);  /* hops */
	put_u16(&w, 2); /* to */
	put_u16(&w, origin);
	put_u32(&w, 1); /* slot */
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

/* Gives host 2 so many bytes of `body`, and returns how many frames it sends in reply. */
static unsigned give(size_t len)
{
	unsigned char frame[WIRE_HEADER + sizeof(body)];
	int whole = wire_put_agent(frame, sizeof(frame), body, len);

	cr_assert_gt(whole, 0);
	step(&hosts[2], (struct agent_event){ .kind = AGENT_FRAME, .from = 1, .bytes = frame, .len = (size_t)whole });
	unsigned sent = queue_end - queue_first;

	settle();
	return sent;
}

/* Returns the answer that a host has kept, and makes it forget that. Its number is 0 if there is none. */
static struct job_answer take_answer(uint16_t host)
{
	struct agent *a = hosts[host].agent;
	struct job_answer found = { 0 };

	for (size_t i = 0; i < ARRAY_LEN(a->jobs.answers); i++)
		if (a->jobs.answers[i].number)
			found = a->jobs.answers[i];
	memset(a->jobs.answers, 0, sizeof(a->jobs.answers));
	return found;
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
		give(make_query(1, PID, sessions[i], ""));
		struct job_answer answer = take_answer(1);

		cr_expect_str_eq(answer.label.id, "12", "session %u", sessions[i]);
	}
}

Test(jobs, only_a_well_formed_answer_is_kept)
{
	ready(3, 64);
	size_t whole = make_answer(0);

	for (size_t len = 1; len <= whole + 1; len++) {
		give(len);
		cr_expect_eq(take_answer(2).number, len == whole ? NUMBER : 0, "%zu bytes", len);
	}
	for (unsigned error = 1; error <= UINT8_MAX; error++) {
		give(make_answer((uint8_t)error));
		cr_expect_eq(take_answer(2).error, error == ESRCH || error == ENODATA ? error : 0);
	}
}
