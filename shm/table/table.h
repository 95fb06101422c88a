/* SPDX-License-Identifier: Apache-2.0 */
/*
 * table: a hash table in shared memory, key -> one lock_value. One writer (the agent) and any number of readers in
 * other processes. Readers take no lock, make no system call, and go on if the writer is killed at any instruction.
 *
 * A row has two copies of its value; `seq & 1` selects the valid one. The writer fills the other copy, then raises seq
 * by one store (a sequence latch). One slot leads to each row, and changes by one store (table_slots.h). seq also rises
 * when a row is freed: a reader compares it before and after, and starts again if it has changed. A new agent that
 * rolls back what a dead one left (undo.h) also rolls back seq. So it makes tables->recoveries odd before and even
 * after: readers wait while it is odd, and start again if it has changed.
 *
 * Every word that readers race with is stored with release and loaded with acquire. So a reader that sees a later word
 * of a row also sees the seq that was raised before it, without a fence (ThreadSanitizer does not support fences).
 *
 * The writer's functions save what they change in `u`; with u NULL nothing is saved. Rows are named by index, 1 ..
 * n_rows. Pure.
 */
#ifndef PAXSHM_SHM_TABLE_TABLE_H
#define PAXSHM_SHM_TABLE_TABLE_H

#include "lib/base/undo.h"
#include "shm/lock_access.h"

struct table_capacity { /* agreed for the whole cluster; each 1 .. TABLE_ROWS_MAX */
	uint32_t rows;  /* locks that are held or waited for at once */
	uint32_t cells; /* 64-byte cells for keys longer than KEY_INLINE */
	uint32_t waits; /* waiting hosts and sharing ones, over all locks */
	/* This host's own. */
	uint32_t gates;    /* locks that it can hold at once; 0: none */
	uint32_t sessions; /* 0 .. SESSIONS_MAX */
	uint32_t claims;   /* that its agent shows; 0: none */
};

#define TABLE_ROWS_MAX ((1u << 27) - 1)

/*
 * Returns the capacities for the setting `locks = rows`: a wait for each row, a cell for every fourth. With its share
 * of a bucket that makes 238.2 bytes a lock, 64 of them for the key and 16 for long ones, and 80 more (terms of a gate,
 * a claim's row) where the host can own as many.
 */
struct table_capacity table_capacity_for(uint32_t rows);

/* The same for the names of a cluster with so many locks: as many, up to NAMES_MAX. */
struct table_capacity names_capacity_for(uint32_t locks);
/* Cells for their addresses: a short address for each name, and some long ones. */
uint32_t names_addresses_for(const struct table_capacity *names);

/* Bytes of a tables segment, and of the lock table at its begin, behind which the names stand. */
uint64_t tables_size(const struct table_capacity *capacity);
uint64_t tables_locks_size(const struct table_capacity *capacity);

/* Returns the number of waiter records (struct gate_record) for this capacity. */
uint32_t tables_records(const struct table_capacity *capacity);

/* Makes zeroed memory of that size an empty table, ready to be read. Names are copied and cut to
 * NAME_BYTES - 1. The magic of the segment is written last. */
void tables_format(struct tables *t, const struct table_capacity *capacity, const char *cluster, uint16_t self);

/* Whether `size` bytes at t are tables of this layout. NULL, or what is wrong, for a person.
 * Checks offsets and capacities too, so that whoever maps a segment may trust them. */
const char *tables_verify(const struct tables *t, uint64_t size);

/* ---- arrays (also for readers; the index is the caller's to check) ---- */

static inline struct table_bucket *tables_buckets(const struct tables *t)
{
	return (struct table_bucket *)((char *)t + t->buckets_at);
}
static inline struct table_row *tables_row(const struct tables *t, uint32_t i)
{
	return (struct table_row *)((char *)t + t->rows_at) + i;
}
static inline uint64_t *tables_cell(const struct tables *t, uint32_t i)
{
	return (uint64_t *)((char *)t + t->cells_at) + (uint64_t)i * (KEY_CELL / 8);
}
static inline struct table_wait *tables_wait(const struct tables *t, uint32_t i)
{
	return (struct table_wait *)((char *)t + t->waits_at) + i;
}
static inline struct host_row *tables_host(const struct tables *t, uint32_t host)
{
	return (struct host_row *)((char *)t + t->hosts_at) + host;
}
static inline struct gate_terms *tables_terms(const struct tables *t, uint32_t gate)
{
	return (struct gate_terms *)((char *)t + t->terms_at) + gate;
}
static inline uint16_t *tables_slots(const struct tables *t) /* [record]: the slot of its session */
{
	return (uint16_t *)((char *)t + t->slots_at);
}
static inline struct session_row *tables_session(const struct tables *t, uint32_t slot)
{
	return (struct session_row *)((char *)t + t->sessions_at) + slot;
}

