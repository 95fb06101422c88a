/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tests/storm/account.h"

#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "lib/base/compat.h"
#include "tests/cluster/rigs/rig.h"
#include "tools/paxcluster/net.h"

bool account_find(const char *name, struct account *ret)
{
	const struct passwd *entry = getpwnam(name);

	if (entry)
		*ret = (struct account){ entry->pw_uid, entry->pw_gid };
	return entry != NULL;
}

/* Switches to the account, and makes the process dumpable again like an ordinary program: setuid() clears that. */
static bool become(struct account who)
{
	return setgroups(0, NULL) == 0 && setgid(who.gid) == 0 && setuid(who.uid) == 0 &&
	       prctl(PR_SET_DUMPABLE, 1) == 0 && chdir(rig->dir) == 0 && unsetenv("PAXSHM_SPACE") == 0;
}

pid_t account_fork(struct account who, unsigned host, int last_signal)
{
	pid_t parent = getpid();

	fflush(NULL);
	pid_t pid = fork();

	if (pid) {
		cr_assert(pid > 0);
		return pid;
	}
	if ((host && rig->plan.netns && netns_enter(rig->tag, host)) || (who.uid && !become(who)))
		_exit(126);
	prctl(PR_SET_PDEATHSIG, last_signal); /* set this last, because a change of user clears it */
	if (getppid() != parent)
		_exit(1);
	compat_close_from(3);
	return 0;
}

void account_exec(const char *log, const char *const argv[])
{
	int in = open("/dev/null", O_RDONLY | O_CLOEXEC), out = open(log, O_WRONLY | O_APPEND | O_CLOEXEC);

	if (in >= 0 && out >= 0 && dup2(in, 0) == 0 && dup2(out, 1) == 1 && dup2(out, 2) == 2)
		execv(argv[0], (char *const *)argv);
	_exit(127);
}

int account_create(struct account who, const char *path, size_t size)
{
	int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	cr_assert(fd >= 0, "cannot create %s", path);
	cr_assert_eq(ftruncate(fd, (off_t)size), 0);
	cr_assert(!who.uid || fchown(fd, who.uid, who.gid) == 0);
	return fd;
}

void account_program(struct account who, const char *name, char *ret, size_t cap)
{
	const char *paxctl = rig_program("paxctl");
	char built[PATH_MAX], said[256];

	snprintf(built, sizeof(built), "%.*s/%s", (int)(strrchr(paxctl, '/') - paxctl), paxctl, name);
	cr_assert_eq(access(built, X_OK), 0, "%s is not built", built);
	cr_assert_lt((size_t)snprintf(ret, cap, "%s", who.uid ? rig_path(name) : built), cap);
	if (access(ret, X_OK) != 0)
		cr_assert_eq(rig_run(said, sizeof(said), (const char *const[]){ "install", "-m755", built, ret, NULL }),
			     0, "%s", said);
}
