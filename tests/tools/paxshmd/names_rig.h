/* SPDX-License-Identifier: Apache-2.0 */
/* names_rig: helpers for tests of names and commands, on the cluster of agent_rig.h. They use one name, NAME_KEY. */
#ifndef PAXSHM_TESTS_TOOLS_PAXSHMD_NAMES_RIG_H
#define PAXSHM_TESTS_TOOLS_PAXSHMD_NAMES_RIG_H

#include "tests/tools/paxshmd/agent_rig.h"
#include "shm/table/table_names.h"
#include "tools/paxshmd/frames.h"

#ifndef NAME_KEY
#define NAME_KEY "k"
#endif

static inline struct names *names_of(uint16_t host)
{
	return tables_names(hosts[host].memory.tables);
}

static inline void want_name(uint16_t host, uint32_t slot, uint32_t call, uint32_t flags)
{
	request(&hosts[host], slot, make_request(REQUEST_ACQUIRE, call, NAME_KEY, flags | REQUEST_NAME));
	settle();
}

static inline bool got(uint16_t host, uint32_t slot, struct ring_completion *ret)
{
	if (!answered(&hosts[host], slot, ret))
		return false;
	cr_assert_eq(ret->result, 0);
	return true;
}

static inline void leave(uint16_t host, uint32_t slot, const struct ring_completion *c)
{
	request(&hosts[host], slot,
		(struct ring_request){ .op = REQUEST_RELEASE, .call = CALL_NONE, .claim = c->claim });
	settle();
}

/* Returns the session that holds the name on this host, or 0. It hides the list of claims, to rule out a scan. */
static inline uint32_t holder_seen(uint16_t host)
{
	struct tables *t = hosts[host].memory.tables;
	uint32_t high = t->claims_high;
	struct claim_seen claim;

	t->claims_high = 0;
	bool found = table_read_name_holder(t, NAME_KEY, sizeof(NAME_KEY) - 1, &claim);
	t->claims_high = high;
	return found ? claim.slot : 0;
}

static inline void request_with(uint16_t host, uint32_t slot, struct ring_request r, struct name_report report,
				const char *address)
{
	size_t len = strlen(address);

	report.address_len = (uint16_t)len;
	memcpy(report.address, address, len);
	r.mode = 0;
	r.more = ring_slots(offsetof(struct name_report, address) + len);
	cr_assert(ring_push_long(hosts[host].rings[slot], &r, &report, offsetof(struct name_report, address) + len));
	arena_announce(hosts[host].memory.arena, hosts[host].memory.tables, slot);
}

/* Sends a report that has an address, and returns the agent's answer. */
static inline struct ring_completion say_address(uint16_t host, uint32_t slot, struct name_report report,
						 const char *address)
{
	struct ring_completion c = { .result = 1 };

	request_with(host, slot, make_request(REQUEST_REPORT, 100, NAME_KEY, 0), report, address);
	settle();
	cr_assert(answered(&hosts[host], slot, &c), "the report is not answered");
	cr_assert_eq(c.call, 100);
	return c;
}

static inline struct ring_completion say(uint16_t host, uint32_t slot, const struct name_report *report)
{
	return say_address(host, slot, *report, "");
}

/* Returns the name's entry as the programs of this host see it. */
static inline struct name_seen seen(uint16_t host)
{
	struct name_seen s = { 0 };

	cr_assert_geq(name_table_read(names_of(host), NAME_KEY, sizeof(NAME_KEY) - 1, &s, true), 0);
	return s;
}

/* Restarts the host's agent on the same memory. */
static inline void restart(struct host *h)
{
	agent_free(h->agent);
	start_agent(h);
	link_all(h);
	settle();
}

static inline bool is_of_kind(const struct frame *f, enum agent_frame_kind kind)
{
	return wire_type_of(f->bytes) == WIRE_AGENT && f->bytes[WIRE_HEADER] == kind;
}

static inline bool has_commands(const struct frame *f)
{
	return is_of_kind(f, MSG_COMMANDS);
}

#endif
