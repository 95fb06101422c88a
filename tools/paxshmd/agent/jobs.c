/* SPDX-License-Identifier: Apache-2.0 */
/*
 * jobs: the batch job and the rank of each session, for people who look for the holder of a lock.
 *
 * A session's label is stored in its segment, which outlives the agent. A question about another host is answered with
 * -EAGAIN and forwarded; the program repeats it until the answer has arrived. So a lost frame, a restart or an older
 * agent that ignores the frame leaves nothing to clean up. A question is forwarded only when a record is reserved for
 * its answer. Otherwise programs that ask at the same time could displace each other's answers for ever.
 */
#include "tools/paxshmd/agent/internal.h"

#include <errno.h>

#define QUERY_NS (200 * NS_PER_MS) /* enough for a round trip, and for the program to repeat its question */

struct job_question {
	struct job_process process; /* pid 0: the holder of the key */
	const uint8_t *key;
	uint8_t key_len;
};

void job_request_tell(struct agent *a, uint32_t slot, const struct ring_request *r)
{
	struct session_rings *rings = a->completions.rings[slot];

	memcpy(&rings->job, r->key, sizeof(rings->job));
}

/* ---- processes of this host ---- */

static bool label_of(const struct agent *a, uint32_t slot, struct job_label *ret)
{
	if (slot == 0 || slot > a->state.header->n_sessions || !a->completions.rings[slot])
		return false;
	*ret = a->completions.rings[slot]->job;
	return job_label_is_set(ret);
}

static bool is_process(const struct agent *a, uint32_t slot, const struct job_process *p)
{
	const struct session_identity *identity = &a->state.sessions[slot].identity;

	return identity->pid == p->pid && (!p->start || identity->start == p->start);
}

static struct job_answer answer_here(const struct agent *a, const struct job_question *q)
{
	struct job_process p = q->process;
	struct job_answer answer = { 0 };
	bool any = false;

	if (!p.pid) {
		struct holder holder = query_holder_here(a, q->key, q->key_len);

		p = (struct job_process){ .pid = holder.pid, .session = holder.session };
	}
	answer.pid = p.pid;
	if (label_of(a, p.session, &answer.label) && is_process(a, p.session, &p))
		return answer;
	for (uint32_t slot = 1; slot <= a->sessions.high && (p.pid || !any); slot++) {
		if (!label_of(a, slot, &answer.label))
			continue;
		if (is_process(a, slot, &p))
			return answer;
		any = true;
	}
	return (struct job_answer){ .error = any ? ESRCH : ENODATA };
}

/* ---- other hosts ---- */

static struct job_query *query_find(struct agent *a, uint32_t slot, uint64_t number)
{
	for (struct job_query *q = a->jobs.queries; slot && q < a->jobs.queries + JOB_QUERIES; q++)
		if (q->slot == slot && q->number == number)
			return q;
	return NULL;
}

/* Takes a free record, or else the oldest one if it has expired. Returns NULL if there is none. */
static struct job_query *query_new(struct agent *a, uint32_t slot, uint64_t number)
{
	struct job_query *oldest = a->jobs.queries;

	for (struct job_query *q = oldest; q < a->jobs.queries + JOB_QUERIES; q++)
		if (q->until_ns < oldest->until_ns)
			oldest = q;
	if (oldest->until_ns > a->now_ns)
		return NULL;
	*oldest = (struct job_query){
		.number = number, .until_ns = a->now_ns + QUERY_NS, .slot = slot, .answer.error = EAGAIN
	};
	return oldest;
}

static void send_job_query(struct agent *a, uint16_t to, uint32_t slot, uint64_t number, const struct job_question *q)
{
	struct writer w = route_begin(a, MSG_JOB_QUERY, to);

	put_u32(&w, slot);
	put_u64(&w, number);
	put_u32(&w, q->process.pid);
	put_u32(&w, q->process.session);
	put_u64(&w, q->process.start);
	put_u8(&w, q->key_len);
	put_bytes(&w, q->key, q->key_len);
	route_send(a, to, &w);
}

static void send_job_answer(struct agent *a, uint16_t to, uint32_t slot, uint64_t number,
			    const struct job_answer *answer)
{
	struct writer w = route_begin(a, MSG_JOB_ANSWER, to);

	put_u32(&w, slot);
	put_u64(&w, number);
	put_u8(&w, answer->error);
	put_u32(&w, answer->pid);
	put_bytes(&w, &answer->label, sizeof(answer->label));
	route_send(a, to, &w);
}

void receive_job_query(struct agent *a, uint16_t from, struct reader *r)
{
	uint32_t slot = get_u32(r);
	uint64_t number = get_u64(r);
	struct job_question q;

	q.process.pid = get_u32(r);
	q.process.session = get_u32(r);
	q.process.start = get_u64(r);
	q.key_len = get_u8(r);
	q.key = get_bytes(r, q.key_len);
	if (!reader_done(r) || (!q.process.pid && !q.key_len))
		return;
	struct job_answer answer = answer_here(a, &q);

	send_job_answer(a, from, slot, number, &answer);
}

void receive_job_answer(struct agent *a, struct reader *r)
{
	uint32_t slot = get_u32(r);
	struct job_query *query = query_find(a, slot, get_u64(r));
	struct job_answer answer;

	answer.error = get_u8(r);
	answer.pid = get_u32(r);
	const unsigned char *label = get_bytes(r, sizeof(answer.label));

	if (!query || !reader_done(r) || (answer.error && answer.error != ESRCH && answer.error != ENODATA))
		return;
	memcpy(&answer.label, label, sizeof(answer.label));
	query->answer = answer;
}

/* ---- the question of a program ---- */

static struct job_answer answer_from(struct agent *a, uint32_t host, uint32_t slot, uint64_t number,
				     const struct job_question *q)
{
	if (host == a->config.self)
		return answer_here(a, q);
	struct job_query *query = query_find(a, slot, number);

	if (!query && !(query = query_new(a, slot, number)))
		return (struct job_answer){ .error = EAGAIN };
	struct job_answer answer = query->answer;

	if (answer.error == EAGAIN)
		send_job_query(a, (uint16_t)host, slot, number, q);
	else
		*query = (struct job_query){ 0 };
	return answer;
}

const char *job_request_ask(struct agent *a, uint32_t slot, const struct ring_request *r)
{
	union {
		struct job_process process;
		struct ring_request slot;
	} bytes;

	if (ring_peek_bytes(a->completions.rings[slot], a->state.sessions[slot].head, r->more, &bytes))
		return "ask job: the process is missing";
	if (!bytes.process.pid && !r->key_len)
		return "ask job: neither a process nor a key";
	struct job_question q = { .process = bytes.process, .key = r->key, .key_len = r->key_len };
	struct job_answer answer = answer_from(a, r->host, slot, r->question, &q);
	struct ring_completion completion = {
		.call = r->call,
		.result = -answer.error,
		.holder_pid = answer.pid,
		.job = answer.label,
	};

	session_complete(a, slot, &completion);
	return NULL;
}
