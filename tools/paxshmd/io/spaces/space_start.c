/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/spaces/space_start.h"

#include <errno.h>
#include <string.h>

#include "lib/base/base.h"
#include "shm/atom.h"
#include "tools/paxshmd/common/log.h"
#include "tools/paxshmd/config/space.h"
#include "tools/paxshmd/io/reactor_internal.h"
#include "tools/paxshmd/io/spaces/accounts.h"

#define ASK_EVERY_NS (100 * NS_PER_MS)
#define FORGET_NS (500 * NS_PER_MS) /* a program that waits asks again every 20 ms */
#define PATIENCE_NS (5 * NS_PER_S)  /* for what may pass; less than the library waits */

int space_start_begin(struct reactor *r)
{
	int fd;

	if (!r->config->spaces || r->config->space)
		return 0;
	fd = r->space_start.accounts_fd = accounts_start();
	return fd < 0 ? fd : loop_poll(r->loop, fd, watch_tag(WATCH_ACCOUNTS, 0, 0));
}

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

static struct space_request *find_request(struct reactor *r, uint64_t space)
{
	for (unsigned i = 0; i < SPACE_REQUESTS; i++)
		if (r->space_start.requests[i].space == space)
			return &r->space_start.requests[i];
	return NULL;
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
	struct space_request *request = find_request(r, m->space);

	if (m->answer == SPACE_EXISTS || m->answer == SPACE_NEW)
		start(r, m->space, m->locks, m->answer == SPACE_NEW);
	else if (request)
		request->refusal = *m;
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

static void ask_voters(struct reactor *r, uint64_t space)
{
	send_to_voters(r, &(struct space_frame){ .kind = MSG_SPACE_WANTED, .space = space });
	receive_wanted(r, (uint16_t)r->tables->self, space);
}

void space_start_handle_accounts(struct reactor *r)
{
	struct account a;

	while (accounts_next(r->space_start.accounts_fd, &a)) {
		struct space_request *request = find_request(r, space_of_user(a.uid));

		if (request)
			request->account = a.result;
		if (!a.result)
			ask_voters(r, space_of_user(a.uid));
	}
}

/* ---- programs ---- */

static struct space_request *note_request(struct reactor *r, uint64_t space)
{
	struct space_request *all = r->space_start.requests, *request = find_request(r, space);
	uint64_t now_ns = r->driver.now_ns;

	if (!request) {
		request = all;
		for (unsigned i = 1; i < SPACE_REQUESTS; i++)
			if (all[i].seen_ns < request->seen_ns)
				request = &all[i];
	}
	if (request->space != space || now_ns > request->seen_ns + FORGET_NS)
		*request = (struct space_request){ .space = space,
						   .since_ns = now_ns,
						   .account = space_uid(space) == SPACE_NO_ID ? 0 : -EAGAIN };
	request->seen_ns = now_ns;
	return request;
}

static bool is_older(const struct reactor *r, uint32_t host)
{
	return host && atom_load_relaxed(&tables_host(r->tables, host)->linked) & LINKED_OLDER;
}

/* Returns 0 while there is hope. */
static int explain_account(const struct space_request *request, bool is_late, char *why)
{
	uint32_t uid = space_uid(request->space);

	if (request->account == -ENOENT)
		return because(why, -EACCES,
			       "uid %u has no account on this host, so it gets no space; in a container, run the "
			       "program under the uid that stands for your own",
			       uid);
	if (!is_late)
		return 0;
	return because(why, -EACCES, "the agent cannot look up the account of uid %u (%s): tell the administrator", uid,
		       request->account == -EAGAIN ? "the name service does not answer" : strerror(-request->account));
}

/* Returns 0 while there is hope. */
static int explain_refusal(const struct reactor *r, const struct space_request *request, bool is_late, char *why)
{
	enum space_answer answer = request->refusal.answer;
	uint32_t host = answer == SPACE_UNANSWERED ? r->tables->leader : request->refusal.host;
	const char *voter = tables_host(r->tables, host)->name;
	char name[NAME_BYTES];

	space_name(r->config, request->space, name);
	if (answer == SPACE_FULL) /* not -ENOSPC: a library with PAXSHM_WAIT would wait for a free session */
		return because(
			why, -EDQUOT,
			"this site has no room for the new space \"%s\": ask its administrator to raise \"spaces\"",
			name);
	if (answer == SPACE_UNDECLARED)
		return because(why, -EINVAL,
			       "host %s does not offer the space \"%s\": give all hosts the same configuration", voter,
			       name);
	if (!is_late)
		return 0;
	if (answer == SPACE_VOTER_WITHOUT || is_older(r, host))
		return because(
			why, -EOPNOTSUPP,
			"the new space \"%s\" needs all voters, and host %s has no spaces: the administrator must "
			"upgrade it, or set \"spaces\" there",
			name, voter);
	if (answer == SPACE_VOTER_AWAY)
		return because(why, -ENETUNREACH,
			       "the new space \"%s\" needs all voters, and host %s is not connected: try again when it "
			       "is back",
			       name, voter);
	if (answer == SPACE_VOTERS_DIFFER)
		return because(why, -ENETUNREACH,
			       "the new space \"%s\" cannot begin while the site changes its voters (host %s): try "
			       "again later",
			       name, voter);
	return because(
		why, -ENETUNREACH,
		"the space \"%s\" cannot start, because this host reaches no leader of the site: try again later",
		name);
}

int space_start_wanted(struct reactor *r, uint64_t space, char *why)
{
	struct space_request *request = note_request(r, space);
	bool is_late = r->driver.now_ns > request->since_ns + PATIENCE_NS;

	if (r->driver.now_ns >= request->asked_ns + ASK_EVERY_NS) {
		request->asked_ns = r->driver.now_ns;
		if (request->account)
			accounts_ask(r->space_start.accounts_fd, space_uid(space));
		else
			ask_voters(r, space);
	}
	return request->account ? explain_account(request, is_late, why) : explain_refusal(r, request, is_late, why);
}
