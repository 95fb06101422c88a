/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Installs a snapshot: first rows, cells and waits in place, then the buckets, and last `agreed`, with the counts, the
 * free lists and the log index. `agreed` keeps its old value until then, so that after a crash the next agent knows
 * which rows may be in use.
 */
#include "shm/snapshot/snapshot.h"
#include "shm/atom.h"
#include "shm/snapshot/snapshot_names.h"
#include "shm/snapshot/snapshot_records.h"

static void install_hosts(struct tables *t, const struct snapshot_view *v)
{
	for (uint32_t i = 1; i < t->n_hosts; i++) {
		struct host_row *h = tables_host(t, i);

		h->incarnation = h->nonce = h->last_number = 0;
		h->sweep = HOST_SWEPT;
		h->down = 0;
	}
	for (uint32_t i = 0; i < v->extent.hosts; i++) {
		struct host_record from = snapshot_host(v, i);
		struct host_row *h = tables_host(t, from.host);

		h->incarnation = from.incarnation;
		h->nonce = from.nonce;
		h->last_number = from.last_number;
		h->sweep = from.sweep;
		h->down = from.down;
	}
}

/*
 * Copies words with release order, because a reader that began before `ready` became 0 may still be reading. If it sees
 * one of these words, its final check also sees that `ready` is 0 or `recoveries` has risen.
 */
static void store_bytes(uint64_t *to, const void *bytes, uint32_t len)
{
	for (uint32_t i = 0; i < len / 8; i++) {
		uint64_t word;

		memcpy(&word, (const unsigned char *)bytes + 8 * i, 8);
		atom_store_release(&to[i], word);
	}
}

static void install_key(const struct snapshot_view *v, struct table_row *row, const struct row_record *r)
{
	uint8_t key[KEY_PADDED];

	snapshot_key(v, r, key);
	store_bytes(row->key, key, KEY_INLINE);
	for (unsigned c = 0; c < KEY_CELLS; c++)
		atom_store_release(&row->cell[c], r->cell[c]);
}

static void install_row(struct tables *t, const struct snapshot_view *v, uint32_t i)
{
	struct table_row *row = tables_row(t, i);
	struct row_record r = snapshot_row(v, i);
	uint32_t seq = row->seq + 1; /* never reset */

	install_key(v, row, &r);
	row->queue_head = r.queue_head;
	row->queue_tail = r.queue_tail;
	store_bytes(row->value[seq & 1], &r.value, sizeof(r.value));
	atom_store_release(&row->seq, seq);
	atom_store_release(&row->next, r.next);
	atom_store_release(&row->key_len, r.key_len);
}

static void install_cell(struct tables *t, const struct snapshot_view *v, uint32_t i)
{
	struct cell_record c = snapshot_cell(v, i);

	store_bytes(tables_cell(t, i), c.bytes, KEY_CELL);
	if (!c.owner)
		atom_store_release(tables_cell(t, i), (uint64_t)c.next);
}

static void install_wait(struct tables *t, const struct snapshot_view *v, uint32_t i)
{
	struct wait_record w = snapshot_wait(v, i);

	const struct table_wait wait = {
		.incarnation = w.incarnation,
		.delegation = w.delegation,
		.base = w.base,
		.next = w.next,
		.host = w.host,
		.mode = w.mode,
	};

	store_bytes((uint64_t *)tables_wait(t, i), &wait, sizeof(wait));
}

/* ---- the stages of an installation ---- */

enum {
	ROWS,
	OLD_ROWS,
	CELLS,
	WAITS,
	BUCKETS,
	CHAINS,
	PUBLISHED, /* this stage and the next apply only to names */
	ADDRESSES,
	DONE
};

#define BUCKETS_A_RECORD 4u /* Emptying this many buckets takes as long as installing one record. */

static void begin_table(struct snapshot_install *i, struct tables *t, const struct snapshot_view *v)
{
	i->t = t;
	i->view = *v;
	i->old_rows = t->agreed.rows_high;
	i->stage = i->at = 0;
}

/*
 * Begins to install the names' table. If the snapshot has none, the table becomes empty, as at the start of the era,
 * and takes its hosts from the lock table.
 */
