/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The tasks of a job array take the numbers from 0 to 999 from one counter, and print them. They must run without
 * `paxctl job`, so that they share a pool. The number of a killed task is lost; squares.c redoes such work.
 */
#include <err.h>
#include <inttypes.h>
#include <paxshm.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void check(int rc, const char *what)
{
	if (rc < 0)
		errx(1, "%s: %s", what, paxshm_strerror(rc));
}

/* Only the first task sets the counter. */
static void create_counter(paxshm_session *s, const char *key)
{
	paxshm_lock_handle *l;

	check(paxshm_lock_ref(s, key, strlen(key), &l), "handle");
	check(paxshm_lock_acquire(l, NULL, NULL), "lock");
	check(paxshm_lock_init_value(l, "0", 1), "value");
	check(paxshm_lock_release(l), "unlock");
}

int main(void)
{
	const char *array = getenv("SLURM_ARRAY_JOB_ID");
	paxshm_session *s;
	char key[64];

	if (!array)
		errx(1, "this is not a task of a job array");
	if (paxshm_open(&s, NULL) < 0)
		errx(1, "%s", paxshm_open_reason());
	snprintf(key, sizeof(key), "next.%s", array);
	create_counter(s, key);

	for (;;) {
		int64_t number;

		check(paxshm_count(s, key, strlen(key), 1, 0, &number), "count");
		if (number >= 1000)
			break;
		printf("%" PRId64 "\n", number);
		fflush(stdout);
	}
	paxshm_close(s);
}
