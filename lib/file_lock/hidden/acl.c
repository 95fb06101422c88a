/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The list of NFS 4 is in XDR, as in section 6.2.1 of RFC 8881: the number of entries, and then for each its type, its
 * flags, its rights and its name. The names of the owner, the group and all others end in "@".
 */
#include "lib/file_lock/hidden/acl.h"

#include <arpa/inet.h>
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "lib/base/base.h"

#define POSIX_ACL "system.posix_acl_access"
#define NFS4_ACL "system.nfs4_acl"
#define LIST_WORDS 512u
#define ALL_RIGHTS (S_IWOTH | S_IXOTH)

enum { ACE_ALLOWS = 0, ACE_IS_ONLY_INHERITED = 0x8 };

enum {
	ACE_READ = 0x120089,  /* the data, the attributes and the list */
	ACE_WRITE_DATA = 0x6, /* for a directory: to add an entry */
	ACE_WRITE = 0x106,    /* the data and the times */
	ACE_EXECUTE = 0x20,
	ACE_CHANGE_ACL = 0x40100,
};

struct entry {
	uint32_t type, flags, rights, name_len;
	char name[];
};

#define ENTRY_WORDS (sizeof(struct entry) / sizeof(uint32_t))

static size_t words_of_entry(size_t name_len)
{
	return ENTRY_WORDS + (name_len + sizeof(uint32_t) - 1) / sizeof(uint32_t);
}

static mode_t named_rights_of_entry(const struct entry *e, size_t name_len)
{
	bool is_named = name_len && e->name[name_len - 1] != '@';
	uint32_t rights = ntohl(e->rights);
	bool grants_here = ntohl(e->type) == ACE_ALLOWS && !(ntohl(e->flags) & ACE_IS_ONLY_INHERITED);
	mode_t mode = 0;

	if (!is_named || !grants_here)
		return 0;
	if (rights & ACE_WRITE_DATA)
		mode |= S_IWOTH;
	if (rights & ACE_EXECUTE)
		mode |= S_IXOTH;
	return mode;
}

/* A list that is too long for the buffer, or is cut short, may allow anything. */
static mode_t named_rights_on_nfs4(const char *path)
{
	uint32_t words[LIST_WORDS];
	ssize_t len = getxattr(path, NFS4_ACL, words, sizeof(words));
	mode_t rights = 0;

	if (len < 0)
		return errno == ERANGE ? ALL_RIGHTS : 0;
	size_t end = (size_t)len / sizeof(*words);

	for (size_t at = 1; at + ENTRY_WORDS <= end;) {
		const struct entry *e = (const struct entry *)&words[at];
		size_t name_len = ntohl(e->name_len);

		at += words_of_entry(name_len);
		if (at > end)
			return ALL_RIGHTS;
		rights |= named_rights_of_entry(e, name_len);
	}
	return rights;
}

/* With a POSIX ACL, the group's bits of the mode are the most that a named entry allows. */
mode_t acl_named_rights(const char *path, mode_t mode, enum mount_kind kind)
{
	mode_t most = (mode >> 3) & ALL_RIGHTS;

	if (kind == MOUNT_NFS4)
		return named_rights_on_nfs4(path);
	if (most && getxattr(path, POSIX_ACL, NULL, 0) > 0)
		return most;
	return 0;
}

/* Appends an entry that allows what the lowest three bits of `mode` do, and returns the new end of the list. */
static uint32_t *append_entry(uint32_t *end, const char *name, mode_t mode, uint32_t more_rights)
{
	struct entry *e = (struct entry *)end;
	size_t name_len = strlen(name);
	uint32_t rights = more_rights;

	if (mode & S_IROTH)
		rights |= ACE_READ;
	if (mode & S_IWOTH)
		rights |= ACE_WRITE;
	e->rights = htonl(rights);
	e->name_len = htonl((uint32_t)name_len);
	memcpy(e->name, name, name_len);
	return end + words_of_entry(name_len);
}

/* A file system refuses the call for the kind of list that it lacks. NFS 4 can only replace a list. */
void acl_remove(int fd, mode_t mode)
{
	uint32_t words[32] = { htonl(3) };
	uint32_t *end = append_entry(&words[1], "OWNER@", mode >> 6, ACE_CHANGE_ACL);

	end = append_entry(end, "GROUP@", mode >> 3, 0);
	end = append_entry(end, "EVERYONE@", mode, 0);
	(void)fremovexattr(fd, POSIX_ACL);
	(void)fsetxattr(fd, NFS4_ACL, words, (size_t)(end - words) * sizeof(*words), 0);
}
