/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/config/key_file.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "net/tls/tls_check.h"
#include "tools/common/name_service.h"
#include "tools/paxshmd/common/files.h"
#include "tools/paxshmd/config/config.h"

#define DIGITS (2 * TLS_KEY_BYTES)
#define TEXT_MAX 16384u /* two keys, and many comments */
#define BYTE_ORDER_MARK "\xef\xbb\xbf"

#define COPY_AGAIN "copy the file again from a host that has it"
#define REPLACE "remove this file, then copy it from a host that has it, or create a new key: paxshmd --create-key"

int key_file_check_tls(char *why)
{
	char reason[TLS_REASON_MAX];
	int rc = tls_check(reason);

	return rc ? because(why, rc, "links between hosts cannot be encrypted: %s", reason) : 0;
}

/* ---- creating ---- */

static int write_key(int fd)
{
	char text[512], name[TLS_KEY_NAME] = "";
	unsigned char key[TLS_KEY_BYTES];
	int len, rc = getrandom(key, sizeof(key), 0) == (ssize_t)sizeof(key) ? 0 : -EIO;

	if (!rc && !tls_key_name(key, name))
		rc = -ENOSYS;
	len = snprintf(
		text, sizeof(text),
		"# Key %s of a paxshm cluster. Whoever has it can take any lock: only paxshmd's user may read it.\n"
		"# Every host has the same file. How to replace the key: KEYS in paxshmd(8).\n",
		name);
	for (unsigned i = 0; i < TLS_KEY_BYTES; i++)
		len += snprintf(text + len, sizeof(text) - (size_t)len, "%02x", key[i]);
	text[len++] = '\n';
	/* Sets the mode explicitly, because the umask or a default ACL of the directory may have changed it. */
	if (!rc && fchmod(fd, 0400))
		rc = -errno;
	if (!rc)
		rc = files_write(fd, text, (size_t)len);
	explicit_bzero(text, sizeof(text));
	explicit_bzero(key, sizeof(key));
	return rc;
}

static int not_created(const char *path, int rc, char *why)
{
	if (rc == -EEXIST)
		return because(why, rc,
			       "%s: this file exists already and was not changed; to replace the key of a cluster see "
			       "KEYS in paxshmd(8)",
			       path);
	return because(why, rc, "%s: cannot create this key: %s; %s", path, strerror(-rc),
		       rc == -EACCES || rc == -EPERM
			       ? "run this as root, or name a file of your own: paxshmd --create-key FILE"
			       : "name another file: paxshmd --create-key FILE");
}

int key_file_create(const char *path, char *why)
{
	const int flags = O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC;
	int fd = open(path, flags, 0400), rc = fd < 0 ? -errno : 0;

	if (rc == -ENOENT && !strcmp(path, KEY_FILE_DEFAULT) && !mkdir("/etc/paxshm", 0755)) {
		fd = open(path, flags, 0400);
		rc = fd < 0 ? -errno : 0;
	}
	if (rc)
		return not_created(path, rc, why);
	rc = write_key(fd);
	if (close(fd) && !rc) /* NFS may report a full disk only now */
		rc = -errno;
	if (!rc)
		rc = files_sync_parent(path);
	if (!rc)
		return 0;
	unlink(path);
	return not_created(path, rc, why);
}

/* ---- reading ---- */

/* Whether root is reading a key that the service account owns. That is allowed, so root can check the configuration. */
static bool is_of_service(const struct stat *st)
{
	return geteuid() == 0 && name_service_uid(SERVICE_ACCOUNT) == st->st_uid;
}

/* Refuses a key file that other users can read or change. This covers access control lists too, because the kernel
 * shows their mask in the group bits. */
static int check_access(const char *path, const struct stat *st, char *why)
{
	uid_t self = geteuid();

	if (!S_ISREG(st->st_mode))
		return because(why, -EINVAL, "%s: this is not a file; name the file with the cluster's key", path);
	if (st->st_uid != self && st->st_uid != 0 && !is_of_service(st))
		return because(why, -EPERM, "%s: this key belongs to user %u, who can read and change it: chown %u %s",
			       path, (unsigned)st->st_uid, (unsigned)self, path);
	if (st->st_mode & 077)
		return because(why, -EPERM,
			       "%s: other users may read or change this key (mode %04o): chmod 400 %s. If one of them "
			       "might have read it, replace it: "
			       "see KEYS in paxshmd(8)",
			       path, (unsigned)st->st_mode & 07777u, path);
	return 0;
}

