/* SPDX-License-Identifier: Apache-2.0 */
#include "net/paxos/roles.h"
#include "tools/paxshmd/agent/internal.h"

#include <syslog.h>

#define HISTORY_LOST "has applied slots that the pool's journal has lost, so its locks may have second holders"

static uint16_t only_voter(const struct agent *a)
{
	return a->state.header->voters.voters[0];
}

static uint64_t author(const struct agent *a)
{
	return hash_mix(a->tables->agreed.leads) ^ tables_host(a->tables, only_voter(a))->nonce;
}

/* ---- the guest ---- */

void divergence_found(struct agent *a)
{
	if (!a->config.is_guest)
		return;
	leases_renounce(a);
	agent_fatal(a,
		    "event=history.lost reason=\"this host " HISTORY_LOST ": its sessions end, and it joins again\"");
}

void send_history(struct agent *a)
{
	if (!a->config.is_guest || !a->linked[only_voter(a)] || snapshot_installing(a))
		return;
	struct writer w = agent_frame_begin(a, MSG_HISTORY);

	put_u64(&w, a->tables->agreed.applied);
	put_u64(&w, author(a));
	agent_frame_send(a, only_voter(a), &w);
}

/* ---- the voter ---- */

/* Tells a guest that its log has diverged, and ignores it from now on. The guest is declared down only when its lease
 * has ended, because its holders may run until then. */
static void refuse(struct agent *a, uint16_t host, uint64_t slot)
{
	struct writer w = agent_frame_begin(a, MSG_HISTORY_LOST);

	agent_frame_send(a, host, &w);
	a->divergence.is_refused[host] = true;
	feed_link(a, host, false);
	agent_log(a, LOG_ERR,
		  "event=guest.diverged host=%u slot=%llu text=\"the guest " HISTORY_LOST
		  ", and tokens and counters may repeat: check whether the file server has lost synced data\"",
		  host, (unsigned long long)slot);
}

/* Refuses a guest whose last slot is not in the voter's log, or has another author there. A slot that precedes all
 * known authors needs no check: it has left the log, so a snapshot replaces that guest's tables. */
void receive_history(struct agent *a, uint16_t from, struct reader *r)
{
	uint64_t slot = get_u64(r), its_author = get_u64(r);
	unsigned n = a->divergence.n;

	while (n && a->divergence.authors[n - 1].first_slot > slot)
		n--;
	if (reader_done(r) && n && (slot > a->tables->agreed.applied || a->divergence.authors[n - 1].id != its_author))
		refuse(a, from, slot);
}

/* ---- both ---- */

void divergence_link_up(struct agent *a, uint16_t host)
{
	a->divergence.is_refused[host] = false;
	if (a->config.is_guest && host == only_voter(a)) {
		paxos_log_forget_beyond_gap(&a->paxos); /* the journal may have lost slots that wait here, too */
		catchup_drop(a);
		send_history(a);
	}
}

void divergence_note_author(struct agent *a)
{
	struct divergence *d = &a->divergence;

	if (!a->config.has_journal || (d->n && d->authors[d->n - 1].id == author(a)))
		return;
	if (d->n == AUTHORS_MAX)
		memmove(d->authors, d->authors + 1, --d->n * sizeof(d->authors[0]));
	d->authors[d->n++] = (struct author){ .first_slot = a->tables->agreed.applied, .id = author(a) };
}

/* A sole voter never proposes a slot again, so each slot has the ballot of the last LEADS. Any other ballot shows a
 * guest that its log has diverged. This check needs no help from the voter. */
void divergence_slot_applied(struct agent *a, const struct paxos_entry *entry)
{
	if (entry->ballot != a->tables->agreed.leads)
		divergence_found(a);
	divergence_note_author(a);
}
