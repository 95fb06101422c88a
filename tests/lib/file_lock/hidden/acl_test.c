/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of acl.c with the lists of NFS 4, which a replacement of getxattr(2) supplies. tests/nfs uses a real server. */
#include "lib/file_lock/hidden/acl.h"

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

enum { ALLOW, DENY };
enum { READ_DATA = 0x1, WRITE_DATA = 0x2, EXECUTE = 0x20, INHERIT_ONLY = 0x8 };

static uint32_t list[64];
static size_t words = 1;

ssize_t getxattr(const char *, const char *name, void *value, size_t)
{
	cr_assert_str_eq(name, "system.nfs4_acl");
	memcpy(value, list, words * sizeof(*list));
	return (ssize_t)(words * sizeof(*list));
}

static void add(uint32_t type, uint32_t flags, uint32_t rights, const char *name)
{
	size_t len = strlen(name);

	list[0] = htonl(ntohl(list[0]) + 1);
	list[words++] = htonl(type);
	list[words++] = htonl(flags);
	list[words++] = htonl(rights);
	list[words++] = htonl((uint32_t)len);
	memcpy(&list[words], name, len);
	words += (len + 3) / 4;
}

static mode_t rights(void)
{
	return acl_named_rights("/any", 0700, MOUNT_NFS4);
}

Test(acl, only_named_entries_that_apply_and_allow_count_whatever_the_mode_is)
{
	add(ALLOW, 0, WRITE_DATA | EXECUTE, "OWNER@");
	add(DENY, 0, WRITE_DATA, "eve@example.org");
	add(ALLOW, INHERIT_ONLY, WRITE_DATA | EXECUTE, "61003");
	add(ALLOW, 0, READ_DATA, "readers@example.org");
	cr_expect_eq(rights(), 0);
	add(ALLOW, 0, EXECUTE, "61002");
	cr_expect_eq(rights(), S_IXOTH);
	add(ALLOW, 0, WRITE_DATA, "bob@example.org");
	cr_expect_eq(rights(), S_IXOTH | S_IWOTH);
}

Test(acl, a_list_that_is_cut_short_may_allow_anything)
{
	add(ALLOW, 0, READ_DATA, "readers@example.org");
	words--;
	cr_expect_eq(rights(), S_IXOTH | S_IWOTH);
}
