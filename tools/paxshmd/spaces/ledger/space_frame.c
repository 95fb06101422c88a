/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/spaces/ledger/space_frame.h"

#include "lib/base/base.h"
#include "shm/layout.h"
#include "shm/table/table.h"

enum { HAS_LEDGER = 1, IS_COMPLETE = 2, HAS_TOLD_ALL = 4, STATUS_FLAGS = 7 };

/* ---- records ---- */

static void put_record(struct writer *w, const struct space_record *record)
{
	put_u64(w, record->space);
	put_u32(w, record->generation);
	put_u64(w, record->ballot);
	put_u32(w, record->locks);
	put_u32(w, record->era);
}

static bool get_record(struct reader *r, struct space_record *ret)
{
	ret->space = get_u64(r);
	ret->generation = get_u32(r);
	ret->ballot = get_u64(r);
	ret->locks = get_u32(r);
	ret->era = get_u32(r);
	return ret->locks <= TABLE_ROWS_MAX && ret->era <= ERA_MAX;
}

static void put_records(struct writer *w, const struct space_frame *m)
{
	const struct ledger_status *s = &m->status;

	put_u64(w, s->list);
	put_u64(w, s->in_force);
	put_u64(w, s->ballot);
	put_u8(w, (s->has_ledger ? HAS_LEDGER : 0) | (s->is_complete ? IS_COMPLETE : 0) |
			  (s->has_told_all ? HAS_TOLD_ALL : 0));
	for (uint32_t i = 0; i < m->n; i++) {
		put_record(w, &m->at[i].record);
		put_u8(w, m->at[i].has_era_file);
	}
}

static bool get_records(struct reader *r, struct space_frame *m)
{
	uint8_t flags;

	m->status.list = get_u64(r);
	m->status.in_force = get_u64(r);
	m->status.ballot = get_u64(r);
	flags = get_u8(r);
	m->status.has_ledger = flags & HAS_LEDGER;
	m->status.is_complete = flags & IS_COMPLETE;
	m->status.has_told_all = flags & HAS_TOLD_ALL;
	while (r->ok && reader_left(r) && m->n < SPACE_FRAME_RECORDS) {
		struct told_record *told = &m->at[m->n++];
		uint8_t has_era_file;

		if (!get_record(r, &told->record) || !told->record.space || !told->record.generation)
			return false;
		has_era_file = get_u8(r);
		if (has_era_file > 1)
			return false;
		told->has_era_file = has_era_file;
	}
	return flags <= STATUS_FLAGS;
}

/* ---- questions and verdicts ---- */

static void put_question(struct writer *w, const struct space_question *q)
{
	put_u8(w, (uint8_t)q->kind);
	put_u64(w, q->space);
	put_u32(w, q->generation);
	put_u32(w, q->locks);
}

static bool get_question(struct reader *r, struct space_question *ret)
{
	ret->kind = get_u8(r);
	ret->space = get_u64(r);
	ret->generation = get_u32(r);
	ret->locks = get_u32(r);
	return ret->kind < SPACE_QUESTION_KINDS && ret->space && ret->locks <= TABLE_ROWS_MAX;
}

static void put_verdict(struct writer *w, const struct space_verdict *v)
{
	put_question(w, &v->question);
	put_u8(w, (uint8_t)v->answer);
	put_u16(w, v->host);
	put_record(w, &v->record);
}

static bool get_verdict(struct reader *r, struct space_verdict *ret)
{
	const struct space_record *record = &ret->record;

	if (!get_question(r, &ret->question))
		return false;
	ret->answer = get_u8(r);
	ret->host = get_u16(r);
	return get_record(r, &ret->record) && ret->answer < SPACE_ANSWERS && ret->answer != SPACE_ANSWER_RETIRED &&
	       ret->host < HOSTS_MAX && (!record->generation || record->space == ret->question.space) &&
	       (ret->answer != SPACE_EXISTS || (record->generation && record->locks));
}

/* ---- frames ---- */

size_t space_frame_put(unsigned char frame[SPACE_FRAME_MAX], const struct space_frame *m)
{
	unsigned char body[SPACE_FRAME_MAX - WIRE_HEADER];
	struct writer w = writer_on(body, sizeof(body));

	put_u8(&w, (uint8_t)m->kind);
	switch (m->kind) {
	case MSG_SPACE_QUESTION: put_question(&w, &m->verdict.question); break;
	case MSG_SPACE_VERDICT: put_verdict(&w, &m->verdict); break;
	case MSG_SPACE_RECORDS: put_records(&w, m); break;
	default: ASSERT(m->kind == MSG_SPACES_HELLO);
	}
	return frame_wrap(frame, SPACE_FRAME_MAX, &w);
}

static bool get_body(struct reader *r, struct space_frame *m)
{
	switch (m->kind) {
	case MSG_SPACES_HELLO: return true;
	case MSG_SPACE_QUESTION: return get_question(r, &m->verdict.question);
	case MSG_SPACE_VERDICT: return get_verdict(r, &m->verdict);
	case MSG_SPACE_RECORDS: return get_records(r, m);
	default: return false;
	}
}

bool space_frame_get(const unsigned char *frame, size_t len, struct space_frame *ret)
{
	struct reader r;
	uint8_t kind = frame_open(frame, len, &r);

	if (!(frame_flags(kind) & FRAME_FOR_LEDGER))
		return false;
	space_frame_begin(ret, kind);
	return get_body(&r, ret) && reader_done(&r);
}
