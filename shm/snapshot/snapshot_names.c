/* SPDX-License-Identifier: Apache-2.0 */
#include "shm/snapshot/snapshot_names.h"
#include "shm/atom.h"
#include "shm/state/name_table.h"
#include "shm/snapshot/snapshot_records.h"

struct published_extent published_extent(uint32_t rows, uint32_t addresses)
{
	struct published_extent e = { .rows = rows, .addresses = addresses, .rows_at = PUBLISHED_HEAD_BYTES };

	e.addresses_at = e.rows_at + (uint64_t)rows * PUBLISHED_BYTES;
	e.hash_at = e.addresses_at + (uint64_t)addresses * ADDRESS_BYTES;
	e.len = e.hash_at + HASH_BYTES;
	return e;
}

uint64_t published_marks_words(const struct published_extent *e)
{
	return ((uint64_t)e->rows + e->addresses + 63) / 64;
}

/* ---- records ---- */

struct name_row published_row(const struct published_view *v, uint32_t i)
{
	struct reader r =
		reader_on(v->bytes + v->extent.rows_at + (uint64_t)(i - 1) * PUBLISHED_BYTES, PUBLISHED_BYTES);
	struct name_row row = { .delegation = get_u64(&r) };

	row.token = get_u64(&r);
	row.start = get_u64(&r);
	row.opened = get_u64(&r);
	row.pid = get_u32(&r);
	row.uid = get_u32(&r);
	row.mailbox = get_u32(&r);
	row.reason = (int32_t)get_u32(&r);
	row.retry_ms = get_u32(&r);
	row.address = get_u32(&r);
	row.address_len = get_u16(&r);
	row.state = get_u8(&r);
	row.failures = get_u8(&r);
	return row;
}

struct address_record published_address(const struct published_view *v, uint32_t i)
{
	struct reader r =
		reader_on(v->bytes + v->extent.addresses_at + (uint64_t)(i - 1) * ADDRESS_BYTES, ADDRESS_BYTES);
	struct address_record a = { .owner = get_u32(&r) };

	a.next = get_u32(&r);
	memcpy(a.bytes, get_bytes(&r, ADDRESS_CELL_BYTES), ADDRESS_CELL_BYTES);
	return a;
}

/* Opens the published part, which must have exactly `len` bytes. Returns NULL, or what is wrong. */
static const char *published_open(const struct names *n, uint32_t rows, const unsigned char *bytes, uint64_t len,
				  struct published_view *ret)
{
	struct reader r = reader_on(bytes, len);
	uint32_t addresses = get_u32(&r);

	ret->used = get_u32(&r);
	if (!r.ok)
		return "cut short";
	if (addresses > n->n_addresses || ret->used > addresses)
		return "address counts";
	ret->bytes = bytes;
	ret->extent = published_extent(rows, addresses);
	return ret->extent.len == len ? NULL : "cut short or too long";
}

const char *snapshot_open_parts(const struct tables *t, const void *bytes, uint64_t len, struct snapshot_parts *ret)
{
	const struct names *names = tables_names(t);
	const unsigned char *at = bytes;
	const char *wrong = snapshot_open(t, at, len, &ret->locks);

	ret->names = (struct snapshot_view){ 0 };
	ret->published = (struct published_view){ 0 };
	if (wrong || ret->locks.extent.len == len)
		return wrong;
	at += ret->locks.extent.len;
	len -= ret->locks.extent.len;
	wrong = snapshot_open(&names->table, at, len, &ret->names);
	if (!wrong && !ret->names.extent.rows)
		wrong = "names where there never was one";
	if (wrong)
		return wrong;
	return published_open(names, ret->names.extent.rows, at + ret->names.extent.len, len - ret->names.extent.len,
			      &ret->published);
}

/* ---- writing ---- */

static bool not_yet_written(struct published_copy *c, uint64_t record)
{
	if (c->marks[record / 64] >> record % 64 & 1)
		return false;
	c->marks[record / 64] |= 1ull << record % 64;
	return true;
}