static inline struct claim_row *tables_claim(const struct tables *t, uint32_t i)
{
	return (struct claim_row *)((char *)t + t->claims_at) + i;
}

/* The names behind a lock table. */
static inline struct names *tables_names(const struct tables *t)
{
	return (struct names *)((char *)t + t->segment.names_at);
}

static inline uint32_t *tables_unheard(const struct tables *t, uint32_t host)
{
	return &tables_host(&tables_names(t)->table, host)->is_unheard;
}

#define HOST_MAY_LIVE 2u /* in place of an `is_unheard` of 1, if this job has ousted a living voter */
static inline struct name_row *names_published(const struct names *n, uint32_t row)
{
	return (struct name_row *)((char *)n + n->published_at) + row;
}
static inline struct address_cell *names_address(const struct names *n, uint32_t cell)
{
	return (struct address_cell *)((char *)n + n->addresses_at) + cell;
}

/* ---- keys ---- */

/* Cells that a key takes beside its row. */
static inline uint32_t key_cells(uint32_t len)
{
	return len <= KEY_INLINE ? 0 : (len - KEY_INLINE + KEY_CELL - 1) / KEY_CELL;
}

#define KEY_SHORT 16u /* bytes of a key that is looked up by its two words, without a loop */

/* Loads a key of at most KEY_SHORT bytes into two words, padded with zeros. A row stores its key in that form, so a
 * lookup can compare words. */
static inline void key_short_words(const void *key, uint32_t len, uint64_t *ret_first, uint64_t *ret_second)
{
	const unsigned char *at = key;

	if (len > 8) {
		*ret_first = word_at(at);
		/* This loads the key's last 8 bytes, and shifts out those that belong to the first word. */
		*ret_second = word_at(at + len - 8) >> (8 * (KEY_SHORT - len));
	} else {
		*ret_first = len == 8 ? word_at(at) : word_of_tail(at, len);
		*ret_second = 0;
	}
}

/* Returns the XOR of the two halves of the 128-bit product. */
static inline uint64_t key_fold(uint64_t a, uint64_t b)
{
	unsigned __int128 product = (unsigned __int128)a * b;

	return (uint64_t)product ^ (uint64_t)(product >> 64);
}

static inline uint64_t key_short_hash(uint64_t first, uint64_t second, uint32_t len)
{
	return key_fold(first ^ 0xa0761d6478bd642full, second ^ (0xe7037ed1a0b428dbull + len));
}

/*
 * Returns the hash that selects a key's bucket. It is never compared between hosts. But it and the two below must not
 * change without a new LAYOUT_VERSION, because the tables and the agent state outlive an upgrade. Short keys
 * get a cheaper hash, because the dozen serial multiplications of hash_bytes() would dominate a cached lookup.
 */
static inline uint64_t key_hash(const void *key, uint32_t len)
{
	uint64_t first, second;

	if (len == 0 || len > KEY_SHORT)
		return hash_bytes(0, key, len);
	key_short_words(key, len, &first, &second);
	return key_short_hash(first, second, len);
}

/*
 * Returns the hash of which a claim row stores 32 bits to identify its key. A collision only makes two keys list each
 * other's claims.
 */
static inline uint64_t claim_hash(const void *key, uint32_t len)
{
	return hash_bytes(0, key, len);
}

/* The same for a name. It has another seed, because a name and a lock may have the same key. */
static inline uint64_t name_claim_hash(const void *key, uint32_t len)
{
	return hash_bytes(1, key, len);
}

static inline uint64_t claim_word(uint64_t hash, uint32_t gen, uint32_t slot, unsigned shown, uint8_t mode)
{
	return hash << 32 | (shown & CLAIM_PERMIT ? 1u << 31 : 0) | (gen & 0x7ff) << 20 | (slot & 0xfff) << 8 |
	       (shown & 0xf) << 4 | (mode & 0xf);
}

