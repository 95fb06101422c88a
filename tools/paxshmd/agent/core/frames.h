/* SPDX-License-Identifier: Apache-2.0 */
/* frames: what agents send each other beside Paxos: the first byte of a WIRE_AGENT frame's body. docs/protocol.md
 * describes each. Numbers from 128 on belong to io/peers/voter_address.h. */
#ifndef PAXSHM_TOOLS_PAXSHMD_AGENT_CORE_FRAMES_H
#define PAXSHM_TOOLS_PAXSHMD_AGENT_CORE_FRAMES_H

enum agent_frame_kind {
	MSG_COMMANDS = 1,   /* encoded commands, for the leader */
	MSG_HOLDER_QUERY,   /* hops, to, from, claim, gen, key: which process of yours holds this lock? */
	MSG_HOLDER_ANSWER,  /* hops, to, from, claim, gen, owned, owner */
	MSG_SNAPSHOT_CHUNK, /* slot, len, offset, bytes of a snapshot */
	MSG_SNAPSHOT_HAVE,  /* slot, offset: bytes of it that were received; NOT_WANTED: send no more */
	MSG_RENEW,          /* incarnation, stamp with RENEW_SHORT: to the leader: renew my lease */
	MSG_RENEWED,        /* incarnation, stamp (of the request), slot (the highest proposed) */
	MSG_INDEX,          /* number: to the leader: how far is the log? */
	MSG_INDEX_ANSWER,   /* number, slot (the highest proposed) */
	MSG_LEAD,           /* host: to the leader: let this voter lead */
	MSG_HANDOFF,        /* delegation, used, incarnation, key: to the first waiter: I have released it */
	/* Each with a host, the nonce of its state, and two more numbers: */
	MSG_VOTE_WANTED,  /* 0, 0: to the leader: the voter of this host has lost its state and wants its vote back */
	MSG_VOTE_CLEAR,   /* ballot, 0: to the other voters: do you count any former vote of it? */
	MSG_VOTE_CLEARED, /* ballot, 1 if the sender has a vote: back: no, and I never will */
	MSG_VOTE_GIVEN,   /* ballot, slot: it votes again as soon as it has applied this slot */
	MSG_LEFT,         /* incarnation: to the leader: end it; no program of it holds a lock */
	MSG_LEVEL,        /* names, lacks, heard, level, lowest: what my build can read; the leader: and all hosts */
	MSG_ERA,          /* state, era, history: between voters: where I vote, or am ready to */
	/* asks, why, waits_for, voters: which hosts my configuration lists as voters; the leader: for whom the change
	 * waits */
	MSG_DESIRED_VOTERS,
	/* slot, list: the voters as I know them; with a slot: as they are in the snapshot of that slot, which
	 * follows */
	MSG_VOTERS,
	/* Each with the version of the list, and two more numbers: */
	/* ballot, slot: from the leader: do you have this list on disk, and nearly all up to this slot? */
	MSG_VOTERS_ASK,
	MSG_VOTERS_KNOWN, /* ballot, nonce: back: yes, and I have promised no higher ballot; the nonce of my state */
	/* era: between voters: another state of your host was registered in this era */
	MSG_STALE_ERA_FILE = 23,
	MSG_HANDOFF_ROUTED, /* hops, to, from, and as MSG_HANDOFF: through the leader, where there is no link */
	MSG_LEASES, /* ballot, then host, incarnation and time: to the voters: I lead no more; so much is left of each */
	/* Messages of programs, each with hops, to, from: */
	MSG_MESSAGE = 32,      /* call, address, message: put it into this mailbox */
	MSG_MESSAGE_DELIVERED, /* call, error, receiver, and of a batch how many: done; or why not */
	MSG_MESSAGE_REPLY,     /* call, receiver, message */
	MSG_MESSAGE_GONE,      /* receiver: this session has ended, and answers no call any more */
	MSG_MESSAGE_BATCH,     /* as MSG_MESSAGE; the message's bytes are a batch */
	/* Each with hops, to, from, and the session and number of the question: */
	MSG_JOB_QUERY = 40,   /* process, key: to which job does this process, or the holder of this lock, belong? */
	MSG_JOB_ANSWER,       /* error, pid, label */
	MSG_FEED_WANTED = 48, /* to the leader: send the slots that you hold back for me */
	MSG_PASS_ON,          /* volume, slot, then host and count: from the leader: send each of them so many slots */
	MSG_PASSED,           /* volume, slot, then host and linked: back */
	MSG_PASS_SNAPSHOT,    /* host: from the leader: send it a snapshot */
	/* Each with hops, to, from, and the number and node of a search for a deadlock: */
	MSG_EDGE_QUERY = 56,  /* rank, exact, mode, limit, key: what do the holders of this lock wait for? */
	MSG_EDGE_ANSWER,      /* count, edges */
	MSG_LINK_WANTED = 72, /* hops, to, from: I often hand you a lock through the leader: connect to me */
	MSG_LINK_MADE,        /* I have made this link for hand-offs */
};

#define NOT_WANTED UINT64_MAX
/* A flag in the stamp of a RENEW, which the leader returns unchanged: this host's lease ends before the leader's
 * count of it, whatever their clocks do. A peer that does not set it is dropped. No clock reaches this bit.
 * Compatibility: ends with the first release that refuses all agents of 0.1.0, which read it. */
#define RENEW_SHORT (1ull << 63)

#endif
