/* SPDX-License-Identifier: Apache-2.0 */
/* The readers' side of table.h. Any process may read at any time, even if the writer has died. */
#include "shm/table/table_look.h"
#include "shm/table/table_slots.h"

/* The caller's buffer for the holders. A `cap` of 0 means that it wants none. */
struct holders {
	struct table_wait *at;
	uint32_t cap;
};

/*
 * Copies the holders of a value. The list may be torn or stale, so the caller checks the row's seq afterwards. That
 * suffices, because an entry is freed only after another value was published, with release.
 */
static bool copy_holders(const struct tables *t, const struct lock_value *v, const struct holders *h)
{
	uint32_t i = v->holder;

	if (h->cap == 0)
		return true;
	for (uint32_t n = 0; n < v->holders; n++) {
		struct table_wait w;
		uint64_t words[sizeof(w) / 8];

		if (i == 0 || i > t->n_waits)
			return false;
		for (unsigned word = 0; word < ARRAY_LEN(words); word++)
			/* pairs with table_wait_set */
			words[word] = atom_load_acquire((const uint64_t *)tables_wait(t, i) + word);
		memcpy(&w, words, sizeof(w));
		if (n < h->cap)
			h->at[n] = w;
		i = w.next;
	}
	return i == 0;
}

struct key_look {
	struct key_words key;
	const struct holders *holders;
	/* What was found. */
	uint32_t row, gate;
	struct lock_value value;
};

/* Reads the row that a slot names, once. The slot and every index in the row may be stale. */
static inline enum look look_at(const struct tables *t, uint64_t slot, void *with)
{
	const struct table_row *row = tables_row(t, slot_row(slot));
	struct key_look *k = with;

	row_prefetch(row);
	uint32_t seq = atom_load_acquire(&row->seq);
	if (!row_has_key(t, row, &k->key))
		return LOOK_NOTHING;
	k->row = slot_row(slot);
	k->gate = slot_gate(slot);
	row_copy_value(row, seq, &k->value);
	return copy_holders(t, &k->value, k->holders) && atom_load_acquire(&row->seq) == seq ? LOOK_FOUND : LOOK_AGAIN;
}

static enum look look_at_row(const struct tables *t, uint32_t i, void *ret_key, uint32_t *ret_len,
			     struct lock_value *ret, const struct holders *h)
{
	const struct table_row *row = tables_row(t, i);
	uint32_t seq = atom_load_acquire(&row->seq);
	uint32_t len = atom_load_acquire(&row->key_len);

	if (len == 0)
		return LOOK_NOTHING;
	if (len > KEY_MAX)
		return LOOK_AGAIN;
	row_copy_key(t, row, len, ret_key);
	row_copy_value(row, seq, ret);
	*ret_len = len;
	if (!copy_holders(t, ret, h))
		return LOOK_AGAIN;
	return atom_load_acquire(&row->seq) == seq ? LOOK_FOUND : LOOK_AGAIN;
}

/* 1: *k tells what was found; else as table_read(). */
static inline int find_key(const struct tables *t, const void *key, uint32_t len, const struct holders *h,
			   struct key_look *k)
{
	k->holders = h; /* *k is not cleared, which would take half the time of a lookup. */
	if (!key_words_init(&k->key, key, len))
		return 0;
	for (unsigned tries = 0; tries < READ_TRIES; tries++, atom_pause()) {
		uint64_t state;
		int rc = look_begins(t, &state);

		if (rc == -ENETUNREACH)
			return rc;
		if (rc < 0)
			continue;

		enum look found = slots_look(t, k->key.hash, look_at, k);

		if (found != LOOK_AGAIN && look_holds(t, state))
			return found == LOOK_FOUND;
	}
	return -EAGAIN;
}

static int read_key(const struct tables *t, const void *key, uint32_t len, struct lock_value *ret_value,
		    const struct holders *h)
{
	struct key_look k;
	int rc = find_key(t, key, len, h, &k);

	if (rc == 1)
		value_copy(ret_value, &k.value);
	return rc;
}

int table_read(const struct tables *t, const void *key, uint32_t len, struct lock_value *ret_value)
{
	return read_key(t, key, len, ret_value, &(const struct holders){ 0 });
}

