/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/peers/split_brain.h"

#include "lib/base/base.h"
#include "net/link/link.h"

/* A sole voter waits so long before it bootstraps. Hosts with another list try to connect every LINK_REVERSE_EVERY_MS,
 * and one that has just started needs longer. */
#define ALONE_NS (3 * LINK_REVERSE_EVERY_MS * NS_PER_MS)
/* By then a side that must stop has received our settings. */
#define SETTLE_NS (3 * LINK_REVERSE_AFTER_MS * NS_PER_MS)

/* Returns the voter's bit in `agree` and `tried`, or 0 if the host is not in the list. */
static uint64_t bit_of(const struct cluster_settings *t, uint16_t host)
{
	for (unsigned i = 0; i < t->n_voters; i++)
		if (t->voters[i] == host)
			return 1ull << i;
	return 0;
}

static bool same_list(const struct cluster_settings *a, const struct cluster_settings *b)
{
	return a->n_voters == b->n_voters && !memcmp(a->voters, b->voters, a->n_voters * sizeof(a->voters[0]));
}

void split_brain_start(struct split_brain *s, const struct cluster_settings *ours, uint16_t self,
		       struct split_brain_past past, uint64_t now_ns)
{
	bool served = past.served && !past.stopped;

	*s = (struct split_brain){
		.ours = *ours,
		.self = self,
		.agree = served ? (1ull << ours->n_voters) - 1 : bit_of(ours, self),
		.bootstrap = past.bootstrap,
		.served = served,
		.is_founded = past.served,
		.stopped = past.stopped,
		.begun_ns = now_ns,
		.wait_ns = MAX(ours->host_lease_ns + ours->host_lease_ns / 4, SETTLE_NS), /* clocks drift */
	};
}

static uint64_t in_new_places(const struct cluster_settings *before, uint64_t bits, const struct cluster_settings *now)
{
	uint64_t ret = 0;

	for (unsigned i = 0; i < before->n_voters; i++)
		if (bits >> i & 1)
			ret |= bit_of(now, before->voters[i]);
	return ret;
}

void split_brain_set_voters(struct split_brain *s, const struct cluster_settings *ours)
{
	if (same_list(&s->ours, ours))
		return;
	s->agree = s->served ? (1ull << ours->n_voters) - 1
			     : in_new_places(&s->ours, s->agree, ours) | bit_of(ours, s->self);
	s->tried = in_new_places(&s->ours, s->tried, ours);
	s->ours.n_voters = ours->n_voters;
	memcpy(s->ours.voters, ours->voters, sizeof(ours->voters));
}

static void forget(struct split_brain *s, uint16_t host)
{
	for (unsigned i = 0; i < s->n; i++)
		if (s->rival[i].host == host)
			s->rival[i--] = s->rival[--s->n];
}

void split_brain_link_up(struct split_brain *s, uint16_t host)
{
	forget(s, host);
	s->agree |= bit_of(&s->ours, host);
}

void split_brain_unreachable(struct split_brain *s, uint16_t host)
{
	s->tried |= bit_of(&s->ours, host);
}

/* Records a host with another list of voters as a rival. A restarted rival reports a smaller side than before, so the
 * larger size that it has reported is kept while its list stays the same. */
void split_brain_link_refused(struct split_brain *s, uint16_t host, const struct cluster_settings *theirs)
{
	struct rival *at = s->rival;

	split_brain_unreachable(s, host);
	if (same_list(&s->ours, theirs))
		return;
	if (host != s->self)
		s->agree &= ~bit_of(&s->ours, host);
	while (at < s->rival + s->n && at->host != host)
		at++;
	if (at == s->rival + RIVALS_MAX)
		return;
	if (at < s->rival + s->n && same_list(&at->settings, theirs) && at->settings.agreed > theirs->agreed)
		return;
	s->n += at == s->rival + s->n;
	*at = (struct rival){ .host = host, .settings = *theirs };
}

/* ---- precedence ---- */

