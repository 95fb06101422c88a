/* SPDX-License-Identifier: Apache-2.0 */
/*
 * accounts: whether a uid has an account on this host. Only such a uid gets a space, because rootless containers give
 * one user 65,536 subordinate uids. A directory service may be slow or hang, so each uid is looked up by a thread of
 * its own, and delays no other.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_IO_ACCOUNTS_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_IO_ACCOUNTS_H

#include <stdint.h>

#define ACCOUNT_LOOKUPS_MAX 512u /* at once; a further uid waits until one has ended */

/* Never waits. 0: the account exists; -ENOENT: it does not; -EINPROGRESS: ask again; or another -errno, from the name
 * service. Answers are kept for a while. Only one thread may call. */
int accounts_check(uint32_t uid, uint64_t now_ns);

#endif
