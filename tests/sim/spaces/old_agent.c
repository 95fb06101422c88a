/* SPDX-License-Identifier: Apache-2.0 */
/* old_agent: how the site's agent of release 0.2.0 starts spaces. It ignores the later frames. */
#include "tests/sim/spaces/site.h"

#include "tools/paxshmd/io/spaces/ledger_internal.h"

static struct space_frame out;

static void send(const struct host *h, uint16_t to)
{
	unsigned char bytes[SPACE_FRAME_MAX];

	network_send(h, to, bytes, space_frame_put(bytes, &out));
}

static void send_space(const struct host *h, uint16_t to, enum space_answer answer, uint64_t space, uint32_t locks)
{
	space_frame_begin(&out, MSG_SPACE)->verdict =
		(struct space_verdict){ .question.space = space, .answer = answer, .record.locks = locks };
	send(h, to);
}

static uint64_t hash_of(host_set set)
{
	struct voter_list list = voters_of(set);

	return ledger_hash_of(&list);
}

static void link_up(struct host *h, uint16_t peer)
{
	host_set voters = h->in_force | h->configured;

	h->old_told[peer] = 0;
	if (!has(voters, h) || !has(voters, &site.hosts[peer]))
		return;
	EACH_SPACE(space)
		if (h->instances[space].generation)
			send_space(h, peer, SPACE_EXISTS, space, h->instances[space].locks);
	space_frame_begin(&out, MSG_SPACES_TOLD)->status.list = hash_of(h->configured);
	send(h, peer);
}

static bool all_have_told(const struct host *h)
{
	EACH_OF(voter, h->in_force & ~set_of(h))
		if (!has(h->links, voter) || h->old_told[voter->id] != hash_of(h->in_force))
			return false;
	return h->configured == h->in_force;
}

static void receive_wanted(struct host *h, uint16_t from, uint64_t space)
{
	const struct instance *instance = &h->instances[space];

	if (!instance->generation && h->leader == h->id && all_have_told(h)) {
		EACH_OF(voter, h->in_force)
			send_space(h, voter->id, SPACE_NEW, space, h->configured_locks);
		keeper_start(h, &(struct space_record){ .space = space, .generation = 1, .locks = h->configured_locks },
			     true);
	}
	if (instance->generation)
		send_space(h, from, SPACE_EXISTS, space, instance->locks);
}

static void receive(struct host *h, uint16_t from, const struct space_frame *m)
{
	const struct space_verdict *v = &m->verdict;

	if (m->kind == MSG_SPACE_WANTED)
		receive_wanted(h, from, v->question.space);
	else if (m->kind == MSG_SPACES_TOLD)
		h->old_told[from] = m->status.list;
	else if (m->kind == MSG_SPACE)
		keeper_start(h, &v->record, v->answer == SPACE_NEW);
}

void old_agent_step(struct host *h, const struct ledger_event *event)
{
	if (event->kind == LEDGER_LINK_UP) {
		link_up(h, event->host);
	} else if (event->kind == LEDGER_FRAME) {
		receive(h, event->host, event->frame);
	} else if (event->kind == LEDGER_ASK && event->question->kind == SPACE_ASK_FOUND) {
		space_frame_begin(&out, MSG_SPACE_WANTED)->verdict.question = *event->question;
		EACH_OF(voter, h->in_force)
			send(h, voter->id);
		receive_wanted(h, h->id, event->question->space);
	}
}