int table_read_holders(const struct tables *t, const void *key, uint32_t len, struct lock_value *ret_value,
		       struct table_wait *ret_holders, uint32_t cap)
{
	return read_key(t, key, len, ret_value, &(const struct holders){ ret_holders, cap });
}

/* ---- the gate of a lock ---- */

int table_read_own_gate(const struct tables *t, const void *key, uint32_t len)
{
	struct key_look k;
	int rc = find_key(t, key, len, &(const struct holders){ 0 }, &k);

	return rc == 1 && k.gate <= t->n_gates ? (int)k.gate : MIN(rc, 0);
}

struct lock_gate table_read_gate(const struct tables *t, const void *key, uint32_t len)
{
	struct lock_value value = { 0 };
	int rc = table_read(t, key, len, &value);

	if (rc < 0)
		return (struct lock_gate){ .gate = rc };
	return (struct lock_gate){ value.delegation, value.delegation ? (int64_t)value.gate : -ESRCH };
}

/* ---- the value beside a lock ---- */

struct value_look {
	struct key_words key;
	uint64_t len;
};

static enum look look_at_value(const struct tables *t, uint64_t slot, void *with)
{
	const struct table_row *row = tables_row(t, slot_row(slot));
	struct value_look *v = with;
	uint32_t seq = atom_load_acquire(&row->seq);

	if (!row_has_key(t, row, &v->key))
		return LOOK_NOTHING;
	uint32_t cell = atom_load_acquire(&row->cell[VALUE_CELL]); /* pairs with table_set_value_cell() */

	v->len = cell && cell <= t->n_cells ? atom_load_acquire(tables_cell(t, cell)) : 0;
	return atom_load_acquire(&row->seq) == seq ? LOOK_FOUND : LOOK_AGAIN;
}

uint32_t table_read_value_len(const struct tables *t, const void *key, uint32_t len)
{
	struct value_look v;
	uint64_t state;

	if (len > VALUE_KEY_MAX || !key_words_init(&v.key, key, len))
		return 0;
	for (unsigned tries = 0; tries < READ_TRIES; tries++, atom_pause()) {
		enum look found = look_begins(t, &state) ? LOOK_AGAIN : slots_look(t, v.key.hash, look_at_value, &v);

		if (found != LOOK_AGAIN && look_holds(t, state))
			return found == LOOK_FOUND ? (uint32_t)v.len : 0;
	}
	return 0;
}

/* ---- rows ---- */

int table_read_row_holders(const struct tables *t, uint32_t i, void *ret_key, uint32_t *ret_len,
			   struct lock_value *ret_value, struct table_wait *ret_holders, uint32_t cap)
{
	const struct holders h = { ret_holders, cap };
	unsigned char key[KEY_MAX];
	struct lock_value value;
	uint32_t key_len = 0;

	if (i == 0 || i > t->n_rows)
		return 0;
	for (unsigned tries = 0; tries < READ_TRIES; tries++, atom_pause()) {
		uint64_t state;
		int rc = look_begins(t, &state);

		if (rc == -ENETUNREACH)
			return rc;
		if (rc < 0)
			continue;

		enum look found = look_at_row(t, i, key, &key_len, &value, &h);

		if (found == LOOK_AGAIN || !look_holds(t, state))
			continue;
		if (found == LOOK_NOTHING)
			return 0;
		memcpy(ret_key, key, key_len);
		*ret_len = key_len;
		*ret_value = value;
		return 1;
	}
	return -EAGAIN;
}

/*
 * Copies a row's queue, and returns its length. Any index may be torn, so the caller must check afterwards that
 * `changing` has not changed.
 */
static uint32_t look_at_queue(const struct tables *t, uint32_t row, struct table_wait *ret, uint32_t max)
{
	uint32_t n = 0, at = atom_load_acquire(&tables_row(t, row)->queue_head);

	while (at && at <= t->n_waits && n < HOSTS_MAX) { /* Each host waits at most once. */
		const struct table_wait *wait = tables_wait(t, at);

		if (n < max) {
			ret[n].incarnation = atom_load_acquire(&wait->incarnation);
			ret[n].limit = atom_load_acquire(&wait->limit);
			ret[n].next = 0;
			ret[n].host = atom_load_acquire(&wait->host);
			ret[n].mode = atom_load_acquire(&wait->mode);
		}
		n++;
		at = atom_load_acquire(&wait->next);
	}
	return n;
}

