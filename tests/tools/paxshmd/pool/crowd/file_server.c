/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/tools/paxshmd/pool/crowd/file_server.h"

#include "lib/base/base.h"

#define ROUND_TRIP_NS 200000u

uint64_t file_server_submit(struct file_server *s, enum file_operation operation, uint64_t now_ns)
{
	uint64_t mean_ns = operation == FILE_SYNC || operation >= FILE_CHANGE_POOL ? s->change_ns : s->read_ns;
	uint64_t *thread_ns = s->threads_free_ns, *directory_ns = NULL, at_ns = MAX(now_ns, s->stalled_until_ns);

	for (unsigned i = 1; i < FILE_SERVER_THREADS; i++)
		if (s->threads_free_ns[i] < *thread_ns)
			thread_ns = &s->threads_free_ns[i];
	at_ns = MAX(at_ns, *thread_ns);
	if (operation >= FILE_LIST_POOL) {
		directory_ns =
			&s->directories_free_ns[(operation - FILE_LIST_POOL) % ARRAY_LEN(s->directories_free_ns)];
		at_ns = MAX(at_ns, *directory_ns);
	}
	*thread_ns = at_ns + mean_ns * 3 / 4 + random_next(&s->random) % (mean_ns / 2);
	if (operation >= FILE_CHANGE_POOL) /* only a change holds the directory's lock exclusively */
		*directory_ns = *thread_ns;
	return *thread_ns + ROUND_TRIP_NS;
}
