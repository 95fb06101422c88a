/* SPDX-License-Identifier: Apache-2.0 */
/* pool_log: however much an agent logs, two files of a bounded size remain. */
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

Test(pool_log, ten_times_its_size_passes_through)
{
	struct pool_log log;
	char lines[4096];

	memset(lines, '\n', sizeof(lines));
	cr_assert_eq(pool_log_open(&log, dir, "login1"), 0);
	for (size_t written = 0; written < 10 * (size_t)POOL_LOG_BYTES; written += sizeof(lines)) {
		cr_assert_eq(write(STDERR_FILENO, lines, sizeof(lines)), sizeof(lines));
		pool_log_flush(&log);
		cr_assert_lt(size_of(&log, ""), POOL_LOG_BYTES);
	}
	cr_expect_eq(size_of(&log, ".old"), POOL_LOG_BYTES);
}
