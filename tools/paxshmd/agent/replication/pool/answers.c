/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/agent/internal.h"

static struct answer *answers_of(const struct agent *a, uint64_t host)
{
	return &a->answers[host * ANSWERS];
}

void answers_keep(struct agent *a, const struct answer *answer)
{
	answers_of(a, answer->host)[answer->number_and_error / 256 % ANSWERS] = *answer;
}

void answers_note(struct agent *a, const struct command *c, const struct effects *e)
{
	if (!a->config.has_journal || e->applied != APPLIED_DONE)
		return;
	if (c->kind == COMMAND_HOST_UP)
		memset(answers_of(a, c->host), 0, ANSWERS * sizeof(struct answer));
	if (c->kind == COMMAND_ADD)
		answers_keep(a, &(struct answer){ c->host, c->number * 256 + (uint8_t)-e->result, e->before });
}

/* Returns whether the voter has results for this guest, or may soon: a registered guest may send an ADD at any time. */
bool answers_may_be_needed(const struct agent *a, uint16_t host)
{
	if (!a->config.has_journal)
		return false;
	for (unsigned i = 0; i < ANSWERS; i++)
		if (answers_of(a, host)[i].number_and_error)
			return true;
	return host_table_alive(a->tables, host) != 0;
}

void send_answers(struct agent *a, uint16_t to)
{
	if (!answers_may_be_needed(a, to))
		return;
	struct writer w = agent_frame_begin(a, MSG_ANSWERS);

	put_u64(&w, tables_host(a->tables, to)->incarnation);
	for (unsigned i = 0; i < ANSWERS; i++) {
		put_u64(&w, answers_of(a, to)[i].number_and_error);
		put_u64(&w, (uint64_t)answers_of(a, to)[i].before);
	}
	agent_frame_send(a, to, &w);
}