static void keep_address(struct published_copy *c, uint32_t i, const struct address_record *a)
{
	struct writer w =
		writer_on(c->bytes + c->extent.addresses_at + (uint64_t)(i - 1) * ADDRESS_BYTES, ADDRESS_BYTES);

	ASSERT(i <= c->extent.addresses); /* a row is written before it gets a newer address */
	if (!not_yet_written(c, (uint64_t)c->extent.rows + i - 1))
		return;
	put_u32(&w, a->owner);
	put_u32(&w, a->next);
	put_bytes(&w, a->bytes, ADDRESS_CELL_BYTES);
}

static bool keep_row(struct published_copy *c, uint32_t i)
{
	const struct name_row *row = names_published(c->names, i);
	struct writer w =
		writer_on(c->bytes + c->extent.rows_at + (uint64_t)(i - 1) * PUBLISHED_BYTES, PUBLISHED_BYTES);

	if (!not_yet_written(c, i - 1))
		return false;
	record_put_published(&w, row);
	for (uint32_t at = row->address; at; at = (uint32_t)names_address(c->names, at)->next) {
		struct address_record a = { .owner = i, .next = (uint32_t)names_address(c->names, at)->next };

		memcpy(a.bytes, names_address(c->names, at)->bytes, ADDRESS_CELL_BYTES);
		keep_address(c, at, &a);
	}
	return true;
}

void published_copy_begin(struct published_copy *c, const struct names *n, const struct published_extent *e,
			  unsigned char *bytes, uint64_t *marks)
{
	struct writer w = writer_on(bytes, PUBLISHED_HEAD_BYTES);

	*c = (struct published_copy){
		.names = n, .bytes = bytes, .marks = marks, .extent = *e, .hash = SNAPSHOT_MAGIC
	};
	memset(marks, 0, 8 * published_marks_words(e));
	put_u32(&w, e->addresses);
	put_u32(&w, n->addresses_used);
	c->final = e->rows_at;
}

uint64_t published_copy_more(struct published_copy *c, uint64_t bytes)
{
	const struct published_extent *e = &c->extent;
	uint64_t until = c->final + MIN(bytes, e->len);

	for (; c->final < e->addresses_at && c->final < until; c->final += PUBLISHED_BYTES)
		keep_row(c, (uint32_t)((c->final - e->rows_at) / PUBLISHED_BYTES) + 1);
	for (; c->final >= e->addresses_at && c->final < e->hash_at && c->final < until; c->final += ADDRESS_BYTES)
		keep_address(c, (uint32_t)((c->final - e->addresses_at) / ADDRESS_BYTES) + 1,
			     &(const struct address_record){ 0 });
	c->hash = snapshot_hash_on(c->hash, c->bytes, &c->hashed, c->final, e->hash_at);
	if (c->final == e->hash_at) {
		struct writer w = writer_on(c->bytes + e->hash_at, HASH_BYTES);

		put_u64(&w, c->hash);
		c->final = e->len;
	}
	return c->final;
}

bool published_copy_before(struct published_copy *c, const void *at)
{
	uint64_t offset = (uintptr_t)at - (uintptr_t)c->names;
	uint64_t i = (offset - c->names->published_at) / sizeof(struct name_row);

	if (offset < c->names->published_at || i == 0 || i > c->extent.rows)
		return false;
	return keep_row(c, (uint32_t)i);
}

/* ---- verifying ---- */

enum { HASH, ROWS, ADDRESSES };

static bool zeros(const void *at, size_t len)
{
	const unsigned char *byte = at;

	while (len && !*byte)
		byte++, len--;
	return !len;
}

/* Checks the chain of cells of an address. If it ends after the expected number of cells, it contains no cell twice. */
static const char *check_address(struct published_check *c, const struct published_view *v, const struct name_row *row)
{
	uint32_t at = row->address;

	for (uint32_t done = 0; done < row->address_len; done += ADDRESS_CELL_BYTES) {
		uint32_t len = MIN(row->address_len - done, ADDRESS_CELL_BYTES);
		struct address_record a;

		if (!at || at > v->extent.addresses)
			return "address out of range";
		a = published_address(v, at);
		if (a.owner != c->at)
			return "an address of another name";
		if (!zeros(a.bytes + len, ADDRESS_CELL_BYTES - len))
			return "bytes after the end of an address";
		c->used++;
		at = a.next;
	}
	return at ? "an address does not end where it should" : NULL;
}

