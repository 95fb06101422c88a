/* SPDX-License-Identifier: Apache-2.0 */
/* locks: the locks of this host. */
#ifndef PAXSHM_TOOLS_PAXSHMD_AGENT_LOCKS_LOCKS_H
#define PAXSHM_TOOLS_PAXSHMD_AGENT_LOCKS_LOCKS_H

#include "shm/gate/gate_repair.h"
#include "shm/gate/gate_share.h"
#include "shm/session/ring.h"
#include "shm/state/lock_table.h"
#include "shm/state/value_table.h"
#include "tools/paxshmd/agent/core/agent_state.h"

struct agent;

/* ---- host_lock.c: records of keys, of locks and of names; host lock i uses gate i ---- */

#define HOST_LOCK_HEAD offsetof(struct host_lock, key) /* what changes while a host lock keeps its key */

struct host_lock *host_lock_of(struct agent *a, uint32_t lock);
struct tables *host_lock_table(const struct agent *a, bool name); /* which the cluster has agreed on */
uint32_t host_lock_find(const struct agent *a, bool name, const void *key, uint32_t len); /* 0: none */
bool tokens_exhausted(struct agent *a, uint32_t lock); /* this host must not ask for it: token_limit.c */
uint32_t host_lock_find_hashed(const struct agent *a, bool name, const void *key, uint32_t len, uint64_t hash);
uint32_t host_lock_row(const struct agent *a, const struct host_lock *l);            /* in its table; 0: none */
struct lock_value host_lock_value(const struct agent *a, const struct host_lock *l); /* of that row; zeros: none */
uint32_t host_lock_remote_waiters(const struct agent *a, const struct host_lock *l); /* other hosts */
bool host_lock_is_granted(const struct host_lock *l);                                /* DELEGATED or PERMITTED */
bool host_lock_is_here(const struct host_lock *l); /* it is delegated to this host, or a process here has a permit */
bool host_lock_has_room(const struct agent *a);
uint32_t host_lock_new(struct agent *a, bool name, const void *key, uint32_t len); /* 0: no room */
void host_lock_free(struct agent *a, uint32_t lock);                               /* its state is NONE */

/* Issues a command about the key of the host lock, which notes its number; false: no room. */
bool host_lock_issue(struct agent *a, struct host_lock *l, struct command *c);

/* Programs find the host lock's gate through the lock's table row, whichever host holds the lock: they see there who
 * waits, and use counts. */
void host_lock_publish_gate(struct agent *a, uint32_t lock);

/* ---- requests.c: records of what programs asked for ---- */

/* The process that holds a lock, as hosts tell each other. */
struct holder {
	uint32_t host, pid, session;     /* pid 0: none, or not known */
	uint64_t start, token, since_ns; /* since: CLOCK_MONOTONIC of this host; 0: not known */
	char program[sizeof(((struct session_row *)0)->program)];
};

struct holder session_holder(const struct agent *a, uint32_t slot, uint64_t token, uint64_t since_ns);
struct holder shared_holder(const struct agent *a, uint32_t lock); /* one of those in REQUEST_SHARING */

/* Whether a process holds the lock. A reader that was too quick to be named is known by its token alone. */
static inline bool holder_exists(const struct holder *h)
{
	return h->pid || h->token;
}

struct requests {
	uint32_t querying;    /* in REQUEST_QUERYING */
	uint32_t queries;     /* how many came into that state so far */
	uint64_t transaction; /* that `answered` belongs to */
	unsigned answered;    /* by requests_refuse() */
};

struct request *request_of(struct agent *a, uint32_t request);
/* What a program names in REQUEST_RELEASE: the generation of the record, above its index. */
uint64_t request_claim(struct agent *a, uint32_t request);
bool request_lacks_host_lock(const struct agent *a, const struct ring_request *r); /* and nothing else */

/* What a request that is WAITING or QUERYING asks for. */
static inline struct lock_access request_access(const struct request *r)
{
	return (struct lock_access){ (uint8_t)r->mode, r->op == REQUEST_PERMIT ? (uint16_t)r->limit : 0 };
}

