/* SPDX-License-Identifier: Apache-2.0 */
/* Tests key files. A key is created once, and only its owner can read it. A copy is accepted however it was saved, but
 * refused with the cause if it is damaged or readable by others. */
#include "tools/paxshmd/config/key_file.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/skip.h"
#include "tools/paxshmd/config/config.h"

#define ONE "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
#define TWO "ffeeddccbbaa99887766554433221100FFEEDDCCBBAA99887766554433221100"

static char dir[] = "/tmp/paxshm-key-XXXXXX", path[64], why[CONFIG_WHY];
static struct tls_keys keys;

static void begin(void)
{
	cr_assert(mkdtemp(dir));
	snprintf(path, sizeof(path), "%s/key", dir);
}

static void end(void)
{
	unlink(path);
	rmdir(dir);
}

TestSuite(key_file, .init = begin, .fini = end);

static int read_bytes(const char *bytes, size_t len, mode_t mode)
{
	FILE *file = fopen(path, "we");

	cr_assert(file);
	cr_assert_eq(fwrite(bytes, 1, len, file), len);
	cr_assert_eq(fclose(file), 0);
	cr_assert_eq(chmod(path, mode), 0);
	int rc = key_file_read(path, &keys, why);

	unlink(path);
	return rc;
}

static int read_text(const char *text)
{
	return read_bytes(text, strlen(text), 0400);
}

static void expect_refused(const char *text, const char *cause)
{
	cr_assert_lt(read_text(text), 0, "accepted: %s", text);
	cr_assert(strstr(why, cause), "expected \"%s\", got \"%s\"", cause, why);
	cr_assert_eq(keys.n, 0);
}

Test(key_file, creates_a_key_that_only_its_user_can_read)
{
	struct tls_keys other;
	struct stat st;

	cr_assert_eq(key_file_create(path, why), 0, "%s", why);
	cr_assert_eq(stat(path, &st), 0);
	cr_assert_eq(st.st_mode & 07777u, 0400);
	cr_assert_eq(key_file_read(path, &keys, why), 0, "%s", why);
	cr_assert_eq(keys.n, 1);
	unlink(path);
	cr_assert_eq(key_file_create(path, why), 0, "%s", why);
	cr_assert_eq(key_file_read(path, &other, why), 0, "%s", why);
	cr_assert_neq(memcmp(keys.key[0], other.key[0], TLS_KEY_BYTES), 0, "the same key twice");
}

Test(key_file, never_changes_a_file_that_is_there)
{
	struct tls_keys after;

	cr_assert_eq(key_file_create(path, why), 0, "%s", why);
	cr_assert_eq(key_file_read(path, &keys, why), 0, "%s", why);
	cr_assert_eq(key_file_create(path, why), -EEXIST);
	cr_assert(strstr(why, "exists already"), "%s", why);
	cr_assert_eq(key_file_read(path, &after, why), 0, "%s", why);
	cr_assert_eq(memcmp(&keys, &after, sizeof(keys)), 0);
}

Test(key_file, says_why_none_can_be_created)
{
	char nowhere[96];

	snprintf(nowhere, sizeof(nowhere), "%s/missing/key", dir);
	cr_assert_eq(key_file_create(nowhere, why), -ENOENT);
	cr_assert(strstr(why, nowhere) && strstr(why, "--create-key FILE"), "%s", why);
}

Test(key_file, reads_what_editors_and_mailers_make_of_it)
{
	static const char *const same[] = {
		ONE,
		ONE "\n",
		"\xef\xbb\xbf" ONE "\r\n",
		"\xef\xbb\xbf# the key\r\n\r\n  \t" ONE " \t \r\n\r\n",
		"# the key\n" ONE " # of 2026\n#" TWO "\n",
	};

	for (size_t i = 0; i < sizeof(same) / sizeof(same[0]); i++) {
		cr_assert_eq(read_text(same[i]), 0, "text %zu: %s", i, why);
		cr_assert_eq(keys.n, 1);
		for (unsigned k = 0; k < TLS_KEY_BYTES; k++)
			cr_assert_eq(keys.key[0][k], k);
	}
}

Test(key_file, reads_two_keys_in_their_order)
{
	cr_assert_eq(read_text(TWO "\n" ONE "\n"), 0, "%s", why);
	cr_assert_eq(keys.n, 2);
	cr_assert_eq(keys.key[0][0], 0xff);
	cr_assert_eq(keys.key[0][17], 0xee, "capital letters");
	cr_assert_eq(keys.key[1][31], 0x1f);
	expect_refused(ONE "\n" TWO "\n" ONE "\n", "key:3: this file has more than 2 keys");
}

Test(key_file, refuses_a_damaged_copy_with_the_cause)
{
	static char large[20000];

	expect_refused("", "is empty");
	expect_refused(" \r\n\n", "is empty");
	expect_refused("# all that is left\n", "no key");
	expect_refused("# one\n0001020304", "key:2: this key is truncated: it has 10 of 64 digits");
	expect_refused(ONE ONE "\n", "each key in a line of its own");
	expect_refused("g" ONE "\n", "is not a key");
	expect_refused("cluster = \"physics\"\n", "is not a key");
	memset(large, '#', sizeof(large) - 1);
	expect_refused(large, "too large");
	cr_assert_lt(read_bytes("\xff\xfe"
				"0\0001\000",
				6, 0400),
		     0);
	cr_assert(strstr(why, "UTF-16"), "%s", why);
}

Test(key_file, refuses_a_key_that_others_can_read_with_the_command_that_mends_it)
{
	static const mode_t open_to_others[] = { 0440, 0404, 0644, 0602, 0420, 0777 };
	char command[96];

	snprintf(command, sizeof(command), "chmod 400 %s", path);
	for (size_t i = 0; i < sizeof(open_to_others) / sizeof(open_to_others[0]); i++) {
		cr_assert_eq(read_bytes(ONE, strlen(ONE), open_to_others[i]), -EPERM, "mode %o", open_to_others[i]);
		cr_assert(strstr(why, command), "%s", why);
	}
	cr_assert_eq(read_bytes(ONE, strlen(ONE), 0600), 0, "%s", why);
}

Test(key_file, refuses_a_key_of_another_user)
{
	if (geteuid() != 0)
		SKIP_AFTER(end, "only root can change a file's owner");
	FILE *file = fopen(path, "we");

	cr_assert(file);
	fputs(ONE, file);
	fclose(file);
	cr_assert_eq(chmod(path, 0400), 0);
	cr_assert_eq(chown(path, 12345, 0), 0);
	cr_assert_eq(key_file_read(path, &keys, why), -EPERM);
	cr_assert(strstr(why, "belongs to user 12345") && strstr(why, "chown 0 "), "%s", why);
	/* A paxshmd that runs as the file's owner accepts it. */
	cr_assert_eq(chmod(dir, 0755), 0);
	cr_assert_eq(seteuid(12345), 0);
	int rc = key_file_read(path, &keys, why);

	cr_assert_eq(seteuid(0), 0);
	cr_assert_eq(rc, 0, "%s", why);
}

Test(key_file, says_what_is_missing)
{
	cr_assert_eq(key_file_read(path, &keys, why), -ENOENT);
	cr_assert(strstr(why, "no such file") && strstr(why, "paxshmd --create-key "), "%s", why);
	cr_assert_eq(key_file_read(dir, &keys, why), -EINVAL);
	cr_assert(strstr(why, "not a file"), "%s", why);
}
