/* SPDX-License-Identifier: Apache-2.0 */
/* Children and sessions of a test, and the programs that a rig needs from the machine. */
#include <glob.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/cluster/rigs/rig.h"

pid_t rig_fork(void)
{
	pid_t parent = getpid();

	fflush(NULL);
	pid_t pid = fork();

	if (pid)
		cr_assert_gt(pid, 0);
	else if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent)
		_exit(1);
	return pid;
}

bool rig_exited(int status, int code)
{
	return WIFEXITED(status) && WEXITSTATUS(status) == code;
}

int rig_try_open(unsigned n, struct paxshm_options options, paxshm_session **ret)
{
	options.size = sizeof(options);
	options.socket = rig->host[n].socket;
	options.flags |= PAXSHM_KEEP_RUNNING;
	options.agent_timeout_ms = RIG_TIMEOUT_MS;
	return paxshm_open(ret, &options);
}

static bool succeeds(const char *const argv[])
{
	char said[512];

	return rig_run(said, sizeof(said), argv) == 0;
}

const char *rig_why_no_netns(void)
{
	if (geteuid() != 0)
		return "not root";
	if (!succeeds((const char *const[]){ "ip", "netns", "list", NULL }))
		return "no ip(8) that knows namespaces";
	if (!succeeds((const char *const[]){ "nft", "--version", NULL }))
		return "no nft(8)";
	return NULL;
}

void rig_remove_outputs(void)
{
	char pattern[PATH_MAX];
	glob_t found = { 0 };

	snprintf(pattern, sizeof(pattern), "/tmp/paxshm-%u/%s.*", (unsigned)geteuid(), rig->cluster);
	if (glob(pattern, 0, NULL, &found) == 0)
		for (char **path = found.gl_pathv; *path; path++)
			unlink(*path);
	globfree(&found);
}