struct lock_access host_lock_wanted(struct agent *a, uint32_t lock); /* by its oldest waiter */

/* 0: no room for it, or for a host lock. */
uint32_t request_new(struct agent *a, uint32_t slot, const struct ring_request *r);
void request_free(struct agent *a, uint32_t request); /* it is in no list */

void request_wait(struct agent *a, uint32_t request); /* at the end of the queue */
void request_query(struct agent *a, uint32_t request, enum query_stage stage);
void request_share(struct agent *a, uint32_t request);
/* WATCHING or REPORTING */
void request_watch(struct agent *a, uint32_t request, enum request_state state, uint64_t number);
void request_unlink(struct agent *a, uint32_t request); /* out of its list, without an answer */

/* Answer its call. */
void request_complete(struct agent *a, uint32_t request, struct ring_completion *completion);    /* the request stays */
void request_answer(struct agent *a, uint32_t request, int result, const struct holder *holder); /* frees it */

/* Whether the current transaction has room for one more request that is answered while others wait. */
bool requests_transaction_has_room(struct agent *a);
/* Answers the waiting requests that have this flag (0: all). False: the rest needs another transaction. */
bool requests_refuse(struct agent *a, uint32_t lock, uint8_t flag, int result, const struct holder *holder);

void requests_rebuild(struct agent *a); /* after a restart */

/* ---- gates.c: steps at one gate ---- */

/* A step at a gate is repeated while other processes change the same words. After this many tries the gate is skipped
 * and revisited later: only a faulty process writes there all the time. */
#define GATE_TRIES 4u
/* The same where processes that work correctly may be in the way and what follows relies on the step. */
#define GATE_TRIES_SURE 1024u

bool gate_session_owns(uint64_t word);
bool gate_owner_is_nobody(const struct agent *a, uint64_t word); /* the owner is a slot without a session */
uint32_t gate_tokens_used(const struct agent *a, uint32_t lock); /* of the current delegation */

/* Delegations. Starting one fails while a process overwrites the gate all the time. */
bool gate_start(struct agent *a, uint32_t lock, bool died, uint32_t *ret_count);
void gate_end_delegation(struct agent *a, uint32_t lock);
void gate_invalidate(struct agent *a, uint32_t lock); /* also takes the lock from a session that holds it */

/* Asks for the gate. Those who wait there since before `since_ns` may still get the lock first. DONE: the agent owns
 * the gate; WAITS. */
enum gate_next gate_take_back(struct agent *a, uint32_t lock, uint64_t since_ns);

/* Keys. */
void gate_new_key(struct agent *a, uint32_t lock);
void gate_reset_counts(struct agent *a, uint32_t lock); /* the use counts that programs see start again */

/* The wait queue of a gate that the agent owns. */
uint32_t gate_oldest_waiter(struct agent *a, uint32_t lock); /* its record; 0: none */
bool gate_has_waiters(struct agent *a, uint32_t lock);
void gate_dismiss_waiters(struct agent *a, uint32_t lock); /* all of them arrive anew */
/* To the oldest waiter, else to any session. False: not yet, because other processes keep changing it. */
bool gate_open_to_next(struct agent *a, uint32_t lock);

void gate_log_damage(struct agent *a, uint32_t lock, const char *what);
void gates_wake_chosen(struct agent *a); /* waiters that a killed session chose and may not have woken */

/* ---- delegation.c: what a grant of the cluster allows ---- */

/* In the current transaction: by the lock's table row; or before the log says so, with these values. */
void delegation_granted(struct agent *a, uint32_t lock, uint32_t row);
void delegation_begin(struct agent *a, uint32_t lock, const struct lock_hold *hold);
void delegation_note_remote_waiters(struct agent *a, uint32_t lock); /* from then on local hand-overs are bounded */
void delegation_restore_terms(struct agent *a, uint32_t lock);       /* after a restart */

/* ---- settle_queue.c: host locks to settle again ---- */

