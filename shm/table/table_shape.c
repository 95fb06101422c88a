/* SPDX-License-Identifier: Apache-2.0 */
/* table_shape: where the arrays of the tables lie in their segment. It sizes, formats and verifies that: table.h. */
#include "shm/atom.h"
#include "shm/table/table.h"

struct shape { /* byte offsets */
	uint64_t buckets, rows, cells, waits, hosts, terms, slots, sessions, claims, end;
	uint32_t n_buckets, n_records, records_each;
};

/* The names behind the locks: offsets from their own `struct names`. */
struct names_shape {
	struct shape table;
	uint64_t published, addresses, end;
	uint32_t n_addresses;
};

/*
 * Returns the number of buckets: 14 slots for every 9 rows. Even in a full table, 24 of 25 rows are then in their home
 * bucket.
 */
static uint32_t buckets_for(uint32_t rows)
{
	return (2 * rows + 8) / 9;
}

/* `head`: bytes of the structure before the arrays. */
static struct shape shape_behind(uint64_t head, const struct table_capacity *c)
{
	struct shape s = { .n_buckets = buckets_for(c->rows) };

	if (c->sessions)
		s.records_each = MIN(GATE_RECORDS_EACH, GATE_RECORDS_MAX / c->sessions);
	s.n_records = c->sessions * s.records_each;

	s.buckets = align_up(head, 64);
	s.rows = align_up(s.buckets + (uint64_t)s.n_buckets * sizeof(struct table_bucket), 64);
	/* Index 0 means none: one more of each. */
	s.cells = align_up(s.rows + ((uint64_t)c->rows + 1) * sizeof(struct table_row), 64);
	s.waits = align_up(s.cells + ((uint64_t)c->cells + 1) * KEY_CELL, 64);
	s.hosts = align_up(s.waits + ((uint64_t)c->waits + 1) * sizeof(struct table_wait), 64);
	s.terms = align_up(s.hosts + (uint64_t)HOSTS_MAX * sizeof(struct host_row), 64);
	s.slots = align_up(s.terms + ((uint64_t)c->gates + 1) * sizeof(struct gate_terms), 64);
	s.sessions = align_up(s.slots + ((uint64_t)s.n_records + 1) * sizeof(uint16_t), 64);
	s.claims = align_up(s.sessions + ((uint64_t)c->sessions + 1) * sizeof(struct session_row), 64);
	s.end = align_up(s.claims + ((uint64_t)c->claims + 1) * sizeof(struct claim_row), 4096);
	return s;
}

static struct shape shape_of(const struct table_capacity *c)
{
	return shape_behind(sizeof(struct tables), c);
}

uint32_t names_addresses_for(const struct table_capacity *names)
{
	return names->rows + names->rows / 4 + ADDRESS_CELLS_MAX;
}

static struct names_shape names_shape_of(const struct table_capacity *names)
{
	struct names_shape s = { .table = shape_behind(sizeof(struct names), names),
				 .n_addresses = names_addresses_for(names) };

	s.published = s.table.end;
	s.addresses = align_up(s.published + ((uint64_t)names->rows + 1) * sizeof(struct name_row), 64);
	s.end = align_up(s.addresses + ((uint64_t)s.n_addresses + 1) * sizeof(struct address_cell), 4096);
	return s;
}

static bool capacity_fits(const struct table_capacity *c)
{
	return c->rows >= 1 && c->rows <= TABLE_ROWS_MAX && c->cells >= 1 && c->cells <= TABLE_ROWS_MAX &&
	       c->waits >= 1 && c->waits <= TABLE_ROWS_MAX && c->gates <= TABLE_ROWS_MAX &&
	       c->sessions <= SESSIONS_MAX && c->claims <= TABLE_ROWS_MAX;
}

struct table_capacity table_capacity_for(uint32_t rows)
{
	rows = MIN(MAX(rows, 1u), TABLE_ROWS_MAX);
	return (struct table_capacity){ .rows = rows, .cells = MAX(rows / 4, 1u), .waits = rows };
}

struct table_capacity names_capacity_for(uint32_t locks)
{
	return table_capacity_for(MIN(locks, NAMES_MAX));
}

uint64_t tables_locks_size(const struct table_capacity *capacity)
{
	ASSERT(capacity_fits(capacity));
	return shape_of(capacity).end;
}

uint64_t tables_size(const struct table_capacity *capacity)
{
	struct table_capacity names = names_capacity_for(capacity->rows);

	return tables_locks_size(capacity) + names_shape_of(&names).end;
}

uint32_t tables_records(const struct table_capacity *capacity)
{
	return shape_of(capacity).n_records;
}

