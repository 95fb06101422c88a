/* SPDX-License-Identifier: Apache-2.0 */
/*
 * agent_state: the agent state that survives the process, beside the tables: the private segment, which only the
 * agent maps.
 *
 *   header | undo log | Paxos state | sessions | requests | host locks | their buckets | commands | inbox
 *
 * It consists of arrays of fixed size and of indices into them (0: none), and changes only under undo.
 *
 * request    what one call of a session waits for: a lock, or the name of its holder
 * host lock  one key that this host holds, keeps idle or waits for; its gate (shm/gate/gate.h) has the same index
 * command    a numbered command of this host that is not known to be applied yet
 * inbox      a snapshot: received, or being installed; else room to make one for another host
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_AGENT_CORE_AGENT_STATE_H
#define PAXSHM_TOOLS_PAXSHMD_AGENT_CORE_AGENT_STATE_H

#include "tools/paxshmd/agent.h"
#include "shm/state/command.h"

#define COMMANDS_MAX 1024u       /* numbered commands under way; a power of two */
#define TRANSACTION_REQUESTS 64u /* requests that leave a wait queue in one transaction, at most */

enum session_state {
	SESSION_FREE,
	SESSION_OPEN,
	SESSION_BANNED, /* wrote an invalid request: its rings are read no more, and it ends with its processes */
	SESSION_ENDING, /* its requests and gates are being cleaned up, some per turn */
};

#define SWEEP_DONE UINT32_MAX

struct session_record {
	uint32_t state;
	uint32_t head, tail;   /* of its rings: requests taken, completions written */
	uint32_t requests;     /* list, newest first */
	uint32_t closing_call; /* ENDING: the call that closed it; CALL_NONE: its processes died */
	uint32_t sweep_at;     /* ENDING: it holds no gate below this one; SWEEP_DONE: none at all */
	/* how many sessions this host had opened then: names it for good, where its slot is used again */
	uint64_t opened;
	struct session_identity identity;
	uint32_t call_request[RING_CALLS]; /* the request that a call waits for; 0: none */
};

enum request_state {
	REQUEST_FREE,
	REQUEST_WAITING,  /* in the queue of its host lock */
	REQUEST_GRANTING, /* its session is being given the gate, or converts: the host lock's `granting` */
	REQUEST_SHARING,  /* holds the lock in shared mode: among the host lock's `sharers` */
	REQUEST_QUERYING, /* asks who holds the lock: among the host lock's `queries` */
	/* About a name or a value (locks/values.c), among the host lock's `watches`: */
	REQUEST_WATCHING,  /* answered when the name is not as its program has seen it any more */
	REQUEST_REPORTING, /* answered when its command is applied */
};

enum query_stage {
	QUERY_INDEX,      /* has to learn the read index from the leader first */
	QUERY_INDEX_SENT, /* waits for the answer `number`, and until that index is applied */
	QUERY_LOOK,       /* looks into the tables, then is answered or asks the holding host */
	QUERY_SENT,       /* waits for the answer of that host */
};

struct request {
	uint32_t gen; /* rises each time the record is freed */
	/* enum request_state, enum query_stage (REPORTING: it brings an address, or is a stop for all; WAITING: the
	 * ACQUIRE publishes it, see name_acquire(); of a count: COUNT_QUEUES), REQUEST_*, enum request_op */
	uint8_t state, stage, flags, op;
	uint32_t session, call, lock;
	uint32_t next, prev; /* in a list of the host lock; next also in the free list */
	uint32_t session_next, session_prev;
	uint32_t mode; /* of an acquisition: LOCK_MODE_ */
	union {
		uint64_t token; /* SHARING; REPORTING: of the start that it is about; a write: the gate's count */
		uint64_t limit; /* a REQUEST_PERMIT that is WAITING or QUERYING: of its semaphore */
		int64_t by;     /* of a count: what it adds */
	};
	uint64_t since_ns; /* when it came into its state; QUERY_SENT: when to ask again */
	/* QUERY_INDEX_SENT: of the message; later: 1 if the holder in the tables has released it. WATCHING: the
	 * name_version() that its program has seen. REPORTING: of the command. SHARING: the delegation of a permit. */
	uint64_t number;
	uint64_t give_up_ns; /* QUERYING: when to answer with what is known by then; a write: that there is no room */
};

