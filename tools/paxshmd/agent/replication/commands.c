/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Each command takes effect exactly once. A host numbers and stores it under undo before it sends it to the leader, and
 * keeps it until it is applied. After a change of the leader or of the link to it, or when nothing is applied for a
 * while, the host sends all stored commands again, in order. The leader and apply_command() ignore numbers that they
 * have seen.
 */
#include "tools/paxshmd/agent/internal.h"
#include "lib/base/mutant.h"
#include "tools/paxshmd/probe.h"

#define FORWARD_BYTES (32u * 1024) /* commands in one frame to the leader */

static uint64_t timeout_ns(const struct agent *a)
{
	return 4 * a->config.heartbeat_ns;
}

static struct stored_command *stored(struct agent *a, uint64_t number)
{
	return &a->state.commands[number % COMMANDS_MAX];
}

bool commands_room(const struct agent *a)
{
	return agent_registered(a) && a->state.header->next_number - a->state.header->first_number < COMMANDS_MAX;
}

uint64_t command_issue(struct agent *a, struct command *c)
{
	struct agent_state_header *p = a->state.header;
	uint64_t number = p->next_number;
	struct stored_command *place = stored(a, number);

	if (!commands_room(a))
		return 0;
	c->host = a->config.self;
	c->incarnation = p->incarnation;
	c->number = number;

	/* Commands outside [first_number, next_number) are never read, so undo needs to cover next_number only. */
	struct writer w = writer_on(place->bytes, sizeof(place->bytes));
	command_encode(&w, c);
	ASSERT(w.ok);
	place->len = (uint16_t)w.len;
	place->kind = c->kind;
	if (MUTANT(NUMBER_NOT_UNDONE))
		p->next_number = number + 1;
	else
		CHANGE(p->next_number, number + 1);
	return number;
}

void commands_applied(struct agent *a, uint64_t number)
{
	struct agent_state_header *p = a->state.header;

	ASSERT(number < p->next_number);
	if (number < p->first_number)
		return;
	CHANGE(p->first_number, number + 1);
	a->commands.sent_number = MAX(a->commands.sent_number, number + 1);
	a->commands.resend_at_ns = a->now_ns + timeout_ns(a);
}

void commands_begin_incarnation(struct agent *a)
{
	a->commands.register_at_ns = 0;
}

void commands_end_incarnation(struct agent *a)
{
	CHANGE(a->state.header->first_number, 1);
	CHANGE(a->state.header->next_number, 1);
	a->commands.sent_number = 0;
}

void commands_forget_sent(struct agent *a)
{
	a->commands.sent_number = a->state.header->first_number;
	a->commands.register_at_ns = MIN(a->commands.register_at_ns, a->now_ns);
	leases_renew_now(a);
}

/* ---- leader: the commands of all hosts ---- */

static void pending_put(const struct agent *a, uint32_t at, const void *bytes, uint16_t len)
{
	memcpy(a->commands.pending + at, &len, 2);
	memcpy(a->commands.pending + at + 2, bytes, len);
}

static void pending_move(struct agent *a, uint32_t first)
{
	memmove(a->commands.pending + first, a->commands.pending + a->commands.pending_first,
		a->commands.pending_end - a->commands.pending_first);
	a->commands.pending_end = first + (a->commands.pending_end - a->commands.pending_first);
	a->commands.pending_first = first;
}

static bool pending_append(struct agent *a, const void *bytes, size_t len)
{
	if (a->commands.pending_first && a->commands.pending_end + 2 + len > PENDING_BYTES)
		pending_move(a, 0);
	if (a->commands.pending_end + 2 + len > PENDING_BYTES)
		return false; /* its host sends it again */
	pending_put(a, a->commands.pending_end, bytes, (uint16_t)len);
	a->commands.pending_end += 2 + (uint32_t)len;
	return true;
}

static size_t encode(unsigned char bytes[COMMAND_BYTES_MAX], const struct command *c)
{
	struct writer w = writer_on(bytes, COMMAND_BYTES_MAX);

	command_encode(&w, c);
	ASSERT(w.ok);
	return w.len;
}

/* Ahead of the commands of hosts. Under overload those wait for seconds, and so would every lock of a dead host. */
void commands_propose_own(struct agent *a, const struct command *c)
{
	unsigned char bytes[COMMAND_BYTES_MAX];
	uint16_t len = (uint16_t)encode(bytes, c);
	uint32_t size = 2u + len, all = a->commands.pending_end - a->commands.pending_first + size;

	if (!a->commands.leading || all > PENDING_BYTES)
		return;
	if (a->commands.pending_first < size) /* with as much room behind it as before it */
		pending_move(a, size + (PENDING_BYTES - all) / 2);
	a->commands.pending_first -= size;
	pending_put(a, a->commands.pending_first, bytes, len);
}