/* What a host lock needs next. */
enum settled {
	SETTLED,            /* nothing until something changes */
	SETTLE_NEXT_TURN,   /* more of the same, after other locks had their turn */
	SETTLE_WITH_ROOM,   /* a command */
	SETTLE_AFTER_PAUSE, /* another look */
	SETTLE_ACQUIRE,     /* the permits of this host do not keep it from asking the cluster */
	SETTLE_RELEASE,     /* nobody here is next: the lock goes back to the cluster. The agent owns its gate */
};

struct settle_queue {
	uint32_t *ring, first, count;
	uint8_t *queued;  /* [lock] */
	bool next_turn;   /* some need no command, only a transaction of their own */
	uint32_t pass_at; /* the next host lock of a pass over all of them; 0: there is none */
	bool pass_again;  /* and another one follows */
};

struct recheck {
	uint32_t *locks, count;
	uint8_t *queued; /* [lock] */
	uint64_t at_ns, pause_ns;
};

void settle_with_room(struct agent *a, uint32_t lock);
void settle_next_turn(struct agent *a, uint32_t lock);
void settle_all_next_turn(struct agent *a);
/* The same, some in each turn: all of a million at once would take longer than the leader's lease. */
void settle_all_soon(struct agent *a);
bool settle_pass_goes_on(const struct agent *a);
bool settle_due(const struct agent *a); /* the next turn should follow at once */
/* A turn takes `count` host locks, while a command has room or settle_queue_begin() said true. */
bool settle_queue_begin(struct agent *a);
uint32_t settle_queue_take(struct agent *a);

/* Rechecks find what nobody reports, such as the release of a session that was killed before it could tell. The pause
 * doubles each time. */
void recheck_later(struct agent *a, uint32_t lock);
void recheck_pause(struct agent *a, uint64_t pause_ns);
void recheck_soon(struct agent *a); /* a session has ended, and may have released any of them */
void recheck_tick(struct agent *a); /* due ones: into the queue */
uint64_t recheck_wake_at(const struct agent *a);

/* ---- settle_level.c: requests that need every host to have a level ---- */

struct settle_level {
	uint32_t awaited;   /* a bit for each level of which a request waits to know */
	uint64_t logged_ns; /* when a refusal was last logged */
};

/* Before a command of this level is issued. 0: all hosts can read it. -EAGAIN: that is not known yet, and all host
 * locks are settled when it is. -EOPNOTSUPP: a host is too old, and the log says which; the request gets that. */
int settle_level_check(struct agent *a, uint32_t level);
void settle_level_tick(struct agent *a);

/* ---- exclusive.c: which process gets a lock that is delegated in EX ---- */

/* Grants the lock to local processes in their order, as far as that is possible now. Commits transactions of its
 * own. */
enum settled exclusive_settle(struct agent *a, uint32_t lock);
struct holder exclusive_holder(const struct agent *a, uint32_t lock);
void exclusive_rebuild(struct agent *a); /* after a restart: finishes what the predecessor had begun */

/* ---- readers.c: processes that share a lock without the agent ---- */

void readers_count(struct agent *a, uint32_t lock);    /* adds the tokens that readers drew to `shared_tokens` */
uint64_t readers_draw(struct agent *a, uint32_t lock); /* for a grant by the agent; 0: the range is used up */

void readers_open(struct agent *a, uint32_t lock);  /* commits */
void readers_close(struct agent *a, uint32_t lock); /* also before the host lock's range changes */
/* Closes. False: no reader holds the lock, and none can come. True: one of them will report its release. */
bool readers_remain(struct agent *a, uint32_t lock);

struct holder readers_holder(const struct agent *a, uint32_t lock);                  /* one of them, if any */
uint32_t readers_session_with(const struct agent *a, uint32_t lock, uint64_t token); /* its slot; 0: none */

/* ---- shared.c: which processes share a lock that is delegated in PR ---- */

