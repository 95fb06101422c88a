/* SPDX-License-Identifier: Apache-2.0 */
/* ledger_internal: what the files of space_ledger.h call of each other. */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_LEDGER_LEDGER_INTERNAL_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_LEDGER_LEDGER_INTERNAL_H

#include "lib/base/base.h"
#include "tools/paxshmd/spaces/ledger/space_ledger.h"

#define SILENT_NS NS_PER_S /* a voter with spaces sends a frame on a new link within this time */

static inline void ledger_act(const struct space_ledger *s, const struct ledger_action *action)
{
	s->config.act(s->config.context, action);
}

/* Whether `host` is a current voter or a configured one. Both count while the list of voters changes. */
static inline bool ledger_is_voter(const struct space_ledger *s, uint16_t host)
{
	return voter_list_place(&s->site.voters, host) >= 0 || voter_list_place(&s->config.voters, host) >= 0;
}

static inline bool ledger_is_complete(const struct space_ledger *s)
{
	return s->list && s->complete_for == s->list;
}

/* Returns the hash that identifies a list of voters in ledger_status.in_force. It is never 0. */
static inline uint64_t ledger_hash_of(const struct voter_list *voters)
{
	return hash_bytes(0, voters->voters, voters->n * sizeof(voters->voters[0])) | 1;
}

/* ---- ledger_leader.c ---- */

/* Answers a question of the host `from`. Call it only while this host is the site's leader. */
struct space_verdict leader_decide(struct space_ledger *s, uint16_t from, const struct space_question *question);

/* ---- ledger_exchange.c ---- */

void exchange_send(struct space_ledger *s, uint16_t to); /* sends s->out, if there is a link to that host */
struct space_frame *exchange_begin_records(struct space_ledger *s);
int exchange_slot(const struct space_ledger *s, uint16_t host); /* in s->peers; -1: it has none */

/* Starts the space of an entry, if it is open, not removed and does not run. */
void exchange_start(const struct space_ledger *s, const struct ledger_entry *e);
/* Returns how this voter would begin the generation of a record whose sender has the ledger_status.list `list`. */
enum space_beginning exchange_beginning(struct space_ledger *s, const struct space_record *record, uint64_t list);
/* Merges a record, and has it written. Returns its entry; NULL: the ledger is full. */
struct ledger_entry *exchange_learn(struct space_ledger *s, const struct space_record *record,
				    enum space_beginning beginning);

void exchange_set_site(struct space_ledger *s, const struct ledger_site *site);
void exchange_link_changed(struct space_ledger *s, uint16_t host);
void exchange_receive(struct space_ledger *s, int slot, const struct space_frame *m);
void exchange_recorded(struct space_ledger *s, const struct space_batch *batch);
uint64_t exchange_flush(struct space_ledger *s); /* after each event; returns when it is due again */

#endif