/* In the place of a command about a name that not every host can read: the release of nothing. Its host sees by the
 * number that it was refused. */
static size_t encode_void(unsigned char bytes[COMMAND_BYTES_MAX], const struct command *refused)
{
	struct command c = {
		.kind = COMMAND_RELEASE,
		.host = refused->host,
		.incarnation = refused->incarnation,
		.number = refused->number,
		.key_len = refused->key_len,
	};

	memcpy(c.key, refused->key, refused->key_len);
	return encode(bytes, &c);
}

/* Accepts a command only if it is unnumbered, or the next one of its host's registered incarnation. */
static void accept(struct agent *a, const struct command *c, const void *bytes, size_t len)
{
	const struct host_row *h = tables_host(a->tables, c->host);
	unsigned char instead[COMMAND_BYTES_MAX];

	if (c->number == 0) {
		pending_append(a, bytes, len);
		return;
	}
	if (host_table_alive(a->tables, c->host) != c->incarnation)
		return;
	if (a->commands.accepted[c->host].incarnation != c->incarnation ||
	    a->commands.accepted[c->host].number < h->last_number) {
		a->commands.accepted[c->host].incarnation = c->incarnation;
		a->commands.accepted[c->host].number = h->last_number;
	}
	if (command_level(c) && !level_use(a, command_level(c))) {
		len = encode_void(instead, c);
		bytes = instead;
	}
	if (MUTANT(APPLY_TWICE) && c->number <= a->commands.accepted[c->host].number)
		pending_append(a, bytes, len);
	if (c->number == a->commands.accepted[c->host].number + 1 && pending_append(a, bytes, len))
		a->commands.accepted[c->host].number++;
}

void commands_received(struct agent *a, uint16_t from, struct reader *r)
{
	while (a->commands.leading && reader_left(r)) {
		struct command c;
		size_t begin = r->at;

		if (!command_decode(r, &c) || c.host != from || command_is_leaders(c.kind)) {
			agent_bad_peer(a, from, "it sent commands that do not decode or are not its own");
			return;
		}
		accept(a, &c, r->bytes + begin, r->at - begin);
	}
}

void commands_leads_applied(struct agent *a, uint64_t slot)
{
	/* Only the LEADS entry of this ballot: one of an older ballot may have been proposed again before it. */
	if (a->paxos.role == PAXOS_LEADING && slot == a->paxos.leads_slot) {
		a->commands.leading = true;
		memset(a->commands.accepted, 0, HOSTS_MAX * sizeof(a->commands.accepted[0]));
		a->commands.pending_first = a->commands.pending_end = 0;
		leases_begin_leading(a);
		levels_hosts_changed(a);
		founding_leads(a);
	}
	commands_forget_sent(a);
}

void commands_stop_leading(struct agent *a)
{
	a->commands.leading = false;
	a->commands.pending_first = a->commands.pending_end = 0;
}

/* One value: as many whole commands as fit. */
static void propose_batch(struct agent *a)
{
	unsigned char *value = a->actions.body; /* no frame is being filled now, and Paxos copies it */
	uint32_t len = 0, cap = MIN(a->config.limits.value_max, BODY_BYTES);

	while (a->commands.pending_first < a->commands.pending_end) {
		uint16_t n;

		memcpy(&n, a->commands.pending + a->commands.pending_first, 2);
		ASSERT(n <= cap);
		if (len + n > cap)
			break;
		memcpy(value + len, a->commands.pending + a->commands.pending_first + 2, n);
		len += n;
		a->commands.pending_first += 2 + n;
	}
	struct paxos_event e = { .kind = PAXOS_EVENT_PROPOSE, .now_ns = a->now_ns, .bytes = value, .len = len };

	PROBE1(proposed, len);
	stamps_sent(a);
	consensus_step(a, &e);
}

static void accept_stored(struct agent *a)
{
	struct agent_state_header *p = a->state.header;

	a->commands.sent_number = MAX(a->commands.sent_number, p->first_number);
	for (; a->commands.sent_number < p->next_number; a->commands.sent_number++) {
		struct stored_command *place = stored(a, a->commands.sent_number);
		struct reader r = reader_on(place->bytes, place->len);
		struct command c;

		ASSERT(command_decode(&r, &c));
		accept(a, &c, place->bytes, place->len);
		a->commands.resend_at_ns = a->now_ns + timeout_ns(a);
	}
}

/* ---- the voter behind the leader ---- */

