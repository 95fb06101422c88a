/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/spaces/io/space_requests.h"

#include <errno.h>
#include <string.h>

#include "lib/base/base.h"
#include "shm/atom.h"
#include "shm/gate/lease_check.h"
#include "tools/paxshmd/io/reactor_internal.h"
#include "tools/paxshmd/spaces/config/space.h"
#include "tools/paxshmd/spaces/io/accounts.h"
#include "tools/paxshmd/spaces/io/space_read_only.h"

#define ASK_EVERY_NS (100 * NS_PER_MS)
#define LOOKUP_NS (250 * NS_PER_MS) /* a name service that takes longer is slow */
#define FORGET_NS NS_PER_S          /* a waiting program asks again four times within this time */
#define PATIENCE_NS (5 * NS_PER_S)  /* How long to wait out a temporary obstacle. The library waits longer. */

static struct space_request *note_request(struct reactor *r, uint64_t space)
{
	struct space_request *all = r->space_requests.at, *request = all;
	uint64_t now_ns = r->driver.now_ns;

	for (unsigned i = 1; i < ARRAY_LEN(r->space_requests.at) && request->space != space; i++)
		if (all[i].space == space || all[i].seen_ns < request->seen_ns)
			request = &all[i];
	if (request->space != space || now_ns > request->seen_ns + FORGET_NS)
		*request = (struct space_request){ .space = space,
						   .since_ns = now_ns,
						   .has_account = space_uid(space) == SPACE_NO_ID };
	request->seen_ns = now_ns;
	return request;
}

/* ---- the account ---- */

static int check_account(struct space_request *request, bool is_patient, char *why)
{
	uint32_t uid = space_uid(request->space);
	bool gives_up = !is_patient && request->seen_ns > request->since_ns + PATIENCE_NS;
	int rc = accounts_check(uid, request->seen_ns);

	if (rc == -ENOENT)
		return because(why, -EACCES,
			       "uid %u has no account on this host, so it gets no space; in a container, run the "
			       "program under the uid that stands for your own",
			       uid);
	/* The first call always finds the lookup still running, and a program that times out shows the last text that
	 * it got. So the name service is not blamed until it is really slow. */
	if (rc == -EINPROGRESS && request->seen_ns < request->since_ns + LOOKUP_NS)
		return because(why, -EAGAIN, "no quorum yet: the voters have not answered for the space of uid %u",
			       uid);
	if (rc)
		return because(why, gives_up ? -EACCES : -EAGAIN,
			       "the agent cannot look up the account of uid %u (%s): if this lasts, tell the "
			       "administrator",
			       uid, rc == -EINPROGRESS ? "the name service has not answered" : strerror(-rc));
	request->has_account = true;
	return 0;
}

/* ---- the voters ---- */

static struct space_verdict ask_voters(struct reactor *r, struct space_request *request)
{
	const struct space_question question = { .kind = SPACE_ASK_CREATE, .space = request->space };
	uint64_t now_ns = r->driver.now_ns;

	if (now_ns > request->asked_ns + FORGET_NS) /* the wait for the voters begins */
		request->since_ns = now_ns;
	if (now_ns >= request->asked_ns + ASK_EVERY_NS) {
		request->asked_ns = now_ns;
		space_start_ask(r, &question);
	}
	struct space_verdict verdict =
		space_start_verdict(r, &question, MAX(request->since_ns + FORGET_NS, now_ns) - FORGET_NS);

	if (verdict.answer != request->answer)
		request->since_ns = now_ns;
	request->answer = verdict.answer;
	return verdict;
}

