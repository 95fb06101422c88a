/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that each encoded command is decoded unchanged, and that all other bytes are refused. */
#include <criterion/criterion.h>

#include "shm/state/command.h"
#include "tests/shm/state/command_name.h"

static struct command a_command(uint8_t kind)
{
	struct command c = { .kind = kind, .host = 0x0102, .incarnation = 0x1112131415161718, .number = 0x21 };

	switch (kind) {
	case COMMAND_FOUND:
		c.number = 0;
		c.found.history = ~0ull;
		c.found.rows = 1;
		c.found.cells = 2;
		c.found.waits = UINT32_MAX;
		break;
	case COMMAND_HOST_UP:
		c.number = 0;
		c.host_up.nonce = 7;
		c.host_up.expected = 1ull << 63;
		c.host_up.heir_of = ~7ull;
		break;
	case COMMAND_HOST_DOWN:
		c.number = 0;
		c.ballot = 0x4142434445464748;
		break;
	case COMMAND_EXPIRE_DEATHS:
		c.number = 0;
		c.keep = 0xfedcba98;
		break;
	case COMMAND_RAISE_FLOOR:
		c.number = 0;
		c.era = ERA_MAX;
		break;
	case COMMAND_SWEEP:
	case COMMAND_EXPIRE_WAITERS:
		c.number = 0;
		c.row = 0xfedcba98;
		break;
	case COMMAND_ACQUIRE:
		c.flags = COMMAND_TRY;
		c.mode = LOCK_MODE_PR;
		break;
	case COMMAND_RELEASE:
		c.flags = COMMAND_DIED;
		c.release.delegation = 0x3132333435363738;
		c.release.used = LOCK_RANGE;
		c.release.next = 0x0203;
		c.release.next_incarnation = 0x5152535455565758;
		break;
	case COMMAND_CONVERT:
		c.release.delegation = 0x3132333435363738;
		c.release.used = LOCK_RANGE;
		break;
	case COMMAND_REFILL:
		c.refill.delegation = 0x3132333435363738;
		c.refill.count = LOCK_RANGE;
		break;
	case COMMAND_WITNESS:
		c.witness = (struct witness_address){ .port = 0xfedc, .n_ips = 2, .ips = { { 1, [15] = 2 }, { 3, [15] = 4 } } };
		c.label = (struct guest_label){ "job 7 on n1" };
		return c;
	case COMMAND_REVOKE:
		c.number = 0;
		c.release.delegation = 0x3132333435363738;
		break;
	case COMMAND_REPORT:
		c.names = true;
		c.report.row = (struct name_row){
			.delegation = 0x3132333435363738,
			.token = 0x4142434445464748,
			.start = 0x5152535455565758,
			.opened = 0x6162636465666768,
			.pid = 0x71727374,
			.uid = 0x81828384,
			.mailbox = 0x91929394,
			.reason = -2,
			.retry_ms = 0xa1a2a3a4,
			.state = NAME_READY,
			.failures = 255,
			.address_len = 4,
		};
		c.report.address = (const unsigned char *)"h\0:1";
		break;
	case COMMAND_STOP:
		c.names = true;
		c.flags = COMMAND_NEXT;
		c.stop = 0x3132333435363738;
		break;
	}
	if (command_numbered(kind) || kind == COMMAND_REVOKE) {
		c.key_len = 3;
		memcpy(c.key, "a\0b", 3);
	}
	return c;
}

/* Like a_command(), but for the name table, if the kind exists there. */
static struct command a_command_of_names(uint8_t kind)
{
	struct command c = a_command(kind);

	c.names = true;
	if (kind == COMMAND_ACQUIRE)
		c.mode = LOCK_MODE_EX;
	if (kind == COMMAND_RELEASE)
		c.release.next = 0, c.release.next_incarnation = 0;
	return c;
}

static bool has_names(uint8_t kind)
{
	return kind != COMMAND_FOUND && kind != COMMAND_HOST_UP && kind != COMMAND_HOST_DOWN;
}

/* Compares two commands. Addresses are compared by content, not by pointer. */
static void assert_same(const struct command *a, const struct command *b)
{
	struct command c = *b;

	if (a->report.row.address_len && (a->kind == COMMAND_REPORT || a->flags == COMMAND_PUBLISH)) {
		cr_assert_eq(memcmp(a->report.address, b->report.address, a->report.row.address_len), 0);
		c.report.address = a->report.address;
	}
	cr_assert_eq(memcmp(a, &c, sizeof(c)), 0, "%s", command_name(a->kind));
}

