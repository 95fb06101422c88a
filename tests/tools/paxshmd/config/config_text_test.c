/* SPDX-License-Identifier: Apache-2.0 */
/* Tests configuration files with traces of editors, copy and paste, and full disks. Each must be read as intended, or
 * refused with the line and the cause. */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "tools/paxshmd/config/config.h"

static struct config config;
static char why[CONFIG_WHY], file[64];

static int read_bytes(const void *bytes, size_t len)
{
	int fd, rc;

	strcpy(file, "/tmp/paxshm-config-XXXXXX");
	fd = mkstemp(file);
	cr_assert_eq(write(fd, bytes, len), (ssize_t)len);
	close(fd);
	rc = config_read(&config, file, "alpha", why);
	unlink(file);
	return rc;
}

/* Expects that the text gives cluster "test", one host "alpha", and keep_ms = 7. */
static void expect_plain(const char *text)
{
	cr_assert_eq(read_bytes(text, strlen(text)), 0, "%s: %s", text, why);
	cr_expect_str_eq(config.cluster, "test");
	cr_expect_str_eq(config.hosts[0].name, "alpha");
	cr_expect_str_eq(config.hosts[0].address_text, "127.0.0.1:7001");
	cr_expect_eq(config.keep_ms, 7);
	cr_expect_eq(config.n_hosts, 1);
}

static void expect_refused_bytes(const void *text, size_t len, unsigned line, const char *cause)
{
	char expected[256];

	cr_assert_eq(read_bytes(text, len), -EINVAL, "accepted: %s", (const char *)text);
	snprintf(expected, sizeof(expected), "%s:%u: ", file, line);
	cr_expect_eq(strncmp(why, expected, strlen(expected)), 0, "expected \"%s\", got \"%s\"", expected, why);
	cr_expect(strstr(why, cause), "expected \"%s\", got \"%s\"", cause, why);
}

static void expect_refused(const char *text, unsigned line, const char *cause)
{
	expect_refused_bytes(text, strlen(text), line, cause);
}

#define CLUSTER "cluster = \"test\"\n"
#define KEEP "default_space = shared keep_ms = 7\n"
#define ALPHA "host \"alpha\" { id = 1 address = \"127.0.0.1:7001\" }\n"

Test(config_text, files_as_editors_save_them_are_read)
{
	expect_plain(CLUSTER KEEP ALPHA);
	expect_plain("\xef\xbb\xbf" CLUSTER KEEP ALPHA);
	expect_plain("cluster = \"test\"\r\ndefault_space = shared keep_ms = 7 # short\r\nhost \"alpha\" "
		     "{\r\n\tid\t=\t1\r\n\taddress = "
		     "\"127.0.0.1:7001\"\r\n}\r\n");
	expect_plain("cluster = \"test\" # one\rdefault_space = shared keep_ms = 7\rhost \"alpha\" { id = 1 address = "
		     "\"127.0.0.1:7001\" }\r");
	expect_plain(CLUSTER KEEP "\xef\xbb\xbf" ALPHA); /* a byte order mark in the middle, from concatenated files */
	expect_plain(CLUSTER KEEP "host \"alpha\" { id = 1 address = \"127.0.0.1:7001\" }");
}

Test(config_text, files_as_people_type_and_paste_them_are_read)
{
	expect_plain("cluster = “test”\ndefault_space = shared keep_ms = 7\nhost “alpha” { id = 1 address = "
		     "„127.0.0.1:7001“ }\n");
	expect_plain("cluster = «test»\ndefault_space = shared keep_ms = 7\nhost ‘alpha’ { id = 1 address = "
		     "'127.0.0.1:7001' }\n");
	expect_plain("cluster = “test\"\ndefault_space = shared keep_ms = 7\n" ALPHA);
	expect_plain("cluster\u00a0=\u00a0test\ndefault_space = shared keep_ms\u00a0= "
		     "7\u00a0\n\u00a0\u00a0host\u00a0alpha\u00a0{ id = "
		     "1\u202faddress = 127.0.0.1:7001\u200b}\n");
	expect_plain("Cluster = test\ndefault_space = shared KEEP_MS = 7\nHost alpha { ID = 1 Address = 127.0.0.1:7001 "
		     "Role = Voter }\nLoop = "
		     "EPOLL\nInsecure = No\n");
	expect_plain("cluster = test /* of\nthree\nlines */ default_space = shared keep_ms = 7 //no comment\nhost "
		     "alpha { id = 1 address = "
		     "127.0.0.1:7001 }# the end");
}