/* Returns -errno, explained in `why`, if the verdict is a refusal that waiting does not cure; otherwise 0. */
static int explain_refusal(const struct reactor *r, const struct space_verdict *verdict, const char *name, char *why)
{
	const char *host = tables_host(r->tables, verdict->host)->name;

	switch (verdict->answer) {
	case SPACE_FULL: /* This is not -ENOSPC, on which PAXSHM_OPEN_WAIT would wait for a free session. */
		return because(why, -EDQUOT,
			       "this site has no room for the new space \"%s\": ask its administrator to raise "
			       "\"spaces\", or to remove a space (paxctl spaces remove)",
			       name);
	case SPACE_LEDGER_FULL:
		return because(why, -EDQUOT,
			       "this site has had as many spaces as its voters can record, so \"%s\" cannot be "
			       "created: ask its administrator for the space of a group",
			       name);
	case SPACE_TOO_LARGE:
		return because(why, -ENOMEM,
			       "host %s has too little memory for the new space \"%s\" with %u locks: ask the "
			       "administrator to lower \"locks\" in its entry, and to reload all hosts",
			       host, name, verdict->record.locks);
	case SPACE_UNDECLARED:
		return because(why, -EINVAL,
			       "host %s does not offer the space \"%s\": give all hosts the same configuration", host,
			       name);
	default: return 0;
	}
}

/* Explains what delays the space, and returns the error for a program that stops waiting. -EAGAIN means that the space
 * is simply still starting. */
static int explain_delay(const struct reactor *r, const struct space_verdict *verdict, const char *name, char *why)
{
	uint32_t id = verdict->answer == SPACE_UNANSWERED ? r->tables->leader : verdict->host;
	const struct host_row *host = tables_host(r->tables, id);

	if (verdict->answer == SPACE_VOTER_WITHOUT)
		return because(why, -EOPNOTSUPP,
			       "the new space \"%s\" needs more voters, and host %s has no spaces: the administrator "
			       "must set \"spaces\" there, or restart its paxshmd",
			       name, host->name);
	if (verdict->answer == SPACE_VOTER_AWAY)
		return because(why, -ENETUNREACH,
			       "no quorum: the new space \"%s\" needs more voters, and host %s is not connected", name,
			       host->name);
	if (verdict->answer == SPACE_VOTERS_DIFFER)
		return because(why, -ENETUNREACH,
			       "no quorum: the new space \"%s\" cannot be created while the site changes its "
			       "voters (host %s)",
			       name, host->name);
	if (verdict->answer == SPACE_UNANSWERED && (!id || r->tables->quorum == QUORUM_NONE))
		return because(why, -ENETUNREACH,
			       "no quorum: the space \"%s\" cannot start, because this host reaches no leader of the "
			       "site",
			       name);
	return because(why, -EAGAIN, "no quorum yet: the space \"%s\" is starting", name);
}

bool space_requests_is_cut_off(const struct reactor *r)
{
	return r->tables->incarnation && r->tables->quorum == QUORUM_NONE;
}

/* Whether a program that does not wait for a quorum should be refused now. As in a running space, that happens after a
 * host lease without a quorum at the latest. */
static bool is_late(const struct reactor *r, const struct space_request *request)
{
	return space_requests_is_cut_off(r) ||
	       request->seen_ns > request->since_ns + MIN(PATIENCE_NS, r->tables->host_lease_ns);
}

static int await_voters(struct reactor *r, struct space_request *request, bool is_patient, char *why)
{
	struct space_verdict verdict = ask_voters(r, request);
	char name[NAME_BYTES];
	int rc = explain_refusal(r, &verdict, space_name(r->config, request->space, name), why);

	if (rc)
		return rc;
	rc = explain_delay(r, &verdict, name, why);
	if (rc == -ENETUNREACH)
		return !is_patient && is_late(r, request) ? rc : -EAGAIN;
	return request->seen_ns > request->since_ns + PATIENCE_NS ? rc : -EAGAIN;
}

int space_requests_wanted(struct reactor *r, uint64_t space, int socket, const struct greeting *greeting,
			  bool is_administrator, char *why)
{
	struct space_request *request = note_request(r, space);
	bool is_patient = greeting->flags & GREETING_AWAITS_QUORUM;
	/* The administrator may read a space whose account was deleted, to see what it holds before removing it. */
	bool needs_account = !is_administrator || !(greeting->flags & GREETING_CREATES_NOTHING);
	int rc = request->has_account || !needs_account ? 0 : check_account(request, is_patient, why);

	if (rc)
		return rc;
	if (!(greeting->flags & GREETING_CREATES_NOTHING))
		return await_voters(r, request, is_patient, why);
	return space_read_only_add(r, space, socket, greeting, why);
}