enum settled shared_settle(struct agent *a, uint32_t lock);             /* as exclusive_settle() */
struct holder shared_lock_holder(const struct agent *a, uint32_t lock); /* one of them, of either kind */
bool shared_is_held(const struct agent *a, uint32_t lock);

/* ---- convert.c: from exclusive to shared ---- */

/* Unless this answers the request, convert_finish() must follow the commit of the transaction. */
void convert_request(struct agent *a, uint32_t slot, const struct ring_request *r);
void convert_finish(struct agent *a, uint32_t lock);         /* also what a predecessor began. Commits */
enum settled convert_settle(struct agent *a, uint32_t lock); /* as exclusive_settle(), during a conversion */
/* This host's commands up to `number` are applied. A CONVERT among them that brought no grant is repeated. */
void convert_applied(struct agent *a, uint32_t lock, uint64_t number);

/* ---- permits.c: which processes have permits of a semaphore ---- */

bool permits_remain(const struct host_lock *l); /* some whose RELEASE is not issued yet */
void permit_granted(struct agent *a, uint32_t lock, const struct lock_hold *hold);
void permit_holder_leaves(struct agent *a, uint32_t request); /* before any SHARING request is released */
enum settled permits_settle(struct agent *a, uint32_t lock);  /* while permits_remain(); in this transaction */

/* ---- settle.c: what happens to a host lock next ---- */

/* After each change to a host lock or its requests, within the current transaction. A delegated lock waits for the next
 * turn, because each step at its gate needs a transaction of its own. So does any lock while a snapshot is being
 * installed. */
void settle_lock(struct agent *a, uint32_t lock);

/* Between two transactions only: without waiting for the next turn. */
void settle_lock_now(struct agent *a, uint32_t lock);
void settle_tick(struct agent *a); /* those in the queue */

/* Asks the cluster for a lock in state NONE that somebody waits for; false: no room for the command, or no tokens.
 * `acquire`: its kind, and what it brings. */
bool settle_acquire(struct agent *a, uint32_t lock, struct command *acquire);

/* Releases a delegated lock whose gate the agent owns; false: no room for the command. settle_lock() it afterwards. */
bool settle_release(struct agent *a, uint32_t lock);

/* While another host has the lock, tries ask which process holds it before they are refused. As requests_refuse(). */
bool settle_query_tries(struct agent *a, uint32_t lock);

/* ---- cluster_events.c: what the log, a snapshot or the loss of the quorum changes here ---- */

/* A command was applied: this host's … */
void cluster_granted(struct agent *a, bool name, uint32_t row); /* whichever command brought the grant */
void cluster_acquire_applied(struct agent *a, const struct command *c, enum lock_outcome outcome);
void cluster_cancel_applied(struct agent *a, const struct command *c);
void cluster_command_refused(struct agent *a, const struct command *c); /* by the leader; as it was issued */
/* … or another's. */
void cluster_wanted_elsewhere(struct agent *a, const struct command *acquire);
void cluster_waiter_left(struct agent *a, const struct command *cancel);
void cluster_swept(struct agent *a, const struct command *sweep);

void cluster_handed_off(struct agent *a, uint16_t from, struct reader *r); /* a direct hand-off by another host */

bool cluster_stays_full(const struct host_lock *l); /* its waiters wait for room, not for a holder */

void cluster_snapshot_installed(struct agent *a);
void cluster_no_quorum(struct agent *a); /* answers the requests that obstacle_refuses() */

/* After a restart: continues what the predecessor left in persistent state. */
void host_locks_rebuild(struct agent *a);

/* The incarnation to which the lock was delegated has ended. */
void host_lock_invalidate(struct agent *a, uint32_t lock);

/* ---- name.c: which process of this host has a name ---- */

struct name_log {
	uint64_t full_said_ns; /* when it was last logged that there is no room for names */
};

enum settled name_settle(struct agent *a, uint32_t lock); /* as exclusive_settle() */
void name_granted(struct agent *a, uint32_t lock, uint32_t row);
void name_holder_died(struct agent *a, uint32_t lock); /* for a lock: nothing */