/* An empty table of that shape, not ready yet. */
static void format(struct tables *t, const struct table_capacity *capacity, const struct shape *s, uint16_t self)
{
	t->segment.version = LAYOUT_VERSION;
	t->segment.kind = SEGMENT_TABLES;
	t->segment.size = s->end;

	t->self = self;
	t->n_buckets = s->n_buckets;
	t->n_rows = capacity->rows;
	t->n_cells = capacity->cells;
	t->n_waits = capacity->waits;
	t->n_hosts = HOSTS_MAX;
	t->buckets_at = s->buckets;
	t->rows_at = s->rows;
	t->cells_at = s->cells;
	t->waits_at = s->waits;
	t->hosts_at = s->hosts;
	t->n_gates = capacity->gates;
	t->n_sessions = capacity->sessions;
	t->n_records = s->n_records;
	t->records_each = s->records_each;
	t->terms_at = s->terms;
	t->slots_at = s->slots;
	t->sessions_at = s->sessions;
	t->n_claims = capacity->claims;
	t->claims_at = s->claims;

	for (uint32_t host = 0; host < HOSTS_MAX; host++)
		/* No earlier incarnation exists, so there is nothing to sweep. */
		tables_host(t, host)->sweep = HOST_SWEPT;
	t->ready = 1;
}

static void format_names(struct names *n, uint32_t locks, uint16_t self)
{
	struct table_capacity capacity = names_capacity_for(locks);
	struct names_shape s = names_shape_of(&capacity);

	format(&n->table, &capacity, &s.table, self);
	n->published_at = s.published;
	n->addresses_at = s.addresses;
	n->n_addresses = s.n_addresses;
	atom_store_release(&n->table.segment.magic, SEGMENT_MAGIC);
}

void tables_format(struct tables *t, const struct table_capacity *capacity, const char *cluster, uint16_t self)
{
	ASSERT(capacity_fits(capacity));
	struct shape s = shape_of(capacity);

	format(t, capacity, &s, self);
	memcpy(t->cluster, cluster, strnlen(cluster, NAME_BYTES - 1));
	memcpy(t->space, "default", sizeof("default"));
	t->cluster_id = hash_bytes(0, t->cluster, strlen(t->cluster));
	t->segment.names_at = s.end;
	format_names(tables_names(t), capacity->rows, self);
	atom_store_release(&t->segment.magic, SEGMENT_MAGIC);
}

static bool name_ends(const char name[NAME_BYTES])
{
	return memchr(name, '\0', NAME_BYTES) != NULL;
}

static const char *verify_header(const struct tables *t)
{
	if (atom_load_acquire(&t->segment.magic) != SEGMENT_MAGIC)
		return "the segment is not a paxshm segment, or is not initialized";
	if (t->segment.version != LAYOUT_VERSION)
		return "the segment has another layout version";
	return t->segment.kind == SEGMENT_TABLES ? NULL : "the segment is of another kind";
}

static struct table_capacity capacity_of(const struct tables *t)
{
	return (struct table_capacity){ .rows = t->n_rows,
					.cells = t->n_cells,
					.waits = t->n_waits,
					.gates = t->n_gates,
					.sessions = t->n_sessions,
					.claims = t->n_claims };
}

/* `size`: bytes that there are from t on. */
static const char *verify_shape(const struct tables *t, const struct shape *s, uint64_t size)
{
	if (t->segment.size != s->end || size < s->end)
		return "the segment's size does not fit its capacities";
	if (t->n_buckets != s->n_buckets || t->buckets_at != s->buckets || t->rows_at != s->rows ||
	    t->cells_at != s->cells || t->waits_at != s->waits || t->hosts_at != s->hosts ||
	    t->n_records != s->n_records || t->records_each != s->records_each || t->terms_at != s->terms ||
	    t->slots_at != s->slots || t->sessions_at != s->sessions || t->claims_at != s->claims)
		return "an offset does not fit the capacities";
	return t->self < t->n_hosts ? NULL : "the host's id is out of range";
}

/*
 * Verifies the names' table, whose capacities follow from the number of locks. `size` is the number of bytes after the
 * lock table.
 */
static const char *verify_names(const struct names *n, uint32_t locks, uint64_t size)
{
	struct table_capacity capacity = names_capacity_for(locks), has;
	struct names_shape s = names_shape_of(&capacity);
	const char *wrong;

	if (size < s.end)
		return "the segment has no room for names";
	wrong = verify_header(&n->table);
	if (wrong)
		return wrong;
	has = capacity_of(&n->table);
	if (memcmp(&has, &capacity, sizeof(has)) != 0 || n->table.n_hosts != HOSTS_MAX ||
	    n->n_addresses != s.n_addresses)
		return "the name table's capacity does not match the lock table's";
	if (n->published_at != s.published || n->addresses_at != s.addresses)
		return "an offset does not fit the capacities";
	return verify_shape(&n->table, &s.table, size);
}

const char *tables_verify(const struct tables *t, uint64_t size)
{
	struct table_capacity c;
	struct shape s;
	const char *wrong;

	if (size < sizeof(*t))
		return "the segment is too small";
	wrong = verify_header(t);
	if (wrong)
		return wrong;
	c = capacity_of(t);
	if (!capacity_fits(&c) || t->n_hosts != HOSTS_MAX)
		return "a capacity is out of range";
	s = shape_of(&c);
	wrong = verify_shape(t, &s, size);
	if (wrong)
		return wrong;
	if (!name_ends(t->cluster) || !name_ends(t->space))
		return "a name is not terminated";
	return t->segment.names_at == s.end ? verify_names(tables_names(t), t->n_rows, size - s.end)
					    : "the names do not follow the locks";
}