static size_t encode(unsigned char *bytes, const struct command *c)
{
	struct writer w = writer_on(bytes, COMMAND_BYTES_MAX);

	command_encode(&w, c);
	cr_assert(w.ok);
	return w.len;
}

static void refused(const unsigned char *bytes, size_t len, const char *what)
{
	struct reader r = reader_on(bytes, len);
	struct command c;

	memset(&c, 0x5a, sizeof(c));
	cr_assert_not(command_decode(&r, &c), "%s", what);
	cr_assert_not(r.ok, "%s", what);
}

/* Replaces `size` bytes of an encoded command at offset `at`. Decoding must then fail. */
static void refused_with(uint8_t kind, size_t at, uint64_t value, size_t size, const char *what)
{
	unsigned char bytes[COMMAND_BYTES_MAX];
	struct command c = a_command(kind);
	size_t len = encode(bytes, &c);
	struct writer w = writer_on(bytes + at, size);

	put_uint(&w, value, size);
	refused(bytes, len, what);
}

#define AT_HOST 1
#define AT_NUMBER 11
#define AT_FIELDS 19

Test(command, every_kind_is_read_back)
{
	for (uint8_t kind = COMMAND_FOUND; kind <= COMMAND_STOP; kind++) {
		unsigned char bytes[COMMAND_BYTES_MAX];
		struct command c = a_command(kind), back = { 0 };
		size_t len = encode(bytes, &c);
		struct reader r = reader_on(bytes, len);

		cr_assert(command_decode(&r, &back));
		cr_assert(reader_done(&r));
		assert_same(&c, &back);
	}
}

Test(command, a_release_by_row_has_no_key_and_only_one_encoding)
{
	unsigned char bytes[COMMAND_BYTES_MAX];
	struct command c = { .kind = COMMAND_RELEASE, .host = 2, .incarnation = 3, .number = 4 }, back = { 0 };

	c.release.delegation = 5;
	c.release.used = LOCK_RANGE;
	c.release.row = 7;
	size_t len = encode(bytes, &c);
	struct reader r = reader_on(bytes, len);

	cr_assert_eq(len, AT_FIELDS + 16);
	cr_assert_eq(bytes[0], 132);
	cr_assert(command_decode(&r, &back) && reader_done(&r));
	assert_same(&c, &back);
	refused(bytes, len - 1, "cut short");
	bytes[0] = 132 | COMMAND_NAMES;
	refused(bytes, len, "of a name");
	bytes[0] = COMMAND_CANCEL | COMMAND_BY_ROW;
	refused(bytes, len, "another kind");
	encode(bytes, &c);
	bytes[AT_FIELDS + 8] = 1;
	refused(bytes, len, "too many tokens");
	encode(bytes, &c);
	bytes[AT_FIELDS + 12] = 0;
	refused(bytes, len, "the row 0");
}

Test(command, expiry_of_locks_and_of_names_is_read_back_and_is_the_leaders)
{
	for (unsigned i = 0; i < 4; i++) {
		unsigned char bytes[COMMAND_BYTES_MAX];
		struct command c = a_command(i / 2 ? COMMAND_EXPIRE_DEATHS : COMMAND_EXPIRE_WAITERS), back = { 0 };

		c.names = i % 2;
		struct reader r = reader_on(bytes, encode(bytes, &c));

		cr_assert(command_decode(&r, &back) && reader_done(&r));
		assert_same(&c, &back);
		cr_assert(command_is_leaders(c.kind));
	}
}

Test(command, about_a_name_it_is_read_back_with_one_bit_more)
{
	for (uint8_t kind = COMMAND_FOUND; kind <= COMMAND_STOP; kind++) {
		unsigned char bytes[COMMAND_BYTES_MAX];
		struct command c = a_command_of_names(kind), back = { 0 };
		struct reader r;

		if (!has_names(kind))
			continue;
		r = reader_on(bytes, encode(bytes, &c));
		cr_assert_eq(bytes[0], kind | COMMAND_NAMES);
		cr_assert(command_decode(&r, &back));
		cr_assert(reader_done(&r));
		assert_same(&c, &back);
	}
}

Test(command, a_report_is_read_without_copying_its_address)
{
	unsigned char bytes[COMMAND_BYTES_MAX], address[ADDRESS_MAX];
	struct command c = a_command(COMMAND_REPORT), back = { 0 };
	struct reader r;

	memset(address, 'a', sizeof(address));
	c.key_len = KEY_MAX;
	memset(c.key, 'k', KEY_MAX);
	c.report.address = address;
	c.report.row.address_len = ADDRESS_MAX;
	r = reader_on(bytes, encode(bytes, &c));
	cr_assert(command_decode(&r, &back));
	cr_assert(back.report.address > bytes && back.report.address + ADDRESS_MAX < bytes + sizeof(bytes));
	assert_same(&c, &back);
}

