/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_register: how the voters of a site found, remove and resize its spaces, as a step function. Events go in;
 * frames, records for the disk, and orders to start and stop spaces come out. docs/design.md, "Spaces", says why it is
 * safe. Calls go from top to bottom:
 *
 *   space_register.c      events; questions and verdicts; what an observer does
 *   register_leader.c     the leader's decisions
 *   register_exchange.c   voters write records, tell them to each other, and become complete
 *   register_table.c      the records in memory
 *
 * Pure. Used by: space_start.c and the simulator.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_SPACES_SPACE_REGISTER_H
#define PAXSHM_TOOLS_PAXSHMD_IO_SPACES_SPACE_REGISTER_H

#include "tools/paxshmd/common/space_batch.h"
#include "tools/paxshmd/io/spaces/register_table.h"
#include "tools/paxshmd/io/spaces/space_frame.h"

#define REGISTER_PEERS (2 * VOTERS_MAX) /* those in force and those of the configuration */

struct register_action {
	enum register_action_kind {
		REGISTER_SEND,    /* host, frame, len */
		REGISTER_WRITE,   /* complete_for, entries, n: as IPC_RECORD; REGISTER_RECORDED must follow */
		REGISTER_START,   /* record, founds: a space that does not run */
		REGISTER_STOP,    /* record: a space that runs in another generation */
		REGISTER_VERDICT, /* verdict: on a question of this host */
		REGISTER_NO_ROOM, /* verdict: this leader has refused a space; for the log */
		REGISTER_MISSING, /* record: another voter has a space that is not open here; for the log */
	} kind;
	uint16_t host;
	const unsigned char *frame;
	size_t len;
	uint64_t complete_for;
	const struct space_batch_entry *entries;
	uint32_t n;
	struct space_record record;
	bool founds;
	const struct space_verdict *verdict;
};

/* None of the functions may step the register. */
struct register_config {
	uint16_t self;
	struct voter_list voters; /* of the configuration */
	uint32_t spaces;          /* the limit; 0: this host has none */
	bool has_register;        /* its keeper writes records */

	void *context;
	uint32_t (*configured_locks)(void *context, uint64_t space);   /* 0: the space is not open */
	bool (*fits)(void *context, uint64_t space, uint32_t locks);   /* an open space could start with that size */
	struct space_record (*running)(void *context, uint64_t space); /* generation 0: it does not run here */
	void (*act)(void *context, const struct register_action *action);
};

/* The site's own cluster, as this host sees it. */
struct register_site {
	struct voter_list voters; /* in force */
	uint64_t history;         /* 0: not known */
	uint64_t ballot;          /* of the leader */
	uint16_t leader;          /* 0: none. This host only while it has the lease */
};

struct register_event {
	enum register_event_kind {
		REGISTER_TICK,      /* site: the first event; then when that has changed, or the time has come */
		REGISTER_RECORDED,  /* batch: IPC_REGISTER or IPC_RECORDED */
		REGISTER_RUNNING,   /* record: at the start, for each space that runs */
		REGISTER_LINK_UP,   /* host */
		REGISTER_LINK_DOWN, /* host */
		REGISTER_FRAME,     /* host, frame */
		REGISTER_ASK,       /* question */
	} kind;
	uint64_t now_ns;
	const struct register_site *site;
	const struct space_batch *batch;
	struct space_record record;
	uint16_t host;
	const struct space_frame *frame;
	const struct space_question *question;
};

/* Another voter, while this host is one. All but `host` is about the present link. */
struct register_peer {
	uint16_t host; /* 0: the slot is free */
	uint64_t linked_ns;
	bool has_spoken;
	struct register_status heard, sent;
	uint64_t old_list; /* of its MSG_SPACES_TOLD */
	struct register_set untold;
	uint64_t send_ns; /* nothing is sent before */
};

struct space_register {
	struct register_config config;
	struct register_site site; /* its ballot stays while there is no leader */
	uint64_t now_ns;
	uint64_t report_ns; /* an observer reports its spaces then */
	uint64_t list;      /* as in struct register_status */
	/* A host counts as one of release 0.2.0 until its MSG_SPACES_HELLO comes. */
	enum register_link { REGISTER_UNLINKED, REGISTER_LINKED, REGISTER_LINKED_OLD } links[HOSTS_MAX];
	bool is_past_hello[HOSTS_MAX]; /* a frame of its agent has come on this link; a hello comes before those */
	struct register_peer peers[REGISTER_PEERS];
	struct register_table table;

	uint64_t complete_for;         /* a `list`; 0: none */
	uint64_t complete_for_sent;    /* to the keeper */
	uint64_t complete_for_on_disk; /* as the keeper last said */
	bool is_loaded, keeper_is_writing;
	struct register_set unwritten; /* entries that the keeper has not been sent */

	struct space_frame out;
	struct space_batch_entry batch[SPACE_FRAME_RECORDS];
};

/* *s is zeroed. It has megabytes, of which only what holds records is ever touched. */
void space_register_init(struct space_register *s, const struct register_config *config);

/* Returns when the next REGISTER_TICK is due. */
uint64_t space_register_step(struct space_register *s, const struct register_event *event);

struct space_record space_register_record(const struct space_register *s, uint64_t space); /* generation 0: none */

/* In place of an event, because it is called for each frame that is not for the register. */
static inline void space_register_note_frame(struct space_register *s, uint16_t host)
{
	s->is_past_hello[host] = true;
}

/* This host has on disk all records of a majority of the voters in force, or it need not: it is no such voter, or has
 * no spaces. The site's list of voters takes its next step only when that holds for a majority. */
bool space_register_has_inherited(const struct space_register *s, uint64_t now_ns);

#endif