/* Returns the size of a rival side. `several` means that this side has several hosts and grants locks. Then only the
 * rivals that were heard from count, so that one mistaken or lying host cannot stop this side by claiming a larger one.
 * Otherwise the claim is believed, because that rival may be the only host of a running cluster that this configuration
 * names. */
static unsigned side_size(const struct split_brain *s, const struct cluster_settings *t, bool several)
{
	unsigned claims = 0;

	for (unsigned i = 0; i < s->n; i++)
		claims += same_list(&s->rival[i].settings, t);
	return several ? MIN(t->agreed, claims) : t->agreed;
}

/* Encodes the order of precedence of split_brain.h as one number, with the first criterion in the highest bit. Returns
 * 0 for a side without a majority. */
static uint64_t rank(const struct cluster_settings *t, unsigned agreed)
{
	uint64_t hash = 0;

	if (2 * agreed <= t->n_voters)
		return 0;
	for (unsigned i = 0; i < t->n_voters; i++)
		hash = hash_mix(hash ^ t->voters[i]);
	return (uint64_t)(agreed > 1) << 63 | (uint64_t)t->serves << 62 | (uint64_t)agreed << 48 |
	       (uint64_t)t->n_voters << 40 | hash >> 32;
}

static uint64_t highest_rank(struct split_brain *s)
{
	uint64_t most = 0;

	for (unsigned i = 0; i < s->n; i++) {
		const struct cluster_settings *t = &s->rival[i].settings;
		uint64_t theirs = rank(t, side_size(s, t, s->ours.serves && s->ours.agreed > 1));

		if (theirs > most) {
			most = theirs;
			s->winner = s->rival[i];
		}
	}
	return most;
}

static bool rival_serves(const struct split_brain *s)
{
	for (unsigned i = 0; i < s->n; i++)
		if (s->rival[i].settings.serves)
			return true;
	return false;
}

/* Returns the time until which this host waits for hosts with another list to appear, or 0 if it need not wait. */
static uint64_t search_until(const struct split_brain *s)
{
	uint64_t all = (1ull << s->ours.n_voters) - 1;

	if (s->stopped || (s->bootstrap && s->observers_unheard))
		return s->begun_ns + SETTLE_NS;
	if (!s->bootstrap || (s->agree == all && s->ours.n_voters > 1))
		return 0;
	if (s->ours.n_voters == 1)
		return s->begun_ns + ALONE_NS;
	return (s->agree | s->tried) == all ? 0 : s->begun_ns + SETTLE_NS;
}

enum grants_paused split_brain_decide(struct split_brain *s, uint64_t now_ns, uint64_t *ret_again_ns)
{
	uint64_t until = search_until(s);

	s->ours.agreed = (uint8_t)__builtin_popcountll(s->agree);
	s->ours.serves = s->served && s->is_founded;
	*ret_again_ns = NEVER;
	if (highest_rank(s) > rank(&s->ours, s->ours.agreed)) {
		/* A bootstrapping voter that has no majority yet will usually soon meet others with its list. So at
		 * first it only pauses, and reports no conflict. */
		if (s->bootstrap && now_ns < s->begun_ns + SETTLE_NS && !rank(&s->ours, s->ours.agreed)) {
			*ret_again_ns = s->begun_ns + SETTLE_NS;
			return GRANTS_PAUSED;
		}
		s->stopped = true;
		s->served = s->ours.serves = false;
		s->ours.agreed = 0; /* a stopped side must not stop another one */
		s->wait_until_ns = 0;
		return GRANTS_REFUSED;
	}
	if (s->served)
		return GRANTS_ALLOWED;
	if (rival_serves(s) && !s->wait_until_ns)
		s->wait_until_ns = now_ns + s->wait_ns;
	until = MAX(until, s->wait_until_ns);
	if (now_ns < until) {
		*ret_again_ns = until;
		return GRANTS_PAUSED;
	}
	s->bootstrap = s->stopped = false;
	s->served = true;
	s->ours.serves = s->is_founded;
	return GRANTS_ALLOWED;
}
