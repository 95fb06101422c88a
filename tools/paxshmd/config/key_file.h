/* SPDX-License-Identifier: Apache-2.0 */
/*
 * key_file: the cluster's key, which encrypts and authenticates the links between hosts. Anyone who has it can take any
 * lock.
 *
 * The file is text, so that it survives being copied: a line of 64 hexadecimal digits for each key, and comments after
 * #. It may have two keys: this host uses the first for its outgoing links, and accepts hosts that use either.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_CONFIG_KEY_FILE_H
#define PAXSHM_TOOLS_PAXSHMD_CONFIG_KEY_FILE_H

#include "net/tls/tls.h"

#define KEY_FILE_DEFAULT "/etc/paxshm/key"
#define SERVICE_ACCOUNT "paxshm" /* of the packaged service, which owns its key */

/* Whether this system's OpenSSL can encrypt links with a key. 0; or -errno, explained in why[CONFIG_WHY]. */
int key_file_check_tls(char *why);

/* Creates a file with a new key that only this user can read. 0; or -errno, explained in why[CONFIG_WHY]: an existing
 * file is never changed. */
int key_file_create(const char *path, char *why);

/* 0; or -errno with no key, explained in why[CONFIG_WHY]. */
int key_file_read(const char *path, struct tls_keys *ret, char *why);

/* A key from its hexadecimal digits. 0 or -EINVAL. */
int key_file_decode(const char *digits, size_t len, uint8_t ret[TLS_KEY_BYTES]);

#endif
