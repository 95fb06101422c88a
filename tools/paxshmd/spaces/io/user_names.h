/* SPDX-License-Identifier: Apache-2.0 */
/*
 * user_names: turns the space "user-NAME" into "user-UID". The agent does that, not the library: a static program
 * cannot ask a directory service, and a container has other accounts.
 *
 * A directory service may hang, so each name has a thread, and a caller can keep only a few of them busy.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_IO_USER_NAMES_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_IO_USER_NAMES_H

#include "shm/layout.h"

/* Replaces "user-NAME" in `space` by "user-UID", without waiting. Returns 0 if it did so or there was no name to
 * replace, or -errno, explained in why[CONFIG_WHY]. After -EAGAIN the caller should ask again; -ETIMEDOUT means the
 * same, but the name service is seconds late. */
int user_names_replace(char space[NAME_BYTES], uint32_t caller_uid, uint64_t now_ns, char *why);

#endif
