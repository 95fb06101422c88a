/* SPDX-License-Identifier: Apache-2.0 */
/*
 * io_frames_fuzz: the frames that tools/paxshmd/io takes off a link before the agent sees them: addresses of voters,
 * guests, and spaces. The input is a series of bodies, each behind a byte for its sender and one for its length.
 *
 * What a decoder accepts is encoded to the same bytes again. Frames of spaces go on into a ledger, which must send
 * and write only what is well formed.
 */
#include "lib/base/base.h"
#include "tools/paxshmd/io/peers/guest_frame.h"
#include "tools/paxshmd/io/peers/voter_address.h"
#include "tools/paxshmd/spaces/ledger/space_ledger.h"

#define PEERS 4u /* the agent's peers: hosts 2 and 3 are voters, 4 and 5 observers */

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static struct space_ledger ledger;
static struct space_frame frame_in, frame_out;
static struct space_batch *written;

/* ---- the ledger's callbacks ---- */

static uint32_t configured_locks(void *context, uint64_t space)
{
	(void)context;
	return space % 4 ? 4096 : 0;
}

static bool fits(void *context, uint64_t space, uint32_t locks)
{
	(void)context;
	ASSERT(configured_locks(context, space));
	return locks < 1u << 20;
}

static struct space_record running(void *context, uint64_t space)
{
	(void)context;
	return (struct space_record){ .space = space, .generation = space % 3 == 0, .locks = 4096 };
}

static void act(void *context, const struct ledger_action *a)
{
	(void)context;
	if (a->kind == LEDGER_SEND) {
		ASSERT(a->host >= 2 && a->host < 2 + PEERS);
		ASSERT(space_frame_get(a->frame, a->len, &frame_out));
	} else if (a->kind == LEDGER_VERDICT) {
		ASSERT(a->verdict->host < HOSTS_MAX);
	} else if (a->kind == LEDGER_START) {
		ASSERT(a->record.locks && !running(context, a->record.space).generation);
	} else if (a->kind == LEDGER_WRITE) {
		written->complete_for = a->complete_for;
		for (uint32_t i = 0; i < a->n; i++) {
			ASSERT(a->entries[i].record.space && a->entries[i].record.generation);
			written->at[written->n] = a->entries[i];
			written->at[written->n++].has_era_file = true;
		}
	}
}

static void step(struct ledger_event event)
{
	event.now_ns = ledger.now_ns + 100 * NS_PER_MS;
	space_ledger_step(&ledger, &event);
}

static void answer_writes(void)
{
	step((struct ledger_event){ .kind = LEDGER_RECORDED, .batch = written });
	written->n = 0;
}

/* Clears only the used parts of the ledger: clearing its megabytes for each input would leave no time for fuzzing. */
static void clear_ledger(void)
{
	const size_t table = offsetof(struct space_ledger, table), behind = table + sizeof(ledger.table);

	for (uint32_t i = 0; i < ledger.table.n; i++) {
		uint64_t place = hash_mix(ledger.table.at[i].record.space);

		while (ledger.table.index[place % ARRAY_LEN(ledger.table.index)])
			ledger.table.index[place++ % ARRAY_LEN(ledger.table.index)] = 0;
	}
	memset(&ledger, 0, table + offsetof(struct ledger_table, index));
	memset((char *)&ledger + behind, 0, offsetof(struct space_ledger, out) - behind);
}

static void begin_ledger(uint8_t choice)
{
	const struct voter_list with_self = { .n = 3, .voters = { 1, 2, 3 } }, without = { .n = 2, .voters = { 2, 3 } };
	const struct ledger_site site = {
		.voters = choice & 1 ? without : with_self, .history = 1, .ballot = 1, .leader = choice & 3 ? 2 : 1
	};

	if (!written)
		written = space_batch_new(SPACE_FRAME_RECORDS);
	ASSERT(written);
	written->n = written->complete_for = 0;
	clear_ledger();
	space_ledger_init(&ledger, &(struct ledger_config){ .self = 1,
							    .voters = site.voters,
							    .spaces = 3,
							    .configured_locks = configured_locks,
							    .fits = fits,
							    .running = running,
							    .act = act });
	step((struct ledger_event){ .kind = LEDGER_TICK, .site = &site });
	answer_writes();
	for (uint16_t host = 2; host < 2 + PEERS; host++)
		step((struct ledger_event){ .kind = LEDGER_LINK_UP, .host = host });
}

/* ---- frames ---- */

static void take_frame(uint16_t from, const unsigned char *frame, size_t len)
{
	unsigned char again[SPACE_FRAME_MAX];
	struct voter_address address;
	struct guest_frame guest;
	size_t again_len;

	if (voter_address_get(frame, len, &address)) {
		again_len = voter_address_put(again, &address);
	} else if (guest_frame_get(frame, len, &guest)) {
		again_len = guest_frame_put(again, &guest);
	} else if (space_frame_get(frame, len, &frame_in)) {
		again_len = space_frame_put(again, &frame_in);
		if (frame_in.status.list == 1) /* put in the right hash of the voters, which no fuzzer would guess */
			frame_in.status.list = ledger.list;
		step((struct ledger_event){ .kind = LEDGER_FRAME, .host = from, .frame = &frame_in });
		answer_writes();
	} else {
		return;
	}
	ASSERT(again_len == len && memcmp(again, frame, len) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
	struct reader r = reader_on(bytes, len);

	begin_ledger(get_u8(&r));
	while (r.ok && reader_left(&r)) {
		uint16_t from = 2 + get_u8(&r) % PEERS;
		size_t body_len = get_u8(&r);
		const unsigned char *body = get_bytes(&r, body_len);
		unsigned char *frame = malloc(WIRE_HEADER + body_len); /* exact size, so that ASan sees an overrun */

		ASSERT(frame);
		if (r.ok && wire_put_agent(frame, WIRE_HEADER + body_len, body, body_len) > 0)
			take_frame(from, frame, WIRE_HEADER + body_len);
		free(frame);
	}
	return 0;
}
