/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/views/status/status_jobs.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/private.h"
#include "tools/paxctl/common/voters.h"
#include "tools/paxctl/views/why/explain.h"

#define ROWS_MAX 32u

struct row {
	const struct listed_host *host;
	struct paxshm_job job;
	unsigned holds, waits;              /* numbers of locks */
	uint32_t last_wait;                 /* the cursor of the lock that `waits` has counted last */
	char silence[PAXSHM_SILENCE_BYTES]; /* "": the job answers */
};

struct table {
	struct row rows[PAXSHM_HOST_IDS]; /* by host id, until select_rows() */
	struct paxshm_who sharers[PAXSHM_HOST_IDS];
};

/* ---- counting the locks of each host ---- */

static int count_holders(paxshm_session *s, const struct paxshm_lock_info *lock, struct table *table)
{
	if (lock->mode != PAXSHM_PR) {
		bool is_held = lock->holders && !(lock->flags & (PAXSHM_KEPT | PAXSHM_OWNER_DIED));

		if (is_held && lock->owner.host_id < PAXSHM_HOST_IDS)
			table->rows[lock->owner.host_id].holds++;
		return 0;
	}
	table->sharers[0].size = sizeof(table->sharers[0]);
	int n = paxshm_holders(s, lock->key, lock->key_len, table->sharers, PAXSHM_HOST_IDS);

	for (int i = 0; i < MIN(n, PAXSHM_HOST_IDS); i++)
		if (table->sharers[i].host_id < PAXSHM_HOST_IDS)
			table->rows[table->sharers[i].host_id].holds++;
	return MIN(n, 0);
}

/* The list of waiters has both this host and its threads, so `cursor` serves to count each host only once. */
static int count_waiters(paxshm_session *s, const struct paxshm_lock_info *lock, uint32_t cursor, struct table *table)
{
	struct people waiters;

	if (!lock->waiting && !lock->waiters)
		return 0;
	int rc = people_find(s, lock->key, lock->key_len, WAIT_FOR_LOCK, &waiters);

	if (rc < 0)
		return rc;
	for (size_t i = 0; i < waiters.n; i++) {
		uint32_t id = waiters.at[i].who.host_id;

		if (id < PAXSHM_HOST_IDS && table->rows[id].last_wait != cursor) {
			table->rows[id].last_wait = cursor;
			table->rows[id].waits++;
		}
	}
	free(waiters.at);
	return 0;
}

static int count_locks(paxshm_session *s, struct table *table)
{
	struct paxshm_lock_info lock = PAXSHM_INIT(lock);
	uint32_t cursor = 0;
	int rc;

	while ((rc = paxshm_next_lock(s, &cursor, &lock)) > 0) {
		rc = count_holders(s, &lock, table);
		if (rc == 0)
			rc = count_waiters(s, &lock, cursor, table);
		if (rc < 0)
			return rc;
	}
	return rc;
}

/* ---- the rows ---- */

/* A host that has not answered since the pool's voter moved has only the placeholder "host-ID" as its name. */
static bool node_is_known(const struct paxshm_host *host)
{
	char placeholder[PAXSHM_NAME_BYTES];

	snprintf(placeholder, sizeof(placeholder), "host-%u", host->id);
	return strcmp(host->name, placeholder) != 0;
}

/* The table omits the voter, and idle agents that belong to no batch job, such as a server's or this command's. */
static bool is_worth_a_row(const struct row *row)
{
	if (row->holds || row->waits)
		return true;
	return row->job.id[0] && !is_voter(&row->host->info);
}

/* Moves the rows to show to the front, and returns their number. The hosts come in the order of their ids, so no row is
 * overwritten before it is read. */
static unsigned select_rows(paxshm_session *s, const struct host_list *hosts, struct table *table)
{
	unsigned n = 0;

	for (const struct listed_host *host = hosts->at; host < hosts->at + hosts->n; host++) {
		struct row row = table->rows[host->info.id];

		row.host = host;
		paxshm_job_of_host(s, host->info.id, row.job.id);
		if (!paxshm_silence(s, host->info.id, row.silence))
			row.silence[0] = '\0';
		if (is_worth_a_row(&row))
			table->rows[n++] = row;
	}
	return n;
}

/* A long table is cut, so the rows that explain a wait come first. */
static int urgency(const struct row *row)
{
	if (row->holds)
		return row->silence[0] ? 3 : 2;
	return row->waits ? 1 : 0;
}

static int compare_rows(const void *first, const void *second)
{
	const struct row *a = first, *b = second;

	if (urgency(a) != urgency(b))
		return urgency(b) - urgency(a);
	int order = strverscmp(a->job.id, b->job.id);

	return order ? order : strverscmp(a->host->info.name, b->host->info.name);
}

static void print_row(const struct row *row)
{
	const char *node = node_is_known(&row->host->info) ? row->host->info.name : "-";
	char id[JOB_ID_TEXT];

	print("%-16s %-24.*s %5u %5u\n", row->job.id[0] ? job_id_text(&row->job, id) : "-", node_length(node), node,
	      row->holds, row->waits);
	if (row->silence[0])
		print("  %s\n", row->silence);
}

static void print_rows(const struct row *rows, unsigned n)
{
	if (!n) {
		print("\nNo job uses the pool now.\n");
		return;
	}
	print("\n%-16s %-24s %5s %5s\n", "JOB", "NODE", "HOLDS", "WAITS");
	for (unsigned i = 0; i < MIN(n, ROWS_MAX); i++)
		print_row(&rows[i]);
	if (n > ROWS_MAX)
		print("and %u more\n", n - ROWS_MAX);
	if (urgency(&rows[0]))
		print("\npaxctl ls -w lists the locks, with their holders and waiters.\n");
}

int print_pool_jobs(paxshm_session *s, const struct host_list *hosts)
{
	struct table *table = calloc(1, sizeof(*table));

	if (!table)
		return -ENOMEM;
	int rc = count_locks(s, table);

	if (rc == 0) {
		unsigned n = select_rows(s, hosts, table);

		qsort(table->rows, n, sizeof(table->rows[0]), compare_rows);
		print_rows(table->rows, n);
	}
	free(table);
	return rc;
}
