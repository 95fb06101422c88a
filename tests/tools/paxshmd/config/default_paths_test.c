/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the default paths of the socket and the state directory. */
#include "tools/paxshmd/config/default_paths.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tools/paxshmd/config/config.h"

#define UID 65533 /* a user without directories on this machine */

static struct config config;
static char why[CONFIG_WHY];

static void forget_all(void)
{
	unsetenv("PAXSHM_SOCKET");
	unsetenv("XDG_RUNTIME_DIR");
	unsetenv("XDG_STATE_HOME");
	config_single(&config);
	config.single = false;
}

TestSuite(default_paths, .init = forget_all);

static const char *socket_place(void)
{
	config.socket[0] = '\0';
	return default_paths_fill(&config, why) ? why : config.socket;
}

Test(default_paths, of_root_are_the_systems)
{
	if (geteuid() != 0)
		cr_skip_test("it needs root");
	cr_assert_str_eq(socket_place(), "/run/paxshm/agent.sock");
	cr_assert_str_eq(config.state, "/var/lib/paxshm");
}

Test(default_paths, what_the_clients_are_told_counts_for_the_agent)
{
	char longest[200];

	setenv("PAXSHM_SOCKET", "/x/s", 1);
	cr_assert_str_eq(socket_place(), "/x/s");
	strcpy(config.socket, "/from/the/file");
	cr_assert_eq(default_paths_fill(&config, why), 0);
	cr_assert_str_eq(config.socket, "/from/the/file");
	memset(longest, 'x', sizeof(longest) - 1);
	longest[sizeof(longest) - 1] = '\0';
	setenv("PAXSHM_SOCKET", longest, 1);
	config.socket[0] = '\0';
	cr_assert_eq(default_paths_fill(&config, why), -ENAMETOOLONG);
	cr_assert(strstr(why, "is too long for socket (107 bytes at most); give --socket"), "%s", why);
	setenv("PAXSHM_SOCKET", "", 1);
	cr_assert_neq(socket_place()[0], '\0', "an empty one says nothing");
}

/* Checks the default paths of an ordinary user. Returns 0, or the number of the check that failed. */
static int look_as_user(void)
{
	char expect[64], folder[] = "/tmp/paxshm-places-XXXXXX", place[80];
	struct stat st;

	if (geteuid() == 0 && seteuid(UID))
		return 1;
	if (!mkdtemp(folder))
		return 2;
	setenv("XDG_STATE_HOME", "/home/x/state", 1);
	setenv("XDG_RUNTIME_DIR", folder, 1);
	snprintf(place, sizeof(place), "%s/paxshm/agent.sock", folder);
	if (strcmp(socket_place(), place) || strcmp(config.state, "/home/x/state/paxshm") ||
	    default_paths_temporary(place))
		return 3;
	rmdir(folder);
	/* XDG_RUNTIME_DIR names a missing directory, as if inherited from another machine. Then it is unset. */
	snprintf(expect, sizeof(expect), "/run/user/%u", geteuid());
	bool has_folder = !stat(expect, &st);
	snprintf(expect, sizeof(expect), has_folder ? "/run/user/%u/paxshm/agent.sock" : "/tmp/paxshm-%u/agent.sock",
		 geteuid());
	if (strcmp(socket_place(), expect))
		return 4;
	unsetenv("XDG_RUNTIME_DIR");
	if (strcmp(socket_place(), expect) || default_paths_temporary(expect) == has_folder)
		return 5;
	config_single(&config);
	strcpy(config.socket, "/s");
	return default_paths_fill(&config, why) || config.state[0] ? 6 : 0; /* a single host needs no state directory */
}

Test(default_paths, each_user_has_separate_paths)
{
	int status;
	pid_t pid = fork();

	if (pid == 0)
		_exit(look_as_user());
	cr_assert_eq(waitpid(pid, &status, 0), pid);
	cr_assert_eq(WEXITSTATUS(status), 0, "step %d", WEXITSTATUS(status));
}
