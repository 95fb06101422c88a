/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that a reader of a session's row never mixes the fields of two processes, however often the row changes. */
#include "shm/session/session_row.h"

#include <criterion/criterion.h>
#include <pthread.h>

#include "lib/base/base.h"
#include "shm/sys.h"

static struct session_row row;
static bool enough;

static struct session_row process(uint32_t i)
{
	struct session_row now = { .pid = 1 + i % 2, .uid = 1, .start = i };

	memcpy(now.program, &i, sizeof(i));
	memcpy(now.program + 8, &i, sizeof(i));
	return now;
}

static void *change(void *with)
{
	for (uint32_t i = 2; !atom_load_relaxed(&enough); i++) {
		struct session_row now = process(i / 16); /* most writes repeat the same process */

		session_row_write(&row, &now);
	}
	return with;
}

Test(session_row, is_read_as_a_whole)
{
	uint64_t until_ns = sys_now_ns() + 200 * NS_PER_MS, timeout_ns = until_ns + 20 * NS_PER_S;
	unsigned read = 0, moved = 0, torn = 0;
	struct session_row seen;
	pthread_t thread;

	cr_expect_not(session_row_read(&row, &seen), "nobody has it");
	cr_assert_eq(pthread_create(&thread, NULL, change, NULL), 0);
	while (sys_now_ns() < (read && moved ? until_ns : timeout_ns))
		for (unsigned i = 0; i < 1000; i++) {
			if (!session_row_read(&row, &seen)) {
				moved++;
				continue;
			}
			struct session_row whole = process((uint32_t)seen.start);

			torn += memcmp(&seen, &whole, sizeof(seen)) != 0;
			read++;
		}
	atom_store_relaxed(&enough, true);
	pthread_join(thread, NULL);
	cr_expect_eq(torn, 0, "%u of %u", torn, read);
	cr_expect_gt(read, 0);
	cr_expect_gt(moved, 0, "never looked at while it changed");
}