/* ---- the writer ---- */

struct hashed_key {
	const void *bytes;
	uint32_t len;
	uint64_t hash; /* key_hash() */
};

static inline struct hashed_key hashed_key(const void *key, uint32_t len)
{
	return (struct hashed_key){ key, len, key_hash(key, len) };
}

/* These begin to load what a lookup of this hash will read: the bucket, and once that has arrived, the likely row. */
void table_prefetch_bucket(const struct tables *t, uint64_t hash);
void table_prefetch_row(const struct tables *t, uint64_t hash);
/* The same for table_remove(): the row, and once that has arrived, its bucket and first cell. Any `row` is safe. */
void table_prefetch_row_at(const struct tables *t, uint32_t row);
void table_prefetch_removal(const struct tables *t, uint32_t row);

/* The row of a key, or 0. */
uint32_t table_find(const struct tables *t, const void *key, uint32_t len);
uint32_t table_find_hashed(const struct tables *t, struct hashed_key key);

/* A new row, its value all zeros, not yet in `died` list or anything else. 0: no row or no cell is
 * left. The key must not be there. */
uint32_t table_insert(struct tables *t, struct undo *u, struct hashed_key key);

/* Takes the row out of its slot and frees it and its cells. It must have no queue and no value, and
 * must not be in the died list any more. */
void table_remove(struct tables *t, struct undo *u, uint32_t row);

/* The value now shown (writer's view). */
static inline struct lock_value table_value(const struct tables *t, uint32_t i)
{
	const struct table_row *row = tables_row(t, i);
	struct lock_value value;

	memcpy(&value, row->value[row->seq & 1], sizeof(value));
	return value;
}

/* Replaces the row's value. Readers see the old value or the new one, never a mixture. */
void table_set(struct tables *t, struct undo *u, uint32_t row, const struct lock_value *value);
/* Records in the row's slot which gate of this host serves the lock, whichever host holds it. 0 means none. */
void table_set_gate(struct tables *t, struct undo *u, uint32_t row, uint32_t gate);
uint32_t table_gate(struct tables *t, uint32_t row); /* what was recorded there (writer's view) */
/*
 * For a name, the slot's gate field holds the claim of its holder instead. It may be stale, so readers check the claim.
 */
static inline void table_set_name_claim(struct tables *names, struct undo *u, uint32_t row, uint32_t claim)
{
	table_set_gate(names, u, row, claim);
}

/* The value beside a row's lock; NULL: it has none. */
static inline const struct value_cell *table_value_cell(const struct tables *t, uint32_t row)
{
	const struct table_row *r = tables_row(t, row);

	return r->key_len <= VALUE_KEY_MAX && r->cell[VALUE_CELL]
		       ? (const struct value_cell *)tables_cell(t, r->cell[VALUE_CELL])
		       : NULL;
}
/* `len` 0 erases it. A new one needs a free cell. */
void table_set_value_cell(struct tables *t, struct undo *u, uint32_t row, const void *bytes, uint32_t len);

/* Copies the key (up to KEY_MAX bytes) and answers its length. */
uint32_t table_key(const struct tables *t, uint32_t row, void *ret_key);

/*
 * An entry for a queue or a list of holders from the pool, all zeros, or 0. Given back with table_wait_free.
 *
 * Readers walk the holders that a row's shown value leads to. So an entry is written before a value shows it, and freed
 * after another value of that row is shown (or the row was removed). A leaving holder is unlinked before that, so a
 * reader may count one holder too few, and then retries.
 */
uint32_t table_wait_new(struct tables *t, struct undo *u);
void table_wait_set(struct tables *t, struct undo *u, uint32_t wait, const struct table_wait *to);
void table_wait_free(struct tables *t, struct undo *u, uint32_t wait);

/* Publishes claim i, or hides it if `shown` is 0. The change is not saved in the undo log. */
void table_show_claim(struct tables *t, uint32_t i, uint32_t gen, uint32_t slot, unsigned shown, uint8_t mode,
		      uint64_t hash, uint64_t since_ns);

/*
 * Rolls back all changes since the last commit, in all areas of `u`, and makes readers retry. A new agent calls it
 * first. Returns true if there was anything to roll back. It may itself be interrupted and called again.
 */
bool table_recover(struct tables *t, struct undo *u);

/* Stores the hash in each row in use. Tables that an agent of 0.15.0 or earlier has left lack it. Not undone. */
void table_rehash_rows(struct tables *t);