uint64_t name_token(const struct host_lock *l); /* of the present start of the program */
/* by the present holder, on whatever host; NULL: nothing */
const struct name_row *name_published(const struct agent *a, uint32_t lock);
void name_show_holder(struct agent *a, uint32_t lock); /* lets programs find its claim; after a snapshot again */

bool name_refuse_tries(struct agent *a, uint32_t lock); /* as requests_refuse() */
void name_log_full(struct agent *a);

/* ---- name_publish.c: what programs let the cluster know of a name ---- */

/* 0: the request is answered when its command, for which there is room, is applied. Else the error. */
int name_report(struct agent *a, uint32_t slot, const struct ring_request *q, const struct name_report *report);
int name_stop(struct agent *a, uint32_t slot, const struct ring_request *q);
/* Before settle_lock(), for a request that came with a report: if its name is free, both take effect in one command. If
 * the cluster cannot be asked just now, or asks for somebody else, the report is dropped: the program repeats it once
 * it has the name. */
void name_acquire(struct agent *a, uint32_t request, const struct name_report *report);
/* this host's REPORT or STOP */
void name_command_applied(struct agent *a, const struct command *c, enum lock_outcome outcome);
void name_answers_installed(struct agent *a, uint32_t lock, uint64_t last_number); /* a snapshot may hold them */
void name_reports_void(struct agent *a, uint32_t lock); /* this host's incarnation has ended */

/* ---- name_watch.c: programs that wait for a name to change ---- */

/* Answers the requests that wait for a change that has come, and refuses the waiters of a name that was stopped.
 * False: the rest needs another transaction. */
bool name_tell(struct agent *a, uint32_t lock);

/* ---- name_events.c: what commands about names change here ---- */

void names_changed(struct agent *a, const struct command *c, enum lock_outcome outcome); /* it was applied */
void names_stop_own(struct agent *a); /* terminates their holders and waiters on this host; may be repeated */
void name_snapshot_installed(struct agent *a, uint32_t lock, uint64_t last_number);
/* The snapshot has this host's ACQUIRE, but shows the host neither as the holder nor in the queue. */
void name_not_queued(struct agent *a, uint32_t lock);

/* ---- values.c: the value beside a lock, and counters ---- */

/* Returns the host lock to settle_lock(); 0: none. So does value_command_applied(). */
uint32_t value_request(struct agent *a, uint32_t slot, const struct ring_request *q);
bool values_settle(struct agent *a, uint32_t lock); /* false: the rest needs another transaction */
/* The oldest request is a count, the agent owns the gate, and a command has room. False: somebody spoiled the gate. */
bool value_count_in_turn(struct agent *a, uint32_t lock);

/* What became of this host's VALUE or ADD: applied; refused by the leader; unknown, up to this number. */
uint32_t value_command_applied(struct agent *a, const struct command *c, int result, int64_t before);
void value_command_refused(struct agent *a, uint32_t lock, uint64_t number);
void value_answers_lost(struct agent *a, uint32_t lock, uint64_t last_number);
void value_snapshot_installed(struct agent *a, uint32_t lock, uint64_t last_number);

/* ---- direct_handoff.c: a released lock goes to the first waiter before the log says so ---- */

/* Tokens that a delegation may have used when it is handed off directly, and that it may use until the log confirms the
 * hand-off. */
#define LOCK_PASSED_RANGE (LOCK_RANGE / 2)

/* The first living waiter for a row that is delegated in EX, if it wants EX, too; else NULL. */
const struct table_wait *handoff_next(const struct agent *a, uint32_t row);

/* Names in RELEASE the host that gets the lock directly, if one can. Then, in the transaction that issues the command,
 * tell that host. */
void handoff_choose(const struct agent *a, const struct host_lock *l, struct command *release);
void send_handoff(struct agent *a, const struct command *release);

struct handoff {
	uint64_t delegation, incarnation; /* of the sender; of the receiver */
	uint32_t used;
	uint16_t from; /* 0: there is none */
	uint8_t key_len, key[UINT8_MAX];
};