/* locks/settle.c has the diagram. */
enum host_lock_state {
	HOST_LOCK_NONE,       /* not requested from the cluster */
	HOST_LOCK_TRYING,     /* ACQUIRE with TRY is under way */
	HOST_LOCK_ACQUIRING,  /* ACQUIRE is under way, or applied and queued */
	HOST_LOCK_CANCELLING, /* CANCEL is under way */
	HOST_LOCK_DELEGATED,  /* delegated to this host */
	HOST_LOCK_PERMITTED,  /* a permit was granted, and no request has it yet: locks/permits.c */
};

/* Of a host lock in PR whose delegation is still exclusive. locks/convert.c has the diagram. */
enum conversion {
	CONVERSION_NONE,
	CONVERSION_DUE,    /* CONVERT is to be issued */
	CONVERSION_SENT,   /* CONVERT is under way */
	CONVERSION_PAUSED, /* it had no effect, and is repeated after a pause */
};

struct host_lock {
	uint32_t next;          /* in its bucket, or in the free list */
	uint8_t state;          /* enum host_lock_state */
	uint8_t release_unused; /* DELEGATED: released as soon as nobody here wants it */
	uint8_t queued;         /* in the cluster's wait queue; if DELEGATED, by an unconfirmed direct hand-off */
	uint8_t key_len;
	uint32_t head, tail;               /* WAITING requests, oldest first */
	uint32_t queries;                  /* QUERYING requests */
	uint32_t granting, granting_count; /* the GRANTING request, 0: none, and the gate's count before */
	uint32_t n_waiting, n_blocking;    /* WAITING requests; of them, without TRY */
	union {
		uint32_t full_tries;     /* NONE: how often the lock table was full */
		uint32_t former_key_len; /* of a free record */
	};
	uint32_t mode; /* DELEGATED: LOCK_MODE_; of a name PR, because a request holds it and not the gate */
	uint32_t sharers, shared_tokens; /* SHARING requests; DELEGATED in PR: how many tokens were given */
	uint32_t watches;                /* WATCHING and REPORTING requests */
	uint8_t name;                    /* the key is a name's: locks/name.c */
	uint8_t died;                    /* a name, DELEGATED; PERMITTED: a holder died, and nobody was told since */
	uint8_t stopped;                 /* of a name: those who wait are refused */
	uint8_t conversion;              /* DELEGATED: enum conversion */
	uint16_t limit;    /* of the last ACQUIRE, and so of the permits of this host; 0: it was for a lock */
	uint8_t releasing; /* a name: its RELEASE is under way, and a stop before that refuses its waiters */
	uint8_t refills;   /* DELEGATED in PR: how often the range at `base` was doubled: locks/refill.c */
	uint64_t hash;
	uint64_t number; /* of the last command about this key */
	/* DELEGATED; in EX, the terms of the gate say what it allows. Otherwise that of the newest permit; 0: none */
	uint64_t delegation;
	union {
		uint64_t base;           /* DELEGATED: of its tokens; PERMITTED: the token */
		uint64_t release_number; /* while `releasing`: of that command */
	};
	union {
		uint64_t remote_since_ns; /* DELEGATED: since when another host waits, CLOCK_MONOTONIC; 0: none does */
		uint64_t owed_from;       /* otherwise: the newest permit whose RELEASE found no room; 0: none */
	};
	uint8_t key[KEY_MAX + 1];
};

struct stored_command {
	uint16_t len;
	uint8_t kind, spare[5];
	uint8_t bytes[COMMAND_BYTES_MAX];
};

