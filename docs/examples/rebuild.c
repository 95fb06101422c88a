/* SPDX-License-Identifier: Apache-2.0 */
/*
 * One task rebuilds "table" with ./build if ref.fa has changed, and all tasks then run ./analyse together. The builder
 * converts its lock, so no writer gets in between. A program that changes ref.fa must lock it exclusively.
 */
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <paxshm.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define STAMP_BYTES 64

static void check(int rc, const char *what)
{
	if (rc < 0)
		errx(1, "%s: %s", what, paxshm_strerror(rc));
}

static void run(const char *command)
{
	if (system(command) != 0)
		errx(1, "%s has failed", command);
}

static void sync_path(const char *path)
{
	int fd = open(path, O_RDONLY);

	if (fd < 0 || fsync(fd) < 0 || close(fd) < 0)
		err(1, "%s", path);
}

static void describe_input(char stamp[STAMP_BYTES])
{
	struct stat st;

	if (stat("ref.fa", &st) < 0)
		err(1, "ref.fa");
	snprintf(stamp, STAMP_BYTES, "%lld %lld.%09ld\n", (long long)st.st_size, (long long)st.st_mtim.tv_sec,
		 st.st_mtim.tv_nsec);
}

static int table_has(const char *stamp)
{
	char found[STAMP_BYTES];
	FILE *f = fopen("table.stamp", "r");

	if (!f)
		return 0;
	int is_equal = fgets(found, sizeof(found), f) && strcmp(found, stamp) == 0;

	fclose(f);
	return is_equal;
}

/* The stamp is gone for as long as the table is incomplete, so nobody reads a failed rebuild, even after a crash. */
static void rebuild(const char *stamp)
{
	if (unlink("table.stamp") < 0 && errno != ENOENT)
		err(1, "table.stamp");
	sync_path(".");
	run("./build table");
	sync_path("table");
	FILE *f = fopen("table.stamp", "w");

	if (!f || fputs(stamp, f) < 0 || fclose(f) != 0)
		err(1, "table.stamp");
}

int main(void)
{
	char input[PAXSHM_FILE_KEY_BYTES], table[PAXSHM_FILE_KEY_BYTES], stamp[STAMP_BYTES];
	struct paxshm_acquire shared = PAXSHM_INIT(shared);
	paxshm_session *s;

	shared.mode = PAXSHM_PR;
	if (paxshm_open(&s, NULL) < 0)
		errx(1, "%s", paxshm_open_reason());
	check(paxshm_file_key("ref.fa", input), "ref.fa");
	check(paxshm_file_key("table", table), "table");
	check(paxshm_lock_with(s, input, &shared, NULL), "ref.fa");
	describe_input(stamp);

	/* This lock lets one task check at a time, without waiting for the readers. */
	check(paxshm_lock(s, "table.check"), "table.check");
	check(paxshm_lock_with(s, table, &shared, NULL), "table");
	if (!table_has(stamp)) {
		check(paxshm_unlock(s, table), "table");
		check(paxshm_lock(s, table), "table");
		rebuild(stamp);
		check(paxshm_convert(s, table, PAXSHM_PR), "table");
	}
	check(paxshm_unlock(s, "table.check"), "table.check");

	run("./analyse table");
	check(paxshm_unlock(s, table), "table");
	check(paxshm_unlock(s, input), "ref.fa");
	paxshm_close(s);
}