static struct command acquire_with_report(void)
{
	struct command c = a_command_of_names(COMMAND_ACQUIRE);

	c.flags = COMMAND_PUBLISH;
	c.report = a_command(COMMAND_REPORT).report;
	c.report.row.delegation = 0;
	return c;
}

Test(command, asking_for_a_name_may_bring_a_report)
{
	static const unsigned char longest[ADDRESS_MAX];
	unsigned char bytes[COMMAND_BYTES_MAX];
	struct command c = acquire_with_report(), back = { 0 };
	size_t len = encode(bytes, &c);
	struct reader r = reader_on(bytes, len);

	cr_assert(command_decode(&r, &back));
	cr_assert(reader_done(&r));
	assert_same(&c, &back);
	bytes[0] = COMMAND_ACQUIRE;
	refused(bytes, len, "a report about a lock");
	bytes[0] |= COMMAND_NAMES;
	bytes[AT_FIELDS + 2] = 1;
	refused(bytes, len, "by a delegation that is still to come");
	c.report.address = longest;
	c.report.row.address_len = ADDRESS_MAX;
	c.key_len = KEY_MAX;
	encode(bytes, &c); /* the longest key and address must fit */
}

Test(command, bytes_stand_in_the_documented_order)
{
	static const unsigned char expected[] = {
		COMMAND_RELEASE, 0x02, 0x01, 0x18, 0x17, 0x16, 0x15, 0x14, 0x13, 0x12, 0x11, 0x21, 0, 0, 0, 0, 0, 0, 0,
		0x38, 0x37, 0x36, 0x35, 0x34, 0x33, 0x32, 0x31, 0, 0, 0, 0x40, 0x03, 0x02,
		0x58, 0x57, 0x56, 0x55, 0x54, 0x53, 0x52, 0x51, COMMAND_DIED, 3, 'a', 0, 'b'
	};
	unsigned char bytes[COMMAND_BYTES_MAX];
	struct command c = a_command(COMMAND_RELEASE);

	cr_assert_eq(encode(bytes, &c), sizeof(expected));
	cr_assert_eq(memcmp(bytes, expected, sizeof(expected)), 0);
}

Test(command, both_modes_are_read_back)
{
	static const uint8_t modes[] = { LOCK_MODE_EX, LOCK_MODE_PR };

	for (unsigned i = 0; i < ARRAY_LEN(modes); i++) {
		unsigned char bytes[COMMAND_BYTES_MAX];
		struct command c = a_command(COMMAND_ACQUIRE), back = { 0 };

		c.mode = modes[i];

		struct reader r = reader_on(bytes, encode(bytes, &c));

		cr_assert(command_decode(&r, &back));
		cr_assert_eq(back.mode, modes[i]);
		cr_assert_eq(bytes[AT_FIELDS + 1], modes[i], "behind the flags");
	}
}

Test(command, a_row_of_commands_is_read_one_by_one)
{
	unsigned char bytes[8 * COMMAND_BYTES_MAX];
	struct writer w = writer_on(bytes, sizeof(bytes));
	struct command c;

	for (uint8_t kind = COMMAND_FOUND; kind <= COMMAND_STOP; kind++) {
		c = a_command(kind);
		command_encode(&w, &c);
	}
	struct reader r = reader_on(bytes, w.len);

	for (uint8_t kind = COMMAND_FOUND; kind <= COMMAND_STOP; kind++) {
		cr_assert(command_decode(&r, &c));
		cr_assert_eq(c.kind, kind);
	}
	cr_assert(reader_done(&r));
}

Test(command, the_longest_fits_where_it_should)
{
	unsigned char bytes[COMMAND_BYTES_MAX];
	struct command c = a_command(COMMAND_RELEASE);
	size_t len;

	c.key_len = KEY_MAX;
	len = encode(bytes, &c);
	for (size_t cap = 0; cap < len; cap++) {
		struct writer w = writer_on(bytes, cap);

		command_encode(&w, &c);
		cr_assert_not(w.ok);
	}
}

Test(command, cut_short_it_is_refused)
{
	for (uint8_t kind = COMMAND_FOUND; kind <= COMMAND_STOP; kind++) {
		unsigned char bytes[COMMAND_BYTES_MAX];
		struct command c = a_command(kind);
		size_t len = encode(bytes, &c);

		for (size_t cut = 0; cut < len; cut++)
			refused(bytes, cut, "cut short");
	}
}

