/* SPDX-License-Identifier: Apache-2.0 */
/*
 * accounts: whether a uid has an account on this host. Only such a uid gets a space, because a rootless container
 * gives one user 65,536 others. A thread asks, because a directory service may hang.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_SPACES_ACCOUNTS_H
#define PAXSHM_TOOLS_PAXSHMD_IO_SPACES_ACCOUNTS_H

#include <stdbool.h>
#include <stdint.h>

struct account {
	uint32_t uid;
	int32_t result; /* 0: it exists; -ENOENT: it does not; or another -errno */
};

/* Starts the thread, which lasts as long as the process. Returns the descriptor for the calls below, which is readable
 * when there are answers; or -errno. */
int accounts_start(void);

/* Never waits. The question is dropped if too many are open. */
void accounts_ask(int fd, uint32_t uid);
bool accounts_next(int fd, struct account *ret); /* false: no more for now */

#endif
