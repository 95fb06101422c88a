/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_ledger: how the voters of a site create, remove and resize its spaces, as a step function. Events go in;
 * frames, records for the disk, and orders to start and stop spaces come out. ../README.md says why it
 * is safe. Calls go from top to bottom:
 *
 *   space_ledger.c      events; questions and verdicts; what an observer does
 *   ledger_leader.c     the leader's decisions
 *   ledger_exchange.c   voters write records, tell them to each other, and become complete
 *   ledger_table.c      the records in memory
 *
 * Pure. Used by: space_start.c and the simulator.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_LEDGER_SPACE_LEDGER_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_LEDGER_SPACE_LEDGER_H

#include "tools/paxshmd/spaces/ledger/ledger_table.h"
#include "tools/paxshmd/spaces/ledger/space_frame.h"
#include "tools/paxshmd/spaces/space_batch.h"

#define LEDGER_PEERS (2 * VOTERS_MAX) /* the current voters and the configured ones */

struct ledger_action {
	enum ledger_action_kind {
		LEDGER_SEND,    /* host, frame, len */
		LEDGER_WRITE,   /* complete_for, entries, n: as IPC_RECORD; LEDGER_RECORDED must follow */
		LEDGER_START,   /* record: a space that does not run */
		LEDGER_STOP,    /* record: a space that runs in another generation */
		LEDGER_VERDICT, /* verdict: on a question of this host */
		LEDGER_NO_ROOM, /* verdict: this leader has refused a space; for the log */
		LEDGER_MISSING, /* record: another voter has a space that is not open here; for the log */
	} kind;
	uint16_t host;
	const unsigned char *frame;
	size_t len;
	uint64_t complete_for;
	const struct space_batch_entry *entries;
	uint32_t n;
	struct space_record record;
	const struct space_verdict *verdict;
};

/* The callbacks must not call space_ledger_step(). */
struct ledger_config {
	uint16_t self;
	struct voter_list voters; /* of the configuration */
	uint32_t spaces;          /* the limit; 0: this host has none */

	void *context;
	uint32_t (*configured_locks)(void *context, uint64_t space);   /* 0: the space is not open */
	bool (*fits)(void *context, uint64_t space, uint32_t locks);   /* an open space could start with that size */
	struct space_record (*running)(void *context, uint64_t space); /* generation 0: it does not run here */
	void (*act)(void *context, const struct ledger_action *action);
};

/* The site's own cluster, as this host sees it. */
struct ledger_site {
	struct voter_list voters; /* the current ones */
	uint64_t history;         /* 0: not known */
	uint64_t ballot;          /* of the leader */
	uint16_t leader;          /* 0: none. This host only while it has the lease */
};

struct ledger_event {
	enum ledger_event_kind {
		LEDGER_TICK,      /* site: sent first, then whenever `site` changes or the tick is due */
		LEDGER_RECORDED,  /* batch: IPC_LEDGER or IPC_RECORDED */
		LEDGER_RUNNING,   /* record: at the start, for each space that runs */
		LEDGER_LINK_UP,   /* host */
		LEDGER_LINK_DOWN, /* host */
		LEDGER_FRAME,     /* host, frame */
		LEDGER_ASK,       /* question */
	} kind;
	uint64_t now_ns;
	const struct ledger_site *site;
	const struct space_batch *batch;
	struct space_record record;
	uint16_t host;
	const struct space_frame *frame;
	const struct space_question *question;
};

/* This voter's view of another voter. All fields but `host` are reset when the link changes. */
struct ledger_peer {
	uint16_t host; /* 0: the slot is free */
	uint64_t linked_ns;
	bool has_spoken;
	struct ledger_status heard, sent;
	struct ledger_set untold;
	uint64_t send_ns; /* no records are sent to it before this time */
};

struct space_ledger {
	struct ledger_config config;
	struct ledger_site site; /* its ballot stays while there is no leader */
	uint64_t now_ns;
	uint64_t report_ns; /* when an observer next reports its running spaces */
	uint64_t list;      /* as in struct ledger_status */
	enum ledger_link {
		LEDGER_UNLINKED,
		LEDGER_LINKED,       /* nothing has come yet */
		LEDGER_PEER_WITH,    /* it has spaces: MSG_SPACES_HELLO came first. Only such a host gets records */
		LEDGER_PEER_WITHOUT, /* a frame for the agent came first */
	} links[HOSTS_MAX];
	struct ledger_peer peers[LEDGER_PEERS];
	struct ledger_table table;

	uint64_t complete_for;         /* the `list` for which this ledger is complete; 0: none */
	uint64_t complete_for_sent;    /* the value last sent to the keeper */
	uint64_t complete_for_on_disk; /* as the keeper last said */
	bool is_loaded;                /* the keeper has sent its ledger; never on a host without spaces */
	bool keeper_is_writing;
	struct ledger_set unwritten; /* entries that the keeper has not been sent */

	struct space_frame out;
	struct space_batch_entry batch[SPACE_FRAME_RECORDS];
};

/* *s must be zeroed. It is megabytes large, but only the pages that hold records are ever touched. */
void space_ledger_init(struct space_ledger *s, const struct ledger_config *config);

/* Returns when the next LEDGER_TICK is due. */
uint64_t space_ledger_step(struct space_ledger *s, const struct ledger_event *event);

struct space_record space_ledger_record(const struct space_ledger *s, uint64_t space); /* generation 0: none */

/* Notes that `host` has sent a frame for the agent. If no MSG_SPACES_HELLO came before it, that host has no spaces.
 * This is no event, because it runs for every such frame and must be cheap. */
static inline void space_ledger_note_frame(struct space_ledger *s, uint16_t host)
{
	if (s->links[host] == LEDGER_LINKED)
		s->links[host] = LEDGER_PEER_WITHOUT;
}

/* Whether this host has on disk all records of a majority of the current voters. It is also true if the host is no
 * current voter or has no spaces. The site changes its voters further only when this holds for a majority. */
bool space_ledger_has_inherited(const struct space_ledger *s, uint64_t now_ns);

#endif
