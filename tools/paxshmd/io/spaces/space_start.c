/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/spaces/space_start.h"

#include <errno.h>
#include <string.h>

#include "lib/base/base.h"
#include "shm/atom.h"
#include "tools/paxshmd/common/log.h"
#include "tools/paxshmd/config/space.h"
#include "tools/paxshmd/io/reactor_internal.h"

/* ---- the voters ---- */

/* While the list of voters changes, those of before and those to come count. */
static bool is_voter(const struct reactor *r, uint16_t host)
{
	struct voter_list now = agent_voters_in_force(r->agent);
	uint32_t role = atom_load_relaxed(&tables_host(r->tables, host)->role);

	return role == HOST_VOTER || role == HOST_VOTELESS || voter_list_place(&now, host) >= 0;
}

static uint64_t hash_of_voters(const struct voter_list *voters)
{
	return hash_bytes(0, voters->voters, voters->n * sizeof(voters->voters[0])) | 1;
}

static uint64_t hash_of_own_voters(const struct reactor *r)
{
	struct voter_list voters = config_voters(r->config);

	return hash_of_voters(&voters);
}

static void send_frame(struct reactor *r, uint16_t to, const struct space_frame *m)
{
	unsigned char frame[SPACE_FRAME_SIZE];

	space_frame_put(frame, m);
	if (r->peers.links)
		links_send(r->peers.links, to, frame, sizeof(frame));
}

static void send_to_voters(struct reactor *r, const struct space_frame *m)
{
	struct voter_list now = agent_voters_in_force(r->agent);

	for (unsigned i = 0; i < now.n; i++)
		send_frame(r, now.voters[i], m);
}

static struct space_frame answer_of(uint64_t space, enum space_answer answer, uint32_t host)
{
	return (struct space_frame){ .kind = MSG_SPACE, .answer = answer, .host = (uint16_t)host, .space = space };
}

static struct space_frame order_to_start(uint64_t space, enum space_answer answer, uint32_t locks)
{
	return (struct space_frame){ .kind = MSG_SPACE, .answer = answer, .locks = locks, .space = space };
}

void space_start_link_up(struct reactor *r, uint16_t host)
{
	r->space_start.told[host] = 0;
	if (!r->config->spaces || r->config->space || !is_voter(r, host) || !is_voter(r, (uint16_t)r->tables->self))
		return;
	for (unsigned i = 0; i < r->space_channels.n; i++) {
		const struct space_channel *channel = &r->space_channels.at[i];
		struct space_frame m = order_to_start(channel->space, SPACE_EXISTS, channel->locks);

		send_frame(r, host, &m);
	}
	send_frame(r, host, &(struct space_frame){ .kind = MSG_SPACES_TOLD, .voters = hash_of_own_voters(r) });
}

/* ---- answers ---- */

static bool is_same_question(const struct space_question *a, const struct space_question *b)
{
	return a->kind == b->kind && a->space == b->space && a->generation == b->generation && a->locks == b->locks;
}

/* Replaces the verdict on the same question, or else the oldest. */
static void keep_verdict(struct reactor *r, const struct space_verdict *verdict)
{
	struct kept_verdict *all = r->space_start.verdicts, *place = all;

	for (unsigned i = 0; i < SPACE_VERDICTS; i++) {
		if (is_same_question(&all[i].verdict.question, &verdict->question)) {
			place = &all[i];
			break;
		}
		if (all[i].at_ns < place->at_ns)
			place = &all[i];
	}
	*place = (struct kept_verdict){ .verdict = *verdict, .at_ns = r->driver.now_ns };
}

struct space_verdict space_start_verdict(const struct reactor *r, const struct space_question *question,
					 uint64_t since_ns)
{
	for (unsigned i = 0; i < SPACE_VERDICTS; i++) {
		const struct kept_verdict *kept = &r->space_start.verdicts[i];

		if (kept->at_ns >= since_ns && is_same_question(&kept->verdict.question, question))
			return kept->verdict;
	}
	return (struct space_verdict){ .question = *question, .answer = SPACE_UNANSWERED };
}