static void begin_names(struct snapshot_install *i, struct names *n)
{
	atom_store_seq_cst(&n->table.ready, 0);
	atom_fence_release(); /* as in snapshot_install_begin() */
	begin_table(i, &n->table, &i->parts.names);
	if (!i->parts.names.bytes)
		i->view.agreed.token_floor = i->view.agreed.delegations = era_begin(i->parts.locks.agreed.era);
	published_install_begin(n, &i->parts.published);
	install_hosts(&n->table, i->parts.names.bytes ? &i->parts.names : &i->parts.locks);
	for (uint32_t h = 1; h < n->table.n_hosts && !i->parts.names.bytes; h++) {
		tables_host(&n->table, h)->last_number = 0;
		tables_host(&n->table, h)->sweep = HOST_SWEPT;
	}
}

void snapshot_install_begin(struct snapshot_install *i, struct tables *t, const void *bytes, uint64_t len)
{
	struct names *n = tables_names(t);

	*i = (struct snapshot_install){ .locks = t };
	ASSERT(!snapshot_open_parts(t, bytes, len, &i->parts));
	i->is_unused = t->ready && !t->agreed.rows_high && !n->table.agreed.rows_high;
	atom_store_seq_cst(&t->ready, 0);
	atom_fence_release(); /* before the plain stores that follow: pairs with a reader's second look at `ready` */
	install_hosts(t, &i->parts.locks);
	begin_names(i, n);
}

static uint32_t extent_of(const struct snapshot_install *i)
{
	const struct table_extent *e = &i->view.extent;
	bool names = i->t != i->locks;

	switch (i->stage) {
	case ROWS:
	case CHAINS: return e->rows;
	case OLD_ROWS: return i->old_rows;
	case CELLS: return e->cells;
	case WAITS: return e->waits;
	case PUBLISHED: return names ? MAX(e->rows, i->old_rows) : 0;
	case ADDRESSES: return names ? i->parts.published.extent.addresses : 0;
	/* Buckets that are empty anyway are skipped, so that they get no pages. */
	default: return i->is_unused ? 0 : (i->t->n_buckets - 1) / BUCKETS_A_RECORD + 1;
	}
}

static void install_one(struct snapshot_install *i, uint32_t at)
{
	const struct published_view *published = &i->parts.published;

	switch (i->stage) {
	case ROWS: install_row(i->t, &i->view, at); break;
	case OLD_ROWS:
		if (at > i->view.extent.rows)
			atom_store_release(&tables_row(i->t, at)->key_len, 0);
		break;
	case CELLS: install_cell(i->t, &i->view, at); break;
	case WAITS: install_wait(i->t, &i->view, at); break;
	case BUCKETS:
		for (uint32_t b = (at - 1) * BUCKETS_A_RECORD; b < MIN(at * BUCKETS_A_RECORD, i->t->n_buckets); b++)
			table_rebuild_bucket(i->t, b);
		break;
	case CHAINS: table_rebuild_row(i->t, at); break;
	case PUBLISHED: published_install_row(tables_names(i->locks), published, at); break;
	case ADDRESSES:
		published_install_address(tables_names(i->locks), published, published->extent.addresses + 1 - at);
		break;
	}
}

/* True: the table is done. */
static bool table_install_more(struct snapshot_install *i, uint32_t *records)
{
	for (; i->stage < DONE; i->stage++, i->at = 0) {
		for (; i->at < extent_of(i); --*records) {
			if (!*records)
				return false;
			install_one(i, ++i->at);
		}
	}
	i->t->agreed = i->view.agreed;
	table_rebuilt(i->t);
	return true;
}

bool snapshot_install_more(struct snapshot_install *i, uint32_t records)
{
	ASSERT(!i->locks->ready); /* readers stay away */
	if (i->t != i->locks) {
		if (!table_install_more(i, &records))
			return false;
		begin_table(i, i->locks, &i->parts.locks);
	}
	if (!table_install_more(i, &records))
		return false;
	atom_store_seq_cst(&tables_names(i->locks)->table.ready, 1);
	return true;
}