Test(command, fields_out_of_range_are_refused)
{
	refused_with(COMMAND_CANCEL, 0, 0, 1, "kind 0");
	refused_with(COMMAND_CANCEL, 0, COMMAND_END, 1, "an unknown kind");
	refused_with(COMMAND_CANCEL, 0, 255, 1, "an unknown kind");
	refused_with(COMMAND_CANCEL, AT_HOST, 0, 2, "host 0");
	refused_with(COMMAND_CANCEL, AT_HOST, HOSTS_MAX, 2, "a host too high");
	refused_with(COMMAND_CANCEL, AT_NUMBER, 0, 8, "no number");
	refused_with(COMMAND_FOUND, AT_NUMBER, 1, 8, "FOUND with a number");
	refused_with(COMMAND_HOST_UP, AT_NUMBER, 1, 8, "HOST_UP with a number");
	refused_with(COMMAND_HOST_DOWN, AT_NUMBER, 1, 8, "HOST_DOWN with a number");
	refused_with(COMMAND_SWEEP, AT_NUMBER, 1, 8, "SWEEP with a number");
	refused_with(COMMAND_FOUND, AT_FIELDS, 0, 8, "history 0");
	refused_with(COMMAND_ACQUIRE, AT_FIELDS, COMMAND_DIED, 1, "RELEASE's flag on an ACQUIRE");
	refused_with(COMMAND_ACQUIRE, AT_FIELDS, 0x80, 1, "an unknown flag");
	for (uint64_t mode = 0; mode < 256; mode++)
		if (mode != LOCK_MODE_EX && mode != LOCK_MODE_PR)
			refused_with(COMMAND_ACQUIRE, AT_FIELDS + 1, mode, 1, "a mode that there is not");
	refused_with(COMMAND_ACQUIRE, AT_FIELDS + 2, 0, 1, "a key of length 0");
	refused_with(COMMAND_RELEASE, AT_FIELDS + 8, LOCK_RANGE + 1, 4, "more used than reserved");
	refused_with(COMMAND_RELEASE, AT_FIELDS + 12, HOSTS_MAX, 2, "a next host too high");
	refused_with(COMMAND_RELEASE, AT_FIELDS + 12, 0, 2, "a life of no host");
	refused_with(COMMAND_RELEASE, AT_FIELDS + 14, 0, 8, "a next host in no life");
	refused_with(COMMAND_RELEASE, AT_FIELDS + 22, COMMAND_TRY, 1, "ACQUIRE's flag on a RELEASE");
	refused_with(COMMAND_CANCEL, AT_FIELDS, 0, 1, "a key of length 0");
}

Test(command, of_names_fields_out_of_range_are_refused)
{
	for (uint8_t kind = COMMAND_FOUND; kind <= COMMAND_STOP; kind++)
		if (!has_names(kind))
			refused_with(kind, 0, kind | COMMAND_NAMES, 1, "names where there are none");
	refused_with(COMMAND_REPORT, 0, COMMAND_REPORT, 1, "a report about a lock");
	refused_with(COMMAND_STOP, 0, COMMAND_STOP, 1, "a lock to be stopped");
	refused_with(COMMAND_ACQUIRE, 0, COMMAND_ACQUIRE | COMMAND_NAMES, 1, "a name that is shared");
	refused_with(COMMAND_RELEASE, 0, COMMAND_RELEASE | COMMAND_NAMES, 1, "a name that was handed on");
	refused_with(COMMAND_REPORT, AT_FIELDS, 0, 8, "a report under no delegation");
	refused_with(COMMAND_REPORT, AT_FIELDS + 52, 0, 1, "no state");
	refused_with(COMMAND_REPORT, AT_FIELDS + 52, NAME_STOPPING, 1, "a state that no program reports");
	refused_with(COMMAND_REPORT, AT_FIELDS + 54, ADDRESS_MAX + 1, 2, "an address too long");
	refused_with(COMMAND_REPORT, AT_FIELDS + 54, 5, 2, "an address that takes from the key");
	refused_with(COMMAND_STOP, AT_FIELDS + 8, COMMAND_DIED, 1, "RELEASE's flag on a STOP");
}

Test(command, a_conversion_has_used_a_token_and_is_not_about_a_name)
{
	unsigned char bytes[COMMAND_BYTES_MAX];
	struct command c = a_command(COMMAND_CONVERT), back = { 0 };
	struct reader r = reader_on(bytes, encode(bytes, &c));

	cr_assert(command_decode(&r, &back));
	assert_same(&c, &back);
	refused_with(COMMAND_CONVERT, AT_FIELDS + 8, 0, 4, "no token");
	refused_with(COMMAND_CONVERT, AT_FIELDS + 8, LOCK_RANGE + 1ull, 4, "too many tokens");
	refused_with(COMMAND_CONVERT, 0, COMMAND_CONVERT | COMMAND_NAMES, 1, "a name");
}

