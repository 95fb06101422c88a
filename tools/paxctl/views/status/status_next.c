/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/views/status/status_next.h"

#include <stdio.h>
#include <string.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/job/advice.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/common/paxctl.h"

static const char *name_of(paxshm_session *s, uint32_t id, struct paxshm_host *ret)
{
	uint32_t cursor = id - 1;

	*ret = (struct paxshm_host)PAXSHM_INIT(*ret);
	if (paxshm_next_host(s, &cursor, ret) != 1 || ret->id != id)
		snprintf(ret->name, sizeof(ret->name), "host-%u", id);
	return ret->name;
}

static unsigned hosts_in_file(paxshm_session *s)
{
	struct paxshm_host host = PAXSHM_INIT(host);
	unsigned n = 0;

	for (uint32_t cursor = 0; paxshm_next_host(s, &cursor, &host) == 1;)
		n += host.role != PAXSHM_ROLE_NONE;
	return n;
}

/* Returns why the change of voters waits for `host`. */
static const char *reason_text(paxshm_session *s, uint32_t reason, const struct paxshm_host *host)
{
	static const char *const texts[] = {
		"its log says why",
		[PAXSHM_NEXT_BEHIND] =
			"it has not received the lock tables yet, or cannot write to its state directory",
		[PAXSHM_NEXT_DISCONNECTED] = "it is not connected",
		[PAXSHM_NEXT_UNREPORTED] = "it has not reported which voters its file lists",
		[PAXSHM_NEXT_DISAGREES] = "its file lists other voters: copy the file there, and reload paxshmd",
		[PAXSHM_NEXT_ALONE] = ADVICE_UNLIKE_VOTERS,
	};
	struct paxshm_status st = PAXSHM_INIT(st);

	if (reason == PAXSHM_NEXT_DISAGREES && paxshm_status(s, 0, &st) == 0 &&
	    cluster_kind(st.cluster) == CLUSTER_OF_POOL)
		return ADVICE_ROSTER_UNREAD;
	if ((reason == PAXSHM_NEXT_DISAGREES || reason == PAXSHM_NEXT_ALONE) && hosts_in_file(s) == 1)
		return "the file here names no other host: if the file is complete, make the other voters observers "
		       "first";
	/* A host that the file does not list can hold up the change only as the leader. */
	if (reason == PAXSHM_NEXT_DISAGREES && !host->role)
		return "it leads, and is not in the file: let another voter lead (paxctl leader move --all)";
	return texts[reason < ARRAY_LEN(texts) ? reason : 0];
}

bool next_text(paxshm_session *s, char out[NEXT_TEXT])
{
	struct paxshm_next next = PAXSHM_INIT(next);
	struct paxshm_host host;

	if (paxshm_next_voters(s, &next) <= 0)
		return false;
	size_t at = (size_t)snprintf(out, NEXT_TEXT, "voters");

	for (unsigned i = 0; i < ARRAY_LEN(next.voters) && next.voters[i]; i++)
		at += (size_t)snprintf(out + at, NEXT_TEXT - at, " %s", name_of(s, next.voters[i], &host));
	if (next.waits_for) {
		name_of(s, next.waits_for, &host);
		snprintf(out + at, NEXT_TEXT - at, "; waits for %s: %s", host.name, reason_text(s, next.reason, &host));
	}
	return true;
}

void print_next(paxshm_session *s)
{
	char text[NEXT_TEXT];

	if (next_text(s, text))
		print("next      %s\n", text);
}

static json_t *name_json(paxshm_session *s, uint32_t id)
{
	struct paxshm_host host;
	const char *name = name_of(s, id, &host);

	return json_text(name, strlen(name));
}

void add_next(paxshm_session *s, json_t *out)
{
	struct paxshm_next next = PAXSHM_INIT(next);
	struct paxshm_host host = PAXSHM_INIT(host);
	json_t *voters = paxshm_next_voters(s, &next) > 0 ? json_array() : json_null();

	if (next.waits_for)
		name_of(s, next.waits_for, &host);
	for (unsigned i = 0; i < ARRAY_LEN(next.voters) && next.voters[i]; i++)
		json_array_append_new(voters, name_json(s, next.voters[i]));
	json_object_set_new(out, "next", voters);
	json_object_set_new(out, "waits_for", next.waits_for ? name_json(s, next.waits_for) : json_null());
	json_object_set_new(out, "waits_because",
			    next.waits_for ? json_string(reason_text(s, next.reason, &host)) : json_null());
}
