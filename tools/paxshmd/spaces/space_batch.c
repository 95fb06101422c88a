/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/spaces/space_batch.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "shm/segment.h"

size_t space_batch_size(uint64_t n)
{
	return sizeof(struct space_batch) + n * sizeof(struct space_batch_entry);
}

struct space_batch *space_batch_new(uint64_t room)
{
	return calloc(1, space_batch_size(room));
}

static int compare(const void *a, const void *b)
{
	const struct space_batch_entry *x = a, *y = b;

	return (x->record.space > y->record.space) - (x->record.space < y->record.space);
}

struct space_batch_entry *space_batch_find(struct space_batch *sorted, uint64_t space)
{
	const struct space_batch_entry key = { .record.space = space };

	return sorted ? bsearch(&key, sorted->at, sorted->n, sizeof(key), compare) : NULL;
}

static void merge_entry(struct space_batch_entry *into, const struct space_batch_entry *e)
{
	if (space_record_same_generation(&e->record, &into->record))
		into->beginning = MAX(into->beginning, e->beginning);
	else if (space_record_is_newer(&e->record, &into->record))
		into->beginning = e->beginning;
	into->has_era_file = e->has_era_file;
	into->record = space_record_merge(&e->record, &into->record);
}

static void sort(struct space_batch *b)
{
	uint64_t n = 0;

	qsort(b->at, b->n, sizeof(b->at[0]), compare);
	for (uint64_t i = 0; i < b->n; i++)
		if (n && !compare(&b->at[n - 1], &b->at[i]))
			merge_entry(&b->at[n - 1], &b->at[i]);
		else
			b->at[n++] = b->at[i];
	b->n = n;
}

/* Copies the history and voters of `b`. If they differ, pending seeds are cancelled, because a seed is valid only under
 * the list of voters for which it was requested. */
static void take_voters(struct space_batch *into, const struct space_batch *b)
{
	bool is_same =
		into->history == b->history && !memcmp(into->voters.voters, b->voters.voters, sizeof(b->voters.voters));

	for (uint64_t i = 0; i < into->n && !is_same; i++)
		into->at[i].beginning = SPACE_AS_IT_IS;
	into->history = b->history;
	into->voters = b->voters;
}

int space_batch_merge(struct space_batch **sorted, const struct space_batch *b)
{
	struct space_batch *old = *sorted, *all = space_batch_new((old ? old->n : 0) + b->n);

	if (!all)
		return -ENOMEM;
	if (old)
		memcpy(all, old, space_batch_size(old->n));
	if (b->voters.n)
		take_voters(all, b);
	all->complete_for = b->complete_for;
	for (uint64_t i = 0; i < b->n; i++) {
		const struct space_batch_entry *known = space_batch_find(old, b->at[i].record.space);

		if (known)
			merge_entry(&all->at[known - old->at], &b->at[i]);
		else if (all->n < SPACE_RECORDS_MAX)
			all->at[all->n++] = b->at[i];
		else
			all->complete_for = 0; /* a record was dropped, so the ledger is not complete */
	}
	sort(all);
	free(old);
	*sorted = all;
	return 0;
}

int space_batch_to_fd(const struct space_batch *b)
{
	struct segment s;
	int rc = segment_create(&s, "records", align_up(space_batch_size(b->n), 4096));

	if (rc)
		return rc;
	memcpy(s.at, b, space_batch_size(b->n));
	munmap(s.at, s.size);
	return s.fd;
}

struct space_batch *space_batch_from_fd(int fd)
{
	struct space_batch head, *b = NULL;

	if (pread(fd, &head, sizeof(head), 0) == sizeof(head) && head.n <= SPACE_RECORDS_MAX)
		b = space_batch_new(head.n);
	if (b && pread(fd, b, space_batch_size(head.n), 0) != (ssize_t)space_batch_size(head.n)) {
		free(b);
		b = NULL;
	}
	close(fd);
	return b;
}
