/* SPDX-License-Identifier: Apache-2.0 */
/* Writes names into the tables of the mock agent (served.h), as the replicated commands of their hosts would. */
#ifndef PAXSHM_TESTS_TOOLS_PAXCTL_SERVED_NAMES_H
#define PAXSHM_TESTS_TOOLS_PAXCTL_SERVED_NAMES_H

#include "shm/state/name_table.h"
#include "tests/tools/paxctl/served.h"

/* Makes `host` acquire the name `key`, or wait for it. Nothing is published yet. */
static inline void name_ask(struct served *f, const char *key, uint16_t host)
{
	struct lock_request q = { .host = host, .mode = LOCK_MODE_EX, .incarnation = PLAIN_INCARNATION };
	uint32_t row;

	tables_host(f->host->tables, host)->incarnation = PLAIN_INCARNATION;
	name_table_acquire(tables_names(f->host->tables), NULL, &q, key, (uint32_t)strlen(key), &row);
	cr_assert(row);
}

/* Publishes `report` for a name that `host` holds, with the name's delegation and token. Returns the token. */
static inline uint64_t name_say(struct served *f, const char *key, uint16_t host, struct name_row report,
				const char *address)
{
	struct names *n = tables_names(f->host->tables);
	uint32_t row = table_find(&n->table, key, (uint32_t)strlen(key));
	struct lock_value value = table_value(&n->table, row);

	report.delegation = value.delegation;
	report.token = value.base;
	report.address_len = (uint16_t)strlen(address);
	cr_assert_eq(name_table_publish(n, NULL, host, key, (uint32_t)strlen(key), &report, address, &row),
		     LOCK_PUBLISHED);
	return report.token;
}

/* Returns a report that names the test's own process as the program. */
static inline struct name_row name_of_ours(uint8_t state)
{
	struct name_row row = { .pid = (uint32_t)getpid(), .uid = getuid(), .state = state };

	cr_assert_eq(sys_start_time(getpid(), &row.start), 0);
	return row;
}

#endif
