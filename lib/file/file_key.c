/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A short path is its own key. A longer one is "...", its tail, "#" and the hash of the whole path. This format never
 * changes (docs/dev/protocol.md): programs of all releases must exclude each other.
 *
 * A program may lock millions of files, so the process remembers only the heads of their paths, of which there are few:
 * what the key leaves out of a long path, and the first component of a relative one.
 */
#include "lib/file/file_key.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>

#include "lib/base/base.h"

#define WHOLE_MAX (FILE_KEY_BYTES - 1) /* bytes of a path that is its own key */
#define TAIL_MAX 172u                  /* bytes that the key keeps of a longer one */
#define DOTS_LEN 3u
#define HASH_LEN 17u /* with the "#" */

#define FNV_PRIME 0x100000001b3u
#define FNV_INVERSE 0xce965057aff6957bu

static_assert(FNV_PRIME * FNV_INVERSE == 1, "modulo 2^64");

static uint64_t fnv1a(const char *text, size_t len)
{
	uint64_t hash = 0xcbf29ce484222325u;

	for (size_t i = 0; i < len; i++)
		hash = (hash ^ (unsigned char)text[i]) * FNV_PRIME;
	return hash;
}

/* Given the hash of a text and its tail, returns the hash of the text without that tail, by running FNV-1a
 * backwards. */
static uint64_t fnv1a_without(uint64_t hash, const char *tail, size_t len)
{
	while (len--)
		hash = hash * FNV_INVERSE ^ (unsigned char)tail[len];
	return hash;
}

static size_t head_len(const char *path, size_t len)
{
	if (len <= WHOLE_MAX) {
		const char *slash = memchr(path + 1, '/', len - 1);

		return slash ? (size_t)(slash - path) : len;
	}
	size_t head = len - TAIL_MAX;

	while ((path[head] & 0xc0) == 0x80) /* the rest of a UTF-8 character */
		head++;
	return head;
}

int file_key_make(const char *path, char ret_key[FILE_KEY_BYTES])
{
	size_t len = strlen(path);

	if (len <= WHOLE_MAX) {
		memcpy(ret_key, path, len + 1);
		return (int)len;
	}
	return snprintf(ret_key, FILE_KEY_BYTES, "...%s#%016" PRIx64, path + head_len(path, len), fnv1a(path, len));
}

/* ---- the table of heads: it only grows, and has no mutex, which fork() could leave locked ---- */

#define BUCKETS 4096u

struct head {
	struct head *next;
	uint64_t hash;
	_Atomic bool is_counted; /* in file_key_heads */
	char text[];
};

static struct head *_Atomic buckets[BUCKETS];
_Atomic uint64_t file_key_heads;

static struct head *head_find(uint64_t hash)
{
	struct head *head = buckets[hash % BUCKETS];

	while (head && head->hash != hash)
		head = head->next;
	return head;
}

/* Two threads may both add a head, or both count it, which is harmless. Neither returns before it is counted. */
int file_key_remember(const char *path)
{
	if (*path == '/' && strlen(path) <= WHOLE_MAX)
		return 0;
	size_t len = head_len(path, strlen(path));
	uint64_t hash = fnv1a(path, len);
	struct head *head = head_find(hash);

	if (!head) {
		head = calloc(1, sizeof(*head) + len + 1);
		if (!head)
			return -ENOMEM;
		head->hash = hash;
		snprintf(head->text, len + 1, "%.*s", (int)len, path);
		while (!atomic_compare_exchange_weak(&buckets[hash % BUCKETS], &head->next, head))
			;
	}
	if (!head->is_counted) {
		file_key_heads++;
		head->is_counted = true;
	}
	return 0;
}

static bool is_shortened(const char *key, size_t len)
{
	if (len <= DOTS_LEN + HASH_LEN || memcmp(key, "...", DOTS_LEN) != 0 || key[len - HASH_LEN] != '#')
		return false;
	for (size_t i = len - HASH_LEN + 1; i < len; i++)
		if (!isxdigit((unsigned char)key[i]))
			return false;
	return true;
}

bool key_is_path(const void *key, size_t len)
{
	const char *text = key;

	return len && (*text == '/' || is_shortened(text, len)) && !memchr(text, '\0', len);
}

static bool path_of_shortened(const char *key, size_t len, char ret_path[PATH_MAX])
{
	size_t tail_len = len - DOTS_LEN - HASH_LEN;
	char digits[HASH_LEN] = "";

	memcpy(digits, key + len - HASH_LEN + 1, HASH_LEN - 1);
	const struct head *head = head_find(fnv1a_without(strtoull(digits, NULL, 16), key + DOTS_LEN, tail_len));

	return head && snprintf(ret_path, PATH_MAX, "%s%.*s", head->text, (int)tail_len, key + DOTS_LEN) < PATH_MAX;
}

bool file_key_path(const char *key, size_t len, char ret_path[PATH_MAX])
{
	if (!key_is_path(key, len))
		return false;
	if (*key != '/')
		return path_of_shortened(key, len, ret_path);
	memcpy(ret_path, key, len);
	ret_path[len] = '\0';
	return true;
}

/* The head of a relative path is its first component, and so not that of any absolute path. */
bool file_key_may_be_path(const char *key, size_t len)
{
	return strlen(key) == len && head_find(fnv1a(key, head_len(key, len)));
}
