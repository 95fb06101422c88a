/* SPDX-License-Identifier: Apache-2.0 */
/* Where each array of the private segment begins, and whether existing state fits the configuration. */
#include "tools/paxshmd/agent/core/agent_state.h"

#include "shm/gate/arena.h"
#include "shm/state/apply.h"
#include "shm/snapshot/snapshot.h"

/* This value is hashed into the shape of the state. If it changed, agents of other releases would refuse the state. */
#define UNDO_WORDS 46858u

/* The largest transaction is either a step of Paxos (the whole window of a new leader), or a command that frees
 * SWEEP_FREES locks, each granted to a waiter here (256 words for the host lock, its requests and its row), and the
 * requests that it refuses (128 words each). */
static_assert(UNDO_WORDS >= APPLY_UNDO_WORDS + SWEEP_FREES * 256 + TRANSACTION_REQUESTS * 128, "each command fits");

static uint64_t undo_words_for(const struct agent_limits *l)
{
	return MAX(paxos_undo_size(l->window, l->value_max) / 8 + 64, UNDO_WORDS);
}

static uint64_t shape_of(const struct agent_config *c)
{
	const struct agent_limits *l = &c->limits;
	uint64_t words[] = {
		LAYOUT_VERSION,
		HEADER_BYTES,
		sizeof(struct session_record),
		sizeof(struct request),
		sizeof(struct host_lock),
		sizeof(struct paxos_slot),
		c->self,
		l->capacity.rows,
		l->capacity.cells,
		l->capacity.waits,
		l->sessions,
		l->requests,
		l->log_slots,
		l->window,
		l->value_max,
		undo_words_for(l),
		c->leader_lease_ns, /* promises that were made under these still hold */
		c->host_lease_ns,
		c->drift_ppm,
	};

	return hash_bytes(hash_bytes(1, words, sizeof(words)), c->cluster, strnlen(c->cluster, NAME_BYTES));
}

static uint32_t locks_for(const struct agent_limits *l)
{
	return l->requests + COMMANDS_MAX; /* a host lock without requests may still wait for a command */
}

static uint32_t buckets_for(const struct agent_limits *l)
{
	uint32_t n = 64;

	while (n < locks_for(l))
		n *= 2;
	return n;
}

/* Returns the size of the segment. */
static uint64_t place(struct agent_state_header *p, const struct agent_limits *l)
{
	uint64_t at = HEADER_BYTES;

	p->n_sessions = l->sessions;
	p->n_requests = l->requests;
	p->n_locks = locks_for(l);
	p->n_buckets = buckets_for(l);
	p->undo_at = at;
	at = align_up(at + sizeof(struct undo_log) + undo_words_for(l) * 8, 64);
	p->paxos_at = at;
	at = align_up(at + paxos_memory_size(l->log_slots, l->value_max), 64);
	p->sessions_at = at;
	at = align_up(at + (p->n_sessions + 1ull) * sizeof(struct session_record), 64);
	p->requests_at = at;
	at = align_up(at + (p->n_requests + 1ull) * sizeof(struct request), 64);
	p->locks_at = at;
	at = align_up(at + (p->n_locks + 1ull) * sizeof(struct host_lock), 64);
	p->buckets_at = at;
	at = align_up(at + (uint64_t)p->n_buckets * sizeof(uint32_t), 64);
	p->commands_at = at;
	at = align_up(at + (uint64_t)COMMANDS_MAX * sizeof(struct stored_command), 4096);
	p->inbox_at = at;
	p->inbox_size = align_up(snapshot_room_max(&l->capacity), 4096);
	return at + p->inbox_size;
}

struct table_capacity agent_state_tables_capacity(const struct agent_limits *l)
{
	struct table_capacity c = l->capacity;

	c.gates = locks_for(l);
	c.sessions = l->sessions;
	c.claims = l->requests;
	return c;
}

uint64_t agent_tables_size(const struct agent_limits *limits)
{
	struct table_capacity c = agent_state_tables_capacity(limits);

	return tables_size(&c);
}

uint64_t agent_arena_size(const struct agent_limits *limits)
{
	struct table_capacity c = agent_state_tables_capacity(limits);

	return arena_size(c.gates, tables_records(&c));
}

uint64_t agent_private_size(const struct agent_limits *limits)
{
	struct agent_state_header scratch = { 0 };

	return place(&scratch, limits);
}

