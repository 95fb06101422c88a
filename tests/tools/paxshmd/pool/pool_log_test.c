/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the rotation of a pool's log: however much an agent logs, only two files of bounded size remain. */
#include "tools/paxshmd/pool/pool_log.h"

#include <criterion/criterion.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/tools/paxshmd/own_dir.h"

TestSuite(pool_log, .init = make_dir, .fini = remove_dir);

static off_t size_of(const struct pool_log *log, const char *suffix)
{
	char path[PATH_MAX + 8];
	struct stat st;

	snprintf(path, sizeof(path), "%s%s", log->path, suffix);
	return stat(path, &st) ? 0 : st.st_size;
}

static void log_ten_times_its_size(struct pool_log *log)
{
	char lines[4096] = "level=info part=agent";

	for (size_t written = 0; written < 10 * (size_t)POOL_LOG_BYTES; written += sizeof(lines)) {
		cr_assert_eq(write(STDERR_FILENO, lines, sizeof(lines)), sizeof(lines));
		pool_log_flush(log);
		cr_assert_lt(size_of(log, ""), POOL_LOG_BYTES);
	}
}

Test(pool_log, ten_times_its_size_passes_through)
{
	struct pool_log log;

	cr_assert_eq(pool_log_open(&log, dir, "login1"), 0);
	log_ten_times_its_size(&log);
	cr_expect_eq(size_of(&log, ".old"), POOL_LOG_BYTES);
}

Test(pool_log, a_file_of_the_user_is_not_replaced)
{
	struct pool_log log;
	char path[PATH_MAX + 8];

	cr_assert_eq(pool_log_open(&log, dir, "login1"), 0);
	snprintf(path, sizeof(path), "%s.old", log.path);
	FILE *file = fopen(path, "w");

	cr_assert(file && fputs("mine", file) >= 0 && !fclose(file));
	log_ten_times_its_size(&log);
	cr_expect_eq(size_of(&log, ".old"), strlen("mine"));
}