static int value_of(char digit)
{
	return isdigit((unsigned char)digit) ? digit - '0' : tolower((unsigned char)digit) - 'a' + 10;
}

int key_file_decode(const char *digits, size_t len, uint8_t ret[TLS_KEY_BYTES])
{
	if (len != DIGITS)
		return -EINVAL;
	for (size_t i = 0; i < DIGITS; i += 2) {
		if (!isxdigit((unsigned char)digits[i]) || !isxdigit((unsigned char)digits[i + 1]))
			return -EINVAL;
		ret[i / 2] = (uint8_t)(value_of(digits[i]) << 4 | value_of(digits[i + 1]));
	}
	return 0;
}

/* Checks that the `len` characters at `at` are a key, and adds it to `keys`. */
static int take_key(struct tls_keys *keys, const char *path, unsigned line, const char *at, size_t len, char *why)
{
	size_t digits = 0;

	while (digits < len && isxdigit((unsigned char)at[digits]))
		digits++;
	if (digits < len)
		return because(why, -EINVAL,
			       "%s:%u: this line is not a key, which has %u hexadecimal digits; " COPY_AGAIN, path,
			       line, DIGITS);
	if (len < DIGITS)
		return because(why, -EINVAL, "%s:%u: this key is truncated: it has %zu of %u digits; " COPY_AGAIN, path,
			       line, len, DIGITS);
	if (len > DIGITS)
		return because(why, -EINVAL,
			       "%s:%u: this key has %zu digits instead of %u; write each key in a line of its own",
			       path, line, len, DIGITS);
	if (keys->n == TLS_KEYS)
		return because(why, -EINVAL,
			       "%s:%u: this file has more than %u keys; remove those that no host uses any more", path,
			       line, TLS_KEYS);
	return key_file_decode(at, len, keys->key[keys->n++]);
}

static int take_text(struct tls_keys *keys, const char *path, const char *at, char *why)
{
	static const char spaces[] = " \t\r\v\f";
	int rc = 0;

	if (!at[strspn(at, " \t\r\n")])
		return because(why, -EINVAL, "%s: this file is empty; " REPLACE, path);
	if (!strncmp(at, BYTE_ORDER_MARK, strlen(BYTE_ORDER_MARK)))
		at += strlen(BYTE_ORDER_MARK);
	for (unsigned line = 1; *at && !rc; line++) {
		size_t len;

		at += strspn(at, spaces);
		len = strcspn(at, "#\n");
		const char *next = at + strcspn(at, "\n");

		while (len && strchr(spaces, at[len - 1]))
			len--;
		if (len)
			rc = take_key(keys, path, line, at, len, why);
		at = next + (*next == '\n');
	}
	return rc || keys->n ? rc : because(why, -EINVAL, "%s: this file has comments, but no key; " REPLACE, path);
}

static int read_text(int fd, const char *path, char text[TEXT_MAX], char *why)
{
	size_t len = 0;
	ssize_t n;

	while (len < TEXT_MAX && (n = read(fd, text + len, TEXT_MAX - len)))
		if (n > 0)
			len += (size_t)n;
		else if (errno != EINTR)
			return because(why, -errno, "%s: cannot read this key: %s", path, strerror(errno));
	if (len == TEXT_MAX)
		return because(why, -EFBIG,
			       "%s: this file is too large for a key; name the file that paxshmd --create-key wrote",
			       path);
	text[len] = '\0';
	if (strlen(text) < len)
		return because(why, -EINVAL, "%s: this file is not plain text (saved as UTF-16?); " COPY_AGAIN, path);
	return 0;
}

int key_file_read(const char *path, struct tls_keys *ret, char *why)
{
	char text[TEXT_MAX];
	struct stat st;
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK), rc;

	memset(ret, 0, sizeof(*ret));
	if (fd < 0 && errno == ENOENT)
		return because(why, -ENOENT,
			       "%s: there is no such file; copy it from a host that has it, or create it: paxshmd "
			       "--create-key %s",
			       path, path);
	if (fd < 0 || fstat(fd, &st)) {
		rc = because(why, -errno,
			     "%s: cannot read this key: %s; it must belong to the user who runs paxshmd: chown %u %s",
			     path, strerror(errno), (unsigned)geteuid(), path);
	} else {
		rc = check_access(path, &st, why);
		if (!rc)
			rc = read_text(fd, path, text, why);
		if (!rc)
			rc = take_text(ret, path, text, why);
		explicit_bzero(text, sizeof(text));
	}
	fd_close(&fd);
	if (rc)
		explicit_bzero(ret, sizeof(*ret));
	return rc;
}