static const char *check_row(struct published_check *c, const struct snapshot_parts *parts)
{
	const struct row_record name = snapshot_row(&parts->names, c->at);
	/* The check of the table has not looked at the value of a free row. */
	const struct lock_value value = name.key_len ? name.value : (struct lock_value){ 0 };
	struct name_row row = published_row(&parts->published, c->at);
	bool asked_to_stop = row.state >= NAME_STOPPING;

	if (value.delegation && value.mode != LOCK_MODE_EX)
		return "a name that is shared";
	if (!row.delegation) {
		row.reason = 0;
		row.failures = 0;
		return zeros(&row, sizeof(row)) ? NULL : "a name without a holder has an address";
	}
	if (row.delegation != value.delegation)
		return "published by a process that does not hold the name";
	if (!row.state || row.state > NAME_STOPPING_NEXT)
		return "a name in no state";
	if (!(asked_to_stop && !row.token) && !token_in_range(value.base, row.token))
		return "a name's token out of range";
	return row.address_len > ADDRESS_MAX ? "address too long" : check_address(c, &parts->published, &row);
}

static void enter(struct published_check *c, unsigned stage)
{
	c->stage = stage;
	c->at = 1;
}

void published_check_begin(struct published_check *c)
{
	*c = (struct published_check){ .hash = SNAPSHOT_MAGIC };
}

static const char *hash_one(struct published_check *c, const struct published_view *v)
{
	struct reader found = reader_on(v->bytes + v->extent.hash_at, HASH_BYTES);
	uint64_t hash_at = v->extent.hash_at;

	c->hash = snapshot_hash_on(c->hash, v->bytes, &c->done, c->done + MIN(hash_at - c->done, (uint64_t)HASH_PIECE),
				   hash_at);
	if (c->done < hash_at)
		return NULL;
	enter(c, ROWS);
	return c->hash == get_u64(&found) ? NULL : "wrong hash";
}

const char *published_check_one(struct published_check *c, const struct snapshot_parts *parts, bool *ret_done)
{
	const struct published_view *v = &parts->published;
	const char *wrong;

	*ret_done = false;
	if (c->stage == HASH)
		return hash_one(c, v);
	if (c->stage == ROWS && c->at <= v->extent.rows) {
		wrong = check_row(c, parts);
		c->at++;
		return wrong;
	}
	if (c->stage == ROWS) {
		enter(c, ADDRESSES);
		return c->used == v->used ? NULL : "address counts that do not fit the names";
	}
	if (c->at <= v->extent.addresses) {
		struct address_record a = published_address(v, c->at++);

		/* `used` counts the cells reached from names. If more cells claim an owner, it does not end at 0. */
		if (a.owner)
			c->used--;
		return a.owner || zeros(&a, sizeof(a)) ? NULL : "a free address with something in it";
	}
	*ret_done = true;
	return c->used == 0 ? NULL : "an address of no name";
}

/* ---- installing ---- */

void published_install_begin(struct names *n, const struct published_view *v)
{
	n->addresses_high = v->extent.addresses;
	n->addresses_used = v->used;
	n->addresses_free = 0;
}

void published_install_row(struct names *n, const struct published_view *v, uint32_t i)
{
	struct name_row *to = names_published(n, i), row = { 0 };
	uint64_t words[sizeof(row) / 8];

	if (i <= v->extent.rows)
		row = published_row(v, i);
	memcpy(words, &row, sizeof(words));
	for (unsigned w = 1; w < ARRAY_LEN(words); w++) /* Word 0 holds seq and address, which follow. */
		atom_store_release((undo_word *)to + w, words[w]);
	atom_store_release(&to->address, row.address);
	atom_store_release(&to->seq, (to->seq | 1) + 1); /* This makes waiting readers look again. */
}

void published_install_address(struct names *n, const struct published_view *v, uint32_t i)
{
	struct address_record a = published_address(v, i);
	struct address_cell *to = names_address(n, i);
	uint64_t words[ADDRESS_CELL_BYTES / 8];

	memcpy(words, a.bytes, sizeof(words));
	for (unsigned w = 0; w < ARRAY_LEN(words); w++)
		atom_store_release(&to->bytes[w], words[w]);
	atom_store_release(&to->next, a.owner ? (uint64_t)a.next : n->addresses_free);
	if (!a.owner)
		n->addresses_free = i;
}