/* Rebuild the buckets from the rows of an installed snapshot: each bucket (0 ..), then each row (1 ..), then the end.
 * Not undone. tables->ready = 0 keeps readers away, and a reader that slept through all of it starts over. */
void table_rebuild_bucket(struct tables *t, uint32_t bucket);
void table_rebuild_row(struct tables *t, uint32_t row);
void table_rebuilt(struct tables *t);

/* ---- readers, in any process ---- */

/* One hash of all that hosts agree on, equal on all hosts at the same index of the log. Walks all rows. The names count
 * once the first was used. */
uint64_t tables_hash(const struct tables *t);

/*
 * Looks a key up. Returns 1 and sets *ret_value, or 0 if the key has no row. Returns -EAGAIN if it got no consistent
 * read within a bounded number of tries, and -ENETUNREACH while a snapshot is being installed. The value may not be
 * committed yet: a new agent may roll the last transaction back.
 */
int table_read(const struct tables *t, const void *key, uint32_t len, struct lock_value *ret_value);

/* The gate of this host that serves a lock. */
struct lock_gate {
	uint64_t delegation; /* The gate serves the lock only while its terms name this delegation. */
	/*
	 * The gate; 0 if the lock is held, but no gate of this host serves it; -ESRCH if it is free; or an error of
	 * table_read().
	 */
	int64_t gate;
};

/* Returns true if lock.gate is a valid gate, not 0 or an error. */
static inline bool lock_has_gate(const struct tables *t, struct lock_gate lock)
{
	return (uint64_t)lock.gate - 1 < t->n_gates;
}

struct lock_gate table_read_gate(const struct tables *t, const void *key, uint32_t len);

/*
 * Returns this host's gate for a lock, whichever host holds it; the gate's queue has the local waiters. Returns 0 if
 * there is none, or an error of table_read().
 */
int table_read_own_gate(const struct tables *t, const void *key, uint32_t len);

/* The length of the value beside a lock; 0: there is none, or the tables cannot be read now. */
uint32_t table_read_value_len(const struct tables *t, const void *key, uint32_t len);

/* As table_read(), and the hosts that share the lock at that instant: the first `cap` of ret_value->holders, in no
 * particular order. With `cap` above 0 it returns -EAGAIN while a stopped or dead writer has changed them in part. */
int table_read_holders(const struct tables *t, const void *key, uint32_t len, struct lock_value *ret_value,
		       struct table_wait *ret_holders, uint32_t cap);
/* The same of row i (1 .. rows_high), with its key: 1 if the row is in use, 0 if it is free. ret_key holds KEY_MAX
 * bytes. */
int table_read_row_holders(const struct tables *t, uint32_t i, void *ret_key, uint32_t *ret_len,
			   struct lock_value *ret_value, struct table_wait *ret_holders, uint32_t cap);

/* The hosts that wait for a key, in the order of their turns, as they stood between two slots: how many there are, and
 * the first `max` of them in ret[]. -EAGAIN, -ENETUNREACH as above. */
int table_read_queue(const struct tables *t, const void *key, uint32_t len, struct table_wait *ret, uint32_t max);

struct claim_seen {
	uint32_t slot;
	enum claim_shown shown;
	uint8_t mode;
	bool permit; /* see struct claim_row */
	uint64_t since_ns;
};

/* Inserts `c` into ret[], which holds the oldest `max` of `n` claims, oldest first. */
void claims_insert(struct claim_seen *ret, uint32_t n, uint32_t max, const struct claim_seen *c);

/* The claims on a key that show `shown`, oldest first: how many there are, and the oldest `max` of them in ret[].
 * Each was so at some instant of the call. */
uint32_t table_read_claims(const struct tables *t, const void *key, uint32_t len, enum claim_shown shown,
			   struct claim_seen *ret, uint32_t max);
/* The same for a name: the sessions of this host that wait for it (WAITS) or hold it (SHARES). */
uint32_t table_read_name_claims(const struct tables *t, const void *key, uint32_t len, enum claim_shown shown,
				struct claim_seen *ret, uint32_t max);
/*
 * Finds the session of this host that holds a name, usually without scanning all claims. Returns false if there is
 * none.
 */
bool table_read_name_holder(const struct tables *t, const void *key, uint32_t len, struct claim_seen *ret);

#endif
