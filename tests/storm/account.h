/* SPDX-License-Identifier: Apache-2.0 */
/* account: children of the test that run as an ordinary user, or as the test's own. Under a started rig; asserts. */
#ifndef PAXSHM_TESTS_STORM_ACCOUNT_H
#define PAXSHM_TESTS_STORM_ACCOUNT_H

#include <stdbool.h>
#include <sys/types.h>

/* Zeroed: the test's own user. */
struct account {
	uid_t uid;
	gid_t gid;
};

/* False: this machine has no such account. */
bool account_find(const char *name, struct account *ret);

/* As fork(2). The child has no descriptors but 0, 1 and 2, and is sent `last_signal` when the test ends. With a `host`
 * it is in that host's network namespace. An ordinary user's child names no space, and so gets the site's default. */
pid_t account_fork(struct account who, unsigned host, int last_signal);

/* In such a child: executes argv[0], a path, and appends its output to a file of account_create(). */
_Noreturn void account_exec(const char *log, const char *const argv[]);

/* Creates a file of `size` bytes that belongs to the account, and returns its descriptor. */
int account_create(struct account who, const char *path, size_t size);

/* Fills `ret` with the path of a built program that the account may execute: other users get a copy in the rig's
 * directory, because the build may lie in a private one. */
void account_program(struct account who, const char *name, char *ret, size_t cap);

#endif
