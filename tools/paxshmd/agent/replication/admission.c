/* SPDX-License-Identifier: Apache-2.0 */
/* admission: decides which commands of the hosts enter the leader's queue (proposals.c). */
#include "tools/paxshmd/agent/internal.h"

#define DEFER_NS NS_PER_MS /* the longest deferral; a lock that is held for longer gains little from it */

/* Returns whether this RELEASE hands the lock to a guest that ignores hand-offs. The leader then removes the hand-off,
 * because an early end of that guest would otherwise count as the death of a holder. */
static bool is_vain_handoff(const struct agent *a, const struct command *c)
{
	return c->kind == COMMAND_RELEASE && guest_ignores_handoffs(a, c->release.next, c->release.next_incarnation);
}

static size_t encode_without_handoff(unsigned char bytes[COMMAND_BYTES_MAX], const struct command *release)
{
	struct command c = *release;

	c.release.next = 0;
	c.release.next_incarnation = 0;
	return proposals_encode(bytes, &c);
}

static void accept_next(struct agent *a, const struct command *c, const void *bytes, size_t len)
{
	struct accepted_command *last = &a->proposals.accepted[c->host];
	bool asks_again = last->is_handoff && c->kind == COMMAND_ACQUIRE && !c->names && !(c->flags & COMMAND_TRY);
	bool is_alone = !proposals_pending(a);

	if (!proposals_append(a, bytes, len))
		return;
	missing_guests_mark_in_way(a, c);
	spared_hosts_command_accepted(a, c);
	last->number++;
	last->is_handoff = c->kind == COMMAND_RELEASE && c->release.next;
	if (asks_again && is_alone)
		a->proposals.deferred_until_ns = a->now_ns + DEFER_NS;
}

/* Accepts a command only if it is unnumbered, or the next one of its host's registered incarnation. */
void proposals_accept(struct agent *a, const struct command *c, const void *bytes, size_t len)
{
	const struct host_row *h = tables_host(a->tables, c->host);
	unsigned char instead[COMMAND_BYTES_MAX];

	/* A repeated HOST_UP is dropped. Hosts repeat it while a pool's voter waits for the disk, and each slot would
	 * cost a write. While the disk is full, each is dropped: its host gives up, and another may get that id. */
	if (c->kind == COMMAND_HOST_UP && a->config.has_journal &&
	    (a->journal.is_full || (host_table_alive(a->tables, c->host) && h->nonce == c->host_up.nonce)))
		return;
	if (c->number == 0) {
		proposals_append(a, bytes, len);
		return;
	}
	if (host_table_alive(a->tables, c->host) != c->incarnation)
		return;
	if (a->proposals.accepted[c->host].incarnation != c->incarnation ||
	    a->proposals.accepted[c->host].number < h->last_number) {
		a->proposals.accepted[c->host].incarnation = c->incarnation;
		a->proposals.accepted[c->host].number = h->last_number;
	}
	if (is_vain_handoff(a, c)) {
		len = encode_without_handoff(instead, c);
		bytes = instead;
	}
	if (c->number == a->proposals.accepted[c->host].number + 1)
		accept_next(a, c, bytes, len);
}

void receive_commands(struct agent *a, uint16_t from, struct reader *r)
{
	while (a->commands.leading && reader_left(r)) {
		struct command c;
		size_t begin = r->at;

		if (!command_decode(r, &c) || c.host != from || command_is_leaders(c.kind)) {
			agent_bad_peer(a, from, "it sent commands that do not decode or are not its own");
			return;
		}
		proposals_accept(a, &c, r->bytes + begin, r->at - begin);
	}
}
