/* SPDX-License-Identifier: Apache-2.0 */
/* capacity_rig: a test cluster of three voters and three observers with small tables. Its keys are absolute paths. */
#ifndef PAXSHM_TESTS_TOOLS_PAXSHMD_CAPACITY_RIG_H
#define PAXSHM_TESTS_TOOLS_PAXSHMD_CAPACITY_RIG_H

#define HOSTS 6
#include "tests/tools/paxshmd/names_rig.h"
#include "tools/paxshmd/agent/internal.h"

#define FIRST_OBSERVER 4u
#define LEASE_MS 400u

struct path {
	char text[KEY_MAX + 1];
};

static inline struct path path_of(unsigned number, unsigned len)
{
	struct path p = { { 0 } };
	int head = snprintf(p.text, sizeof(p.text), "/scratch/projects/ocean/ensemble/member-%06u/", number);

	memset(p.text + head, 'd', len - (unsigned)head);
	return p;
}

/* Creates a cluster whose table has `rows` entries. Its hosts keep idle locks for longer than any test runs. */
static inline void make_room_cluster(uint32_t rows)
{
	free_cluster();
	n_voters = FIRST_OBSERVER - 1;
	n_claims = rows;
	keep_ns = 3600 * NS_PER_S;
	host_lease_ns = LEASE_MS * NS_PER_MS;
	make_cluster(HOSTS, rows);
}

static inline void start_room_cluster(uint32_t rows)
{
	make_room_cluster(rows);
	pass(1500);
}

static inline const struct agreed *agreed(void)
{
	return &hosts[1].memory.tables->agreed;
}

/* Advances the clock until the session has an answer, and returns the answer. */
static inline struct ring_completion await_answer(struct host *h, uint32_t slot)
{
	struct ring_completion c = { .result = 1 };

	settle();
	for (unsigned ms = 0; !answered(h, slot, &c); ms += 5) {
		cr_assert_lt(ms, 5000, "no answer");
		pass(5);
	}
	return c;
}

static inline struct ring_completion await_lock(struct host *h, uint32_t slot, struct path key)
{
	request(h, slot, make_request(REQUEST_ACQUIRE, 0, key.text, 0));
	struct ring_completion c = await_answer(h, slot);

	cr_assert_eq(c.result, 0, "%s: %d", key.text, c.result);
	return c;
}

static inline void kill_program(struct host *h, uint32_t slot)
{
	step(h, (struct agent_event){ .kind = AGENT_SESSION_GONE, .slot = slot });
	settle();
}

/* Stops the host until it is declared down, and then lets it return in a new incarnation. */
static inline void lose_host(struct host *h)
{
	uint64_t incarnation = h->memory.tables->incarnation;

	h->up = false;
	while (host_table_alive(hosts[1].memory.tables, h->config.self) == incarnation)
		pass(5);
	for (uint32_t slot = 1; slot <= SLOTS; slot++)
		if (agent_has_session(h->agent, slot))
			step(h, (struct agent_event){ .kind = AGENT_SESSION_GONE, .slot = slot });
	h->up = true;
	while (h->memory.tables->incarnation <= incarnation || !leases_valid(h->agent))
		pass(5);
}

/* Writes or, with "", erases a value as libpaxshm does. */
static inline int write_value(struct host *h, struct path key, const char *text)
{
	uint32_t slot = open_session(h, 99);
	struct ring_completion held = await_lock(h, slot, key), c;
	struct ring_request r = make_request(REQUEST_SET_VALUE, 0, key.text, 0);

	r.mode = 0;
	r.gate_count = held.count;
	r.value_len = (uint32_t)strlen(text);
	memcpy(r.key + r.key_len, text, r.value_len);
	r.key_len += (uint8_t)r.value_len;
	do {
		request(h, slot, r);
		c = await_answer(h, slot);
	} while (c.result == -EAGAIN);
	release(h, slot, &held);
	kill_program(h, slot);
	return c.result;
}

#endif