Test(command, a_refill_is_of_a_bounded_size_and_not_about_a_name)
{
	unsigned char bytes[COMMAND_BYTES_MAX];
	struct command c = a_command(COMMAND_REFILL), back = { 0 };
	struct reader r = reader_on(bytes, encode(bytes, &c));

	cr_assert(command_decode(&r, &back));
	cr_assert_eq(memcmp(&c, &back, sizeof(c)), 0);
	refused_with(COMMAND_REFILL, AT_FIELDS + 8, LOCK_SHARED_RANGE - 1, 4, "too few tokens");
	refused_with(COMMAND_REFILL, AT_FIELDS + 8, LOCK_RANGE + 1ull, 4, "too many tokens");
	refused_with(COMMAND_REFILL, 0, COMMAND_REFILL | COMMAND_NAMES, 1, "a name");
}

Test(command, the_commands_of_a_witness_come_back_unchanged)
{
	const struct command all[] = { a_command(COMMAND_WITNESS), a_command(COMMAND_REVOKE), a_command_of_names(COMMAND_REVOKE) };
	unsigned char bytes[COMMAND_BYTES_MAX];

	for (unsigned i = 0; i < ARRAY_LEN(all); i++) {
		struct command back = { 0 };
		struct reader r = reader_on(bytes, encode(bytes, &all[i]));

		cr_assert(command_decode(&r, &back));
		assert_same(&all[i], &back);
	}
	cr_assert(command_is_leaders(COMMAND_REVOKE));
	refused_with(COMMAND_WITNESS, 19, 0, 2, "a witness without a port");
	refused_with(COMMAND_WITNESS, 21, 0, 1, "a witness without an address");
	refused_with(COMMAND_WITNESS, 21, WITNESS_IPS_MAX + 1, 1, "too many addresses");
	refused_with(COMMAND_WITNESS, 55, '\033', 1, "a label with a control character");
	refused_with(COMMAND_WITNESS, 56, 0x9b, 1, "a label that is not ASCII");
	refused_with(COMMAND_WITNESS, 57, 0, 1, "a label with a NUL");
}

Test(command, a_label_has_a_limited_length)
{
	unsigned char bytes[1 + UINT8_MAX];

	memset(bytes, 'x', sizeof(bytes));
	for (unsigned len = 0; len <= UINT8_MAX; len++) {
		bytes[0] = (unsigned char)len;
		struct reader r = reader_on(bytes, 1 + len);
		struct guest_label label = guest_label_get(&r);

		cr_assert_eq(reader_done(&r), len < GUEST_LABEL_BYTES);
		cr_assert_eq(strlen(label.text), r.ok ? len : 0);
	}
}

Test(command, hosts_and_keys_reach_their_limits)
{
	unsigned char bytes[COMMAND_BYTES_MAX];
	struct command c = a_command(COMMAND_CANCEL), back = { 0 };
	struct reader r;

	c.host = HOSTS_MAX - 1;
	c.key_len = KEY_MAX;
	memset(c.key, 0xff, KEY_MAX);
	r = reader_on(bytes, encode(bytes, &c));
	cr_assert(command_decode(&r, &back));
	cr_assert_eq(memcmp(&c, &back, sizeof(c)), 0);
}

Test(command, a_host_numbers_what_it_wants_for_itself)
{
	for (uint8_t kind = 0; kind < UINT8_MAX; kind++)
		cr_expect_eq(command_numbered(kind), kind == COMMAND_ACQUIRE || kind == COMMAND_RELEASE || kind == COMMAND_CANCEL || kind == COMMAND_REPORT || kind == COMMAND_STOP || (kind >= COMMAND_CONVERT && kind <= COMMAND_ADD) || kind == COMMAND_REFILL || kind == COMMAND_WITNESS,
			     "%s", command_name(kind));
}

/* A peer may send only its own requests and its own registration. All other commands come from the leader. */
Test(command, of_the_cluster_and_of_other_hosts_only_the_leader_speaks)
{
	for (uint8_t kind = COMMAND_FOUND; kind <= COMMAND_STOP; kind++)
		cr_expect_eq(command_is_leaders(kind), kind == COMMAND_FOUND || kind == COMMAND_HOST_DOWN || kind == COMMAND_SWEEP,
			     "%s", command_name(kind));
}
