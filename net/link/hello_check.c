/* SPDX-License-Identifier: Apache-2.0 */
#include "net/link/hello_check.h"

#include <stdarg.h>
#include <stdio.h>

#include "lib/base/base.h"
#include "net/site_advice.h"

const char LINK_SETTINGS_DIFFER[] =
	"the peer has a different list of voters, capacity or lease setting" SITE_ADVICE_SAME;

const char LINK_ID_IN_USE[] = "the peer is linked to another machine that has this host's id" SITE_ADVICE_ENTRY;

/*
 * The most basic mismatch is reported first. If the cluster differs, for example, all other differences follow from
 * that.
 */
const char *link_mismatch(const struct wire_hello *ours, const struct wire_hello *theirs, const struct link_peer *peer,
			  uint16_t dialled)
{
	if (theirs->cluster_id != ours->cluster_id)
		return "the peer belongs to another cluster" SITE_ADVICE_CLUSTER;
	if (theirs->voters_id != ours->voters_id)
		return LINK_SETTINGS_DIFFER;
	if (!peer)
		return "the peer's host id is not in this host's configuration" SITE_ADVICE_SAME;
	if (dialled && theirs->from != dialled)
		return "another host answers at this address" SITE_ADVICE_ADDRESSES;
	if (theirs->history && ours->history && theirs->history != ours->history)
		return "the peer belongs to another instance of this cluster, which was bootstrapped twice: stop the "
		       "hosts of the wrong instance, empty their state directories, and start them without --bootstrap";
	if (theirs->to == 0)
		return theirs->nonce == WIRE_NONCE_ID_IN_USE ? LINK_ID_IN_USE
							     : "the peer refused this host: see the peer's log";
	if (theirs->to != ours->from)
		return "the peer expected another host at this address" SITE_ADVICE_ADDRESSES;
	return NULL;
}

/* ---- what differs ---- */

struct text {
	char *at;
	size_t cap, len;
};

__attribute__((format(printf, 2, 3))) static void add(struct text *t, const char *format, ...)
{
	va_list args;
	int n;

	va_start(args, format);
	n = vsnprintf(t->at + t->len, t->cap - t->len, format, args);
	va_end(args);
	t->len = MIN(t->len + (size_t)MAX(n, 0), t->cap - 1);
}

static void add_voters(struct text *t, const struct cluster_settings *settings)
{
	for (unsigned i = 0; i < settings->n_voters; i++)
		add(t, "%s%u", i ? ", " : "", settings->voters[i]);
}

bool link_same_voters(const struct cluster_settings *a, const struct cluster_settings *b)
{
	return a->n_voters == b->n_voters && !memcmp(a->voters, b->voters, a->n_voters * sizeof(a->voters[0]));
}

static bool same_settings(const struct cluster_settings *a, const struct cluster_settings *b)
{
	return a->rows == b->rows && a->cells == b->cells && a->waits == b->waits &&
	       a->leader_lease_ns == b->leader_lease_ns && a->host_lease_ns == b->host_lease_ns &&
	       a->drift_ppm == b->drift_ppm;
}

bool link_may_differ(const struct wire_hello *our_hello, const struct cluster_settings *ours,
		     const struct wire_hello *their_hello, const struct cluster_settings *theirs)
{
	const struct wire_hello *new = our_hello->history ? their_hello : our_hello;

	if (!same_settings(ours, theirs))
		return false;
	/*
	 * A power failure during a change of the voters can leave two lists. The hosts link, and the newer list wins.
	 */
	if (!our_hello->history && !their_hello->history)
		return !our_hello->votes && !their_hello->votes;
	return our_hello->history == their_hello->history || (!new->history && !new->votes);
}

const char *link_settings_differ(const struct cluster_settings *ours, const struct cluster_settings *theirs, char *ret,
				 size_t cap)
{
	const struct {
		const char *name;
		uint64_t theirs, ours;
	} numbers[] = {
		{ "locks", theirs->rows, ours->rows },
		{ "leader_lease_ms", theirs->leader_lease_ns / NS_PER_MS, ours->leader_lease_ns / NS_PER_MS },
		{ "host_lease_ms", theirs->host_lease_ns / NS_PER_MS, ours->host_lease_ns / NS_PER_MS },
		{ "drift_ppm", theirs->drift_ppm, ours->drift_ppm },
	};
	struct text t = { ret, cap, 0 };

	if (!link_same_voters(ours, theirs)) {
		add(&t, "the peer's voters have the ids ");
		add_voters(&t, theirs);
		add(&t, ", this host's voters ");
		add_voters(&t, ours);
	}
	for (unsigned i = 0; i < ARRAY_LEN(numbers); i++)
		if (numbers[i].theirs != numbers[i].ours)
			add(&t, "%sthe peer has %s = %llu, this host has %llu", t.len ? "; " : "", numbers[i].name,
			    (unsigned long long)numbers[i].theirs, (unsigned long long)numbers[i].ours);
	if (!t.len)
		return LINK_SETTINGS_DIFFER;
	add(&t, SITE_ADVICE_SAME);
	return ret;
}
