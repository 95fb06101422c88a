/* SPDX-License-Identifier: Apache-2.0 */
/* account: starts child processes of the test as another user. Call rig_start() first. A failure fails the test. */
#ifndef PAXSHM_TESTS_STORM_ACCOUNT_H
#define PAXSHM_TESTS_STORM_ACCOUNT_H

#include <stdbool.h>
#include <sys/types.h>

/* A zeroed account stands for the user who runs the test. */
struct account {
	uid_t uid;
	gid_t gid;
};

/* Returns false if this machine has no such account. */
bool account_find(const char *name, struct account *ret);

/* Forks like fork(2). The child keeps only descriptors 0, 1 and 2, and gets `last_signal` when the test ends. Unless
 * `host` is 0, it enters that host's network namespace. Another user's child gets the site's default space. */
pid_t account_fork(struct account who, unsigned host, int last_signal);

/* Executes the path argv[0] in a child of account_fork(). Its output is appended to `log`, which must exist. */
_Noreturn void account_exec(const char *log, const char *const argv[]);

/* Creates a file of `size` bytes that belongs to the account, and returns its descriptor. */
int account_create(struct account who, const char *path, size_t size);

/* Fills `ret` with the path of a built program that the account may execute. Other users get a copy in the test
 * cluster's directory, because the build directory may be private. */
void account_program(struct account who, const char *name, char *ret, size_t cap);

#endif