static void start(struct reactor *r, uint64_t space, uint32_t locks, bool is_new)
{
	char name[NAME_BYTES];
	const char *error = "this host's configuration does not declare it, or closes it";
	int rc;

	if (space_channels_has(&r->space_channels, space))
		return;
	if (space_is_open(r->config, space)) {
		rc = space_channels_start(&r->space_channels, &r->keeper, space, locks, is_new);
		if (!rc)
			return;
		error = strerror(-rc);
	}
	log_peer(
		"spaces", r->driver.now_ns, LOG_WARNING,
		"event=space.missing space=%s error=%s text=\"other voters have this space, but it cannot start here\"",
		space_name(r->config, space, name), log_quote(error));
}

static void receive_answer(struct reactor *r, const struct space_frame *m)
{
	if (m->answer == SPACE_EXISTS || m->answer == SPACE_NEW)
		start(r, m->space, m->locks, m->answer == SPACE_NEW);
	else
		keep_verdict(r, &(struct space_verdict){ .question = { .kind = SPACE_ASK_FOUND, .space = m->space },
							 .answer = m->answer,
							 .host = m->host });
}

/* ---- questions ---- */

/* The leader, about a space that it does not have. */
static struct space_frame decide(const struct reactor *r, uint64_t space)
{
	struct voter_list now = agent_voters_in_force(r->agent);
	uint32_t self = r->tables->self;

	if (!space_is_open(r->config, space))
		return answer_of(space, r->config->spaces ? SPACE_UNDECLARED : SPACE_VOTER_WITHOUT, self);
	if (r->space_channels.n >= r->config->spaces)
		return answer_of(space, SPACE_FULL, self);
	for (unsigned i = 0; i < now.n; i++) {
		uint16_t voter = now.voters[i];
		uint64_t told = voter == self ? hash_of_own_voters(r) : r->space_start.told[voter];

		if (voter != self && !links_is_up(r->peers.links, voter))
			return answer_of(space, SPACE_VOTER_AWAY, voter);
		if (told != hash_of_voters(&now))
			return answer_of(space, told ? SPACE_VOTERS_DIFFER : SPACE_VOTER_WITHOUT, voter);
	}
	return order_to_start(space, SPACE_NEW, space_settings(r->config, space).locks);
}

static void receive_wanted(struct reactor *r, uint16_t from, uint64_t space)
{
	struct space_frame m = order_to_start(space, SPACE_EXISTS, space_channels_locks(&r->space_channels, space));
	char name[NAME_BYTES];

	if (!space_channels_has(&r->space_channels, space)) {
		if (r->tables->leader != r->tables->self)
			return;
		m = decide(r, space);
	}
	if (m.answer == SPACE_FULL)
		log_peer_once("spaces full", r->driver.now_ns, LOG_WARNING,
			      "event=spaces.full space=%s spaces=%u text=\"this space was refused: raise the setting "
			      "spaces, or close spaces that are no longer used\"",
			      space_name(r->config, space, name), r->config->spaces);
	if (m.answer == SPACE_NEW) {
		send_to_voters(r, &m);
		receive_answer(r, &m);
		m.answer = SPACE_EXISTS;
	}
	if (from == r->tables->self)
		receive_answer(r, &m);
	else
		send_frame(r, from, &m);
}

bool space_start_take_frame(struct reactor *r, const struct link_event *event)
{
	struct space_frame m;

	if (!space_frame_get(event->frame, event->len, &m))
		return false;
	if (r->config->space)
		return true;
	if (m.kind == MSG_SPACE_WANTED)
		receive_wanted(r, event->host, m.space);
	else if (m.kind == MSG_SPACES_TOLD)
		r->space_start.told[event->host] = m.voters;
	else
		receive_answer(r, &m);
	return true;
}

void space_start_ask(struct reactor *r, const struct space_question *question)
{
	if (question->kind != SPACE_ASK_FOUND)
		return;
	send_to_voters(r, &(struct space_frame){ .kind = MSG_SPACE_WANTED, .space = question->space });
	receive_wanted(r, (uint16_t)r->tables->self, question->space);
}

struct space_record space_start_record(const struct reactor *r, uint64_t space)
{
	uint32_t locks = space_channels_locks(&r->space_channels, space);

	return (struct space_record){ .space = space, .generation = locks != 0, .locks = locks };
}