/* Room for the header. The next build goes on with this state when the service is restarted, so new fields come at the
 * end of the header, where they are 0 then, and all other structures of this file stay as they are. */
#define HEADER_BYTES 1024u

struct agent_state_header {
	struct segment_header segment;
	uint64_t nonce; /* identifies this state */
	uint64_t shape; /* hash of the settings that it was made for */
	uint32_t votes; /* with this state the host may vote */
	uint32_t n_sessions, n_requests, n_locks, n_buckets;
	uint32_t leading; /* Paxos led when this was last written */
	uint64_t undo_at, paxos_at, sessions_at, requests_at, locks_at, buckets_at, commands_at, inbox_at;
	uint64_t inbox_size;
	uint64_t incarnation;  /* of this host, while it is registered */
	uint64_t first_number; /* commands first_number .. next_number - 1 are under way */
	uint64_t next_number;
	uint64_t installing;    /* bytes of the snapshot in the inbox; 0: none is being installed */
	uint64_t invalidate_at; /* host locks from this one on are of an ended incarnation; 0: none is */
	uint32_t requests_free, requests_high, requests_used;
	uint32_t locks_free, locks_high, locks_used;
	uint32_t sessions_used, spare;
	uint64_t sessions_opened; /* so far */
	/* replication/era.c */
	uint64_t era_voted; /* this voter may have voted up to this era; NEVER: nobody knows */
	/* the era up to which the era file lets this state vote, plus 1; 0: the file does not know this state */
	uint64_t era_recorded;
	uint64_t history_recorded; /* what it says of … */
	uint64_t history;          /* the history of the cluster; 0: not known */
	/* since then no state of this host has voted in an era before the next one in which it will */
	uint64_t gone_ns;
	/* replication/voters.c */
	struct voter_list voters;        /* the current ones */
	struct voter_list voters_coming; /* with the snapshot of slot voters_coming_at */
	uint64_t voters_coming_at;
	uint64_t voters_recorded; /* the version that is on disk, and 1; 0: not known */
	uint64_t vote_given;      /* the version with which this state last got a vote */
	uint64_t voters_guessed;  /* 1: they are those of the configuration; this host has heard of no others */
	/* replication/leases.c: what was left of the hosts' leases when an agent ended in order; it is in the inbox */
	uint64_t leases_len, leases_hash;
};

_Static_assert(sizeof(struct session_record) % 8 == 0, "whole words");
_Static_assert(sizeof(struct request) % 8 == 0, "whole words");
_Static_assert(sizeof(struct host_lock) % 8 == 0, "whole words");
_Static_assert(sizeof(struct stored_command) % 8 == 0, "whole words");
_Static_assert(sizeof(struct agent_state_header) % 8 == 0, "whole words");
_Static_assert(sizeof(struct agent_state_header) <= HEADER_BYTES, "what is behind the header stays where it is");

/* Pointers into a mapped private segment. */
struct agent_state {
	struct agent_state_header *header;
	struct undo_log *undo;
	struct paxos_memory *paxos;
	struct session_record *sessions; /* [1 .. n_sessions] */
	struct request *requests;        /* [1 .. n_requests] */
	struct host_lock *locks;         /* [1 .. n_locks] */
	uint32_t *buckets;               /* n_buckets, a power of two */
	struct stored_command *commands; /* [number % COMMANDS_MAX] */
	unsigned char *inbox;
};

/* Formats a zeroed segment, or takes over the state in it; *ret_fresh says which. NULL, or a text that says what
 * does not fit. */
const char *agent_state_attach(struct agent_state *ret, struct agent_state_header *p, const struct agent_config *config,
			       bool *ret_fresh);

/* The capacity of this host's tables: the agreed one, and its own gates, sessions and requests. */
struct table_capacity agent_state_tables_capacity(const struct agent_limits *limits);

#endif