static bool stands_behind_leader(const struct agent *a)
{
	const uint16_t *voters = a->state.header->voters.voters;

	for (unsigned i = 0; i < 3; i++)
		if (voters[i] == a->paxos.leader)
			return voters[(i + 1) % 3] == a->config.self;
	return false;
}

/* Tells an observer one message delay earlier that its command was chosen. The leader tells it once a voter's
 * acknowledgement has arrived; with three voters, the acknowledging voter knows the choice already, so one of the
 * two tells the observer, too. Only where the command is the whole value: in a batch the delay does not matter.
 * Nothing depends on this message. */
void commands_notify_observer(struct agent *a)
{
	uint64_t slot = a->state.paxos->chosen;
	struct command c;

	if (a->state.header->voters.n != 3 || slot != a->tables->agreed.applied + 1 || !stands_behind_leader(a))
		return;
	struct paxos_entry entry = paxos_chosen_entry(&a->paxos, slot);
	struct reader r = reader_on(entry.bytes, entry.len);
	if (entry.kind != PAXOS_COMMANDS || !command_decode(&r, &c) || reader_left(&r) || agent_voter(a, c.host) >= 0 ||
	    !a->linked[c.host])
		return;
	agent_send_paxos(
		a, c.host,
		&(struct paxos_message){ .kind = PAXOS_LEARN, .chosen = slot, .n_entries = 1, .entries = &entry });
}

/* ---- every host ---- */

static void send_stored(struct agent *a)
{
	struct agent_state_header *p = a->state.header;
	uint16_t leader = a->paxos.leader;

	a->commands.sent_number = MAX(a->commands.sent_number, p->first_number);
	while (a->commands.sent_number < p->next_number) {
		struct writer w = agent_frame_begin(a, MSG_COMMANDS);
		size_t begin = w.len;

		while (a->commands.sent_number < p->next_number && w.len - begin < FORWARD_BYTES) {
			struct stored_command *c = stored(a, a->commands.sent_number);

			put_bytes(&w, c->bytes, c->len);
			a->commands.sent_number++;
		}
		agent_frame_send(a, leader, &w);
		stamps_sent(a);
		a->commands.resend_at_ns = a->now_ns + timeout_ns(a);
	}
}

bool commands_flush(struct agent *a)
{
	uint16_t leader = a->paxos.leader;

	if (!a->commands.leading) {
		if (leader && leader != a->config.self && a->linked[leader])
			send_stored(a);
		return false;
	}
	accept_stored(a);
	if (a->commands.pending_first == a->commands.pending_end || !paxos_can_propose(&a->paxos))
		return false;
	propose_batch(a);
	return true;
}

/* Registers this incarnation. `expected` makes it a compare-and-set, so that a late message of an earlier
 * incarnation has no effect. Refused while an earlier incarnation may still run. */
static void send_host_up(struct agent *a)
{
	unsigned char bytes[COMMAND_BYTES_MAX];
	struct command c = {
		.kind = COMMAND_HOST_UP,
		.host = a->config.self,
		.host_up = { .nonce = a->state.header->nonce,
			     .expected = tables_host(a->tables, a->config.self)->incarnation,
			     .heir_of = a->config.heir_of },
	};

	size_t len = encode(bytes, &c);

	if (a->commands.leading) {
		accept(a, &c, bytes, len);
	} else if (a->paxos.leader && a->linked[a->paxos.leader]) {
		struct writer frame = agent_frame_begin(a, MSG_COMMANDS);

		put_bytes(&frame, bytes, len);
		agent_frame_send(a, a->paxos.leader, &frame);
	}
	a->commands.register_at_ns = a->now_ns + timeout_ns(a);
}

/* The tables must be up to date: `expected` is compared with what the cluster has. */
static bool may_register(const struct agent *a)
{
	return a->paxos.leader && a->tables->agreed.history && !a->leases.renounced;
}

void commands_tick(struct agent *a)
{
	struct agent_state_header *p = a->state.header;

	if (p->installing || p->invalidate_at)
		return;
	if (p->incarnation == 0) {
		if (may_register(a) && a->now_ns >= a->commands.register_at_ns)
			send_host_up(a);
		return;
	}
	if (p->first_number < p->next_number && a->now_ns >= a->commands.resend_at_ns) {
		commands_forget_sent(a);
		a->commands.resend_at_ns = a->now_ns + timeout_ns(a);
	}
}

uint64_t commands_wake_at(const struct agent *a)
{
	const struct agent_state_header *p = a->state.header;

	if (p->incarnation == 0)
		return may_register(a) ? a->commands.register_at_ns : NEVER;
	return p->first_number < p->next_number ? a->commands.resend_at_ns : NEVER;
}