Test(config_text, values_and_names_stay_as_they_are_written)
{
	const char *text =
		"cluster = \"Te{st # \\\"1\\\"\"\nstate = /Var/Lib//x\n" KEEP "host Alpha { id = 1 address = "
		"127.0.0.1:7001 }\n";

	cr_assert_eq(read_bytes(text, strlen(text)), 0, "%s", why);
	cr_expect_str_eq(config.cluster, "Te{st # \"1\"");
	cr_expect_str_eq(config.state, "/Var/Lib//x");
	cr_expect_str_eq(config.hosts[0].name, "Alpha");
}

/* libconfuse alone would accept each of these truncated files. */
Test(config_text, what_is_not_closed_is_refused_where_it_begins)
{
	expect_refused(CLUSTER ALPHA "host \"beta\" {\n id = 2\n address = \"127.0.0.1:7002\"\n", 3,
		       "the section that begins here is not closed; add }");
	expect_refused(CLUSTER ALPHA "/* hosts of\nthe second room\n", 3,
		       "a comment begins here and does not end; add */");
	expect_refused(CLUSTER ALPHA "socket = \"/run/pax", 3, "a quote begins here and does not end in this line");
	expect_refused(CLUSTER ALPHA "socket = '/run/pax\n", 3,
		       "a quote begins here and does not end in this line; add the closing '");
	expect_refused("cluster = “test\n" ALPHA, 1, "a quote begins here and does not end in this line");
	expect_refused("cluster = \"test”\n" ALPHA, 1, "a quote begins here and does not end in this line");
}

Test(config_text, a_file_that_lost_its_middle_is_refused)
{
	expect_refused(CLUSTER "host \"beta\" {\n id = 2\n" ALPHA, 4,
		       "a section begins here inside the section of line 2; add } before this line");
	expect_refused(CLUSTER ALPHA " address = \"127.0.0.1:7002\"\n}\n", 4, "this } closes no section");
}

/* Truncates the file at every byte. It must be refused unless the cut falls between complete sections. */
Test(config_text, a_file_cut_anywhere_is_refused_or_has_only_whole_sections)
{
	static const char text[] = CLUSTER KEEP "host alpha { id = 1 address = 127.0.0.1:7001 }\nhost beta { id = 2 "
						"address = 127.0.0.1:7002 role = observer }\n";
	size_t end_of_alpha = (size_t)(strstr(text, "}\n") + 1 - text), end_of_beta = sizeof(text) - 2;

	for (size_t len = 0; len < sizeof(text); len++) {
		int rc = read_bytes(text, len);

		if (len < end_of_alpha || (len > end_of_alpha + 1 && len < end_of_beta))
			cr_expect_eq(rc, -EINVAL, "accepted: %.*s", (int)len, text);
		else
			cr_expect_eq(rc, 0, "%s: %.*s", why, (int)len, text);
	}
}

Test(config_text, what_is_no_text_is_refused)
{
	static const char utf16[] = "\xff\xfe"
				    "c\0l\0u\0s\0t\0e\0r\0",
			  bare[] = "c\0l\0u\0s\0", swap[] = "b0VIM 9.0\nx\0\0\0\n";

	expect_refused_bytes(utf16, sizeof(utf16), 1, "the file is in UTF-16; save it as UTF-8");
	expect_refused_bytes(bare, sizeof(bare), 1, "the file is in UTF-16; save it as UTF-8");
	expect_refused_bytes(swap, sizeof(swap) - 1, 2, "this line contains a NUL byte, so the file is not text");
}

/* With an invisible character, two names would differ although they look the same. */
Test(config_text, what_nobody_sees_in_a_name_is_refused)
{
	expect_refused("cluster = \"test\u00a0\"\n" ALPHA, 1, "contains a non-breaking space; type it again");
	expect_refused(CLUSTER "host \"alpha\u200b\" { id = 1 address = 127.0.0.1:7001 }\n", 2,
		       "contains a zero-width space");
	expect_refused(CLUSTER "host alpha { id = 1\n address = \"“127.0.0.1:7001”\" }\n", 3,
		       "contains a typographic quote");
}