int table_read_queue(const struct tables *t, const void *key, uint32_t len, struct table_wait *ret, uint32_t max)
{
	struct key_look k;

	k.holders = &(const struct holders){ 0 };
	if (!key_words_init(&k.key, key, len))
		return 0;
	for (unsigned tries = 0; tries < READ_TRIES; tries++, atom_pause()) {
		uint64_t changing = atom_load_acquire(&t->changing);
		uint64_t state;
		uint32_t n = 0;
		int rc = look_begins(t, &state);

		if (rc == -ENETUNREACH)
			return rc;
		if (rc < 0 || changing & 1)
			continue;

		enum look found = slots_look(t, k.key.hash, look_at, &k);

		/* Without a delegation, the queue's fields link the died list. */
		if (found == LOOK_FOUND && k.value.delegation)
			n = look_at_queue(t, k.row, ret, max);
		if (found != LOOK_AGAIN && look_holds(t, state) && atom_load_acquire(&t->changing) == changing)
			return (int)n;
	}
	return -EAGAIN;
}

/* ---- claims ---- */

static inline bool read_claim(const struct claim_row *row, uint64_t hash, enum claim_shown shown,
			      struct claim_seen *ret)
{
	uint64_t word = atom_load_acquire(&row->word); /* pairs with table_show_claim, as the next one does */

	if ((word >> 4 & 0xf) != shown || word >> 32 != (uint32_t)hash)
		return false;
	ret->since_ns = atom_load_acquire(&row->since_ns);
	ret->slot = word >> 8 & 0xfff;
	ret->shown = shown;
	ret->mode = word & 0xf;
	ret->permit = word >> 31 & 1;
	return atom_load_acquire(&row->word) == word;
}

/* The claim is inserted by age, after those of the same age. If there is no room, the youngest drops out. */
void claims_insert(struct claim_seen *ret, uint32_t n, uint32_t max, const struct claim_seen *c)
{
	uint32_t at = MIN(n, max);

	while (at && ret[at - 1].since_ns > c->since_ns)
		at--;
	if (at == max)
		return;
	memmove(&ret[at + 1], &ret[at], (MIN(n, max - 1) - at) * sizeof(*ret));
	ret[at] = *c;
}

static uint32_t read_claims(const struct tables *t, uint64_t hash, enum claim_shown shown, struct claim_seen *ret,
			    uint32_t max)
{
	uint32_t high = MIN(atom_load_acquire(&t->claims_high), t->n_claims), n = 0;
	struct claim_seen c;

	if (!atom_load_relaxed(&t->claims_shown)) /* Usually there are no claims, and the scan is skipped. */
		return 0;
	for (uint32_t i = 1; i <= high; i++)
		if (read_claim(tables_claim(t, i), hash, shown, &c))
			claims_insert(ret, n++, max, &c);
	return n;
}

uint32_t table_read_claims(const struct tables *t, const void *key, uint32_t len, enum claim_shown shown,
			   struct claim_seen *ret, uint32_t max)
{
	return read_claims(t, claim_hash(key, len), shown, ret, max);
}

uint32_t table_read_name_claims(const struct tables *t, const void *key, uint32_t len, enum claim_shown shown,
				struct claim_seen *ret, uint32_t max)
{
	return read_claims(t, name_claim_hash(key, len), shown, ret, max);
}

bool table_read_name_holder(const struct tables *t, const void *key, uint32_t len, struct claim_seen *ret)
{
	uint64_t hash = name_claim_hash(key, len);
	struct key_look k;
	int rc = find_key(&tables_names(t)->table, key, len, &(const struct holders){ 0 }, &k);

	if (rc == 1 && k.gate && k.gate <= t->n_claims &&
	    read_claim(tables_claim(t, k.gate), hash, CLAIM_SHOWN_SHARES, ret))
		return true;
	return read_claims(t, hash, CLAIM_SHOWN_SHARES, ret, 1);
}
