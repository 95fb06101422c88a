/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/spaces/space_requests.h"

#include <errno.h>
#include <string.h>

#include "lib/base/base.h"
#include "shm/atom.h"
#include "tools/paxshmd/config/space.h"
#include "tools/paxshmd/io/reactor_internal.h"
#include "tools/paxshmd/io/spaces/accounts.h"

#define ASK_EVERY_NS (100 * NS_PER_MS)
#define FORGET_NS (500 * NS_PER_MS) /* a program that waits asks again every 20 ms */
#define PATIENCE_NS (5 * NS_PER_S)  /* for what may pass; less than the library waits */

int space_requests_begin(struct reactor *r)
{
	int fd;

	if (!r->config->spaces || r->config->space)
		return 0;
	fd = r->space_requests.accounts_fd = accounts_start();
	return fd < 0 ? fd : loop_poll(r->loop, fd, watch_tag(WATCH_ACCOUNTS, 0, 0));
}

static struct space_request *find_request(struct reactor *r, uint64_t space)
{
	for (unsigned i = 0; i < SPACE_REQUESTS; i++)
		if (r->space_requests.at[i].space == space)
			return &r->space_requests.at[i];
	return NULL;
}

static void ask_voters(struct reactor *r, uint64_t space)
{
	space_start_ask(r, &(struct space_question){ .kind = SPACE_ASK_FOUND, .space = space });
}

void space_requests_handle_accounts(struct reactor *r)
{
	struct account a;

	while (accounts_next(r->space_requests.accounts_fd, &a)) {
		struct space_request *request = find_request(r, space_of_user(a.uid));

		if (request)
			request->account = a.result;
		if (!a.result)
			ask_voters(r, space_of_user(a.uid));
	}
}

static struct space_request *note_request(struct reactor *r, uint64_t space)
{
	struct space_request *all = r->space_requests.at, *request = find_request(r, space);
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
	const struct space_question question = { .kind = SPACE_ASK_FOUND, .space = request->space };
	struct space_verdict refusal = space_start_verdict(r, &question, request->since_ns);
	enum space_answer answer = refusal.answer;
	uint32_t host = answer == SPACE_UNANSWERED ? r->tables->leader : refusal.host;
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

int space_requests_wanted(struct reactor *r, uint64_t space, char *why)
{
	struct space_request *request = note_request(r, space);
	bool is_late = r->driver.now_ns > request->since_ns + PATIENCE_NS;

	if (r->driver.now_ns >= request->asked_ns + ASK_EVERY_NS) {
		request->asked_ns = r->driver.now_ns;
		if (request->account)
			accounts_ask(r->space_requests.accounts_fd, space_uid(space));
		else
			ask_voters(r, space);
	}
	return request->account ? explain_account(request, is_late, why) : explain_refusal(r, request, is_late, why);
}