/* Both return the host lock that the hand-off delegates to this host; settle_lock_now() it. 0: none. */
uint32_t receive_handoff(struct agent *a, uint16_t from, struct reader *r);
uint32_t handoff_retry(struct agent *a); /* in each turn: the one that came before the tables were new enough */

struct no_handoff {      /* of a pool's guest */
	uint64_t number; /* an ACQUIRE up to this number takes no hand-off */
	uint64_t looked; /* the last command that the voter was told of, or that needs no announcement */
	uint64_t due_ns; /* a second after this host's last RELEASE */
};

void handoff_renounce(struct agent *a);       /* in each turn: sends NO_HANDOFF if that is due */
void handoff_renounce_again(struct agent *a); /* for a new link or incarnation */
void handoff_take_over(struct agent *a);      /* the previous agent may have sent it */
uint64_t handoff_wake_at(const struct agent *a);

/* ---- capacity.c: which parts of the tables are short ---- */

#define CAPACITY_ROWS 1u
#define CAPACITY_CELLS 2u
#define CAPACITY_WAITS 4u /* queue entries; each host that shares a lock takes one, too */

/* A request that finds the cluster's table full waits for so long while other hosts make room, and looks so often. */
#define CAPACITY_PATIENCE_NS NS_PER_S
#define CAPACITY_PAUSE_NS (20 * NS_PER_MS)

struct capacity {
	uint64_t value_until_ns; /* hosts make room for a refused value of any host until then */
	uint64_t value_since_ns; /* since when no cell has been free for that value; 0: one was free */
	uint64_t full_said_ns;   /* when it was last logged that there is no room */
};

unsigned capacity_short(const struct agent *a, const struct tables *t); /* CAPACITY_ bits, of locks or of names */
uint32_t capacity_excess_cells(const struct agent *a, const struct tables *t); /* to free until they are not short */
bool capacity_host_locks_short(const struct agent *a);
unsigned capacity_taken_by(const struct host_lock *l); /* CAPACITY_ bits of a delegated lock */
void capacity_value_refused(struct agent *a);
void capacity_check_value(struct agent *a);               /* ends the value's wait if a cell is free for it */
uint64_t capacity_value_waited_ns(const struct agent *a); /* 0: no value waits */
void capacity_log_full(struct agent *a);                  /* a request is refused: logged once a minute */

/* ---- expiry.c: the leader frees entries that no host will release ---- */

struct expiry {
	uint64_t look_at_ns;
	uint64_t lost_at_ns; /* until then, commands of the last look are under way; 0: none is */
	uint32_t row[2];     /* [is name]: the last one that was searched for ended waiters */
};

void expiry_applied(struct agent *a);
void expiry_tick(struct agent *a);

/* ---- idle.c: releases locks that no process uses ---- */

struct room_wait { /* of the first request in a session's ring */
	bool waits;
	uint64_t since; /* `passed` when it began to */
};

struct idle {
	/* The clock sweep, while room is short. */
	uint32_t sweep_lock;  /* the lock it looked at last */
	uint32_t hurry_locks; /* after a refusal it passes so many without waiting for other events */
	/* The sweep for requests that find no host lock. */
	uint32_t evict_lock;      /* the lock it looked at last */
	uint64_t passed, in_vain; /* locks that it looked at: in all, and since the last eviction */
	uint64_t sweep_ns;        /* it has used up its time until then */
	uint64_t retry_ns;        /* when it goes on */
	struct room_wait *waits;  /* [slot] */
	/* The regular pass, once in keep_ns. */
	uint32_t pass_lock;
	uint64_t pass_ns, pass_at_ns; /* when it began or begins, and when it continues */
	uint64_t empty_number;        /* next_number at its beginning, if it has found only names; else 0 */
	/* The drain after the end of a session. */
	uint32_t drain_scans;  /* that remain */
	uint64_t drain_number; /* it goes on when the commands below this one are applied */
};