bool agent_limits_fit(const struct agent_limits *limits)
{
	if (limits->requests > TABLE_ROWS_MAX - COMMANDS_MAX || limits->sessions > SESSIONS_MAX)
		return false;
	return agent_private_size(limits) <= UNDO_AREA_MAX && agent_tables_size(limits) <= UNDO_AREA_MAX;
}

struct agent_limits agent_limits_for(uint32_t rows)
{
	return (struct agent_limits){
		.capacity = table_capacity_for(rows),
		.sessions = 2560, /* enough for 1,000 started programs, each with its guard's session, and others */
		.requests = 16384,
		.log_slots = 4096, /* most of a second at full speed */
		.window = 64,
		.value_max = 4096,
	};
}

static void point(struct agent_state *m, struct agent_state_header *p)
{
	char *base = (char *)p;

	*m = (struct agent_state){
		.header = p,
		.undo = (struct undo_log *)(base + p->undo_at),
		.paxos = (struct paxos_memory *)(base + p->paxos_at),
		.sessions = (struct session_record *)(base + p->sessions_at),
		.requests = (struct request *)(base + p->requests_at),
		.locks = (struct host_lock *)(base + p->locks_at),
		.buckets = (uint32_t *)(base + p->buckets_at),
		.commands = (struct stored_command *)(base + p->commands_at),
		.inbox = (unsigned char *)base + p->inbox_at,
	};
}

static bool votes_at_first(const struct agent_config *c)
{
	for (uint32_t i = 0; i < c->n_voters; i++)
		if (c->voters[i] == c->self)
			return c->bootstrap;
	return false;
}

/* A bootstrapping voter ignores its era file, which is left over from another cluster, unless the file is the seed of a
 * new space. */
static bool trusts_era_file(const struct agent_state_header *p, const struct agent_config *c)
{
	return c->record.exists && (!p->votes || c->is_known_new);
}

/* Takes the first list of voters from the era file. Without one, the desired voters of the configuration serve until
 * this host learns the cluster's list. */
static void begin_voters(struct agent_state_header *p, const struct agent_config *c)
{
	if (trusts_era_file(p, c) && c->record.voters.n) {
		p->voters = c->record.voters;
		return;
	}
	p->voters_guessed = !p->votes && !c->record.exists;
	p->voters.n = c->n_voters;
	memcpy(p->voters.voters, c->voters, c->n_voters * sizeof(c->voters[0]));
}

const char *agent_state_attach(struct agent_state *ret, struct agent_state_header *p, const struct agent_config *config,
			       bool *ret_fresh)
{
	const struct agent_limits *l = &config->limits;

	if (p->segment.magic == 0) {
		p->segment.version = LAYOUT_VERSION;
		p->segment.kind = SEGMENT_PRIVATE;
		p->segment.size = place(p, l);
		p->nonce = config->nonce;
		p->shape = shape_of(config);
		p->votes = votes_at_first(config);
		p->first_number = p->next_number = 1;
		/* A bootstrapping voter starts with NEVER; update_era_file() in era.c says why. */
		p->era_voted = trusts_era_file(p, config) ? config->record.era : NEVER;
		p->era_recorded = config->record.exists && config->record.is_current ? config->record.era + 1ull : 0;
		p->history = trusts_era_file(p, config) ? config->record.history : 0;
		p->gone_ns = config->record.gone_ns;
		begin_voters(p, config);
		/* The count starts at a random value, so that no session is mistaken for one of the previous state. */
		p->sessions_opened = config->nonce;
		point(ret, p);
		ret->undo->capacity = undo_words_for(l);
		paxos_format(ret->paxos, l->log_slots, l->value_max);
		/* The magic follows when the tables are formatted, too: agent_new(). */
		*ret_fresh = true;
		return NULL;
	}
	if (p->segment.magic != SEGMENT_MAGIC || p->segment.kind != SEGMENT_PRIVATE)
		return "this is not the state of an agent";
	if (p->segment.version != LAYOUT_VERSION || p->shape != shape_of(config))
		return "the agent state was created by another version or with other settings, and this paxshmd cannot "
		       "use it. Starting with a new state ends the sessions and locks of this host only";
	point(ret, p);
	*ret_fresh = false;
	return NULL;
}