/* Between two transactions, before a request is taken: evicts idle locks if it needs a host lock. True: it stays in its
 * ring, because the sweep needs more time or a command needs room. False: there is room, or none can be made. */
bool idle_wait_for_room(struct agent *a, uint32_t slot, const struct ring_request *r, bool may_wait);
bool idle_may_retry(const struct agent *a);
void idle_release_all(struct agent *a);                         /* before this host stops */
void idle_table_full(struct agent *a, const struct command *c); /* this command of any host found no room */
void idle_tick(struct agent *a);
uint64_t idle_wake_at(const struct agent *a);

void idle_drain(struct agent *a);             /* begins a drain, if this host may be killed */
void idle_drain_tick(struct agent *a);        /* after settle_tick(), which makes locks idle */
bool idle_is_draining(const struct agent *a); /* and has a leader, so the drain will end */

/* ---- reuse.c: whether an idle lock is worth keeping ---- */

#define REUSE_SLOTS 4096u /* a power of two */

struct reuse {
	uint8_t *counter;                   /* [hash] */
	uint32_t *last_count;               /* [lock]: its use count when reuse_unused_since() looked last */
	uint64_t hot_until_ns[REUSE_SLOTS]; /* [hash], with may_be_killed: keep_ns after its last release */
};

bool reuse_used_again(const struct agent *a, const struct host_lock *l); /* in its present delegation */
bool reuse_keep_pays(const struct agent *a, const struct host_lock *l);
void reuse_wanted_elsewhere(struct agent *a, uint64_t hash);
void reuse_delegated(struct agent *a, const struct host_lock *l);
void reuse_released(struct agent *a, const struct host_lock *l, bool used_again, bool revoked);

/* Whether the lock was not used since the last call. */
bool reuse_unused_since(struct agent *a, uint32_t lock);
void reuse_new_key(struct agent *a, uint32_t lock);

/* ---- holder_query.c: which process of which host holds a lock ---- */

struct queries {
	uint64_t at_ns; /* when to look at all requests in REQUEST_QUERYING again */
	uint32_t seen;  /* a->requests.queries at the last look */
	struct {
		uint64_t number;  /* of the last message that asked for the index */
		uint64_t sent_ns; /* 0: it was answered */
		uint64_t slot;    /* the answer, until it is applied; 0: no request waits for one */
	} index;
};

void query_tick(struct agent *a);
uint64_t query_wake_at(const struct agent *a);
void query_applied(struct agent *a); /* the applied index has risen */
void query_leader_changed(struct agent *a);
void receive_index(struct agent *a, uint16_t from, struct reader *r);
void receive_index_answer(struct agent *a, struct reader *r);
void receive_holder_query(struct agent *a, uint16_t from, struct reader *r);
void receive_holder_answer(struct agent *a, uint16_t from, struct reader *r);
struct holder query_holder_here(const struct agent *a, const uint8_t *key, uint32_t len); /* pid 0: there is none */

/* ---- session_cleanup.c: removes an ended session from gates and wait queues ---- */

/* Removes its waiter records and its ownership of gates, some in each call, while `sweep_at` is not SWEEP_DONE. True:
 * all are done; then gates_wake_chosen() is due, once for all sessions that end in this turn. */
bool cleanup_session(struct agent *a, uint32_t slot, bool died);

/* Then: frees its records, except those that are still in the queue of a gate. */
void cleanup_reclaim_records(struct agent *a, uint32_t slot);

/* Shows programs who has the records of this slot; NULL: nobody. */
void cleanup_assign_records(struct agent *a, uint32_t slot, const struct session_identity *identity);

/* ---- tally.c ---- */

struct gate_tally {
	uint32_t count; /* of the gate, up to which its acquires are counted */
	bool given;     /* programs may have acquired it since */
};

void tally_add(const struct agent *a, uint32_t lock, uint32_t acquires);
void tally_give(struct agent *a, uint32_t lock); /* before the agent lets programs have the gate */
void tally_gate(struct agent *a, uint32_t lock); /* before the agent raises the gate's count, or changes its key */

#endif
