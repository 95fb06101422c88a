/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/config/default_paths.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tools/paxshmd/config/config.h"

#define BELOW_RUNTIME "/paxshm/agent.sock"

/* Joins `dir` and `rest` into `ret`. Error messages advise the command-line option --`option`. */
static int fill(char *ret, size_t cap, const char *option, const char *dir, const char *rest, char *why)
{
	if (!dir || !dir[0])
		return because(why, -ENOENT, "there is no default for %s here; give --%s", option, option);
	if ((size_t)snprintf(ret, cap, "%s%s", dir, rest) < cap)
		return 0;
	ret[0] = '\0';
	return because(why, -ENAMETOOLONG, "%s%s is too long for %s (%zu bytes at most); give --%s", dir, rest, option,
		       cap - 1, option);
}

static void temporary_directory(char ret[40])
{
	snprintf(ret, 40, "/tmp/paxshm-%u", (unsigned)geteuid());
}

const char *default_paths_usual(enum usual_path which, char ret[CONFIG_SOCKET])
{
	const char *run = getenv("XDG_RUNTIME_DIR");
	char directory[40], why[CONFIG_WHY];

	ret[0] = '\0';
	if (which == USUAL_TEMPORARY)
		temporary_directory(directory);
	else
		snprintf(directory, sizeof(directory), "/run/user/%u", (unsigned)geteuid());
	fill(ret, CONFIG_SOCKET, "socket", which == USUAL_RUNTIME ? run : directory,
	     which == USUAL_TEMPORARY ? "/agent.sock" : BELOW_RUNTIME, why);
	return ret;
}

bool default_paths_temporary(const char *socket_path)
{
	char path[CONFIG_SOCKET];

	return !strcmp(socket_path, default_paths_usual(USUAL_TEMPORARY, path));
}

bool default_paths_looks_usual(const char *socket_path)
{
	size_t len = strlen(socket_path);

	return default_paths_temporary(socket_path) ||
	       (len >= strlen(BELOW_RUNTIME) && !strcmp(socket_path + len - strlen(BELOW_RUNTIME), BELOW_RUNTIME));
}

/* Chooses the default socket, in the order in which libpaxshm searches. XDG_RUNTIME_DIR is unset under cron, su and in
 * some batch jobs. Other jobs inherit it from the submitting machine, and its directory may not exist here. */
static int fill_socket(struct config *c, char *why)
{
	const char *named = getenv("PAXSHM_SOCKET"), *run = getenv("XDG_RUNTIME_DIR"), *rest = BELOW_RUNTIME;
	char directory[40];
	const char *dir = directory;

	snprintf(directory, sizeof(directory), "/run/user/%u", (unsigned)geteuid());
	if (named && named[0]) {
		dir = named;
		rest = "";
	} else if (geteuid() == 0) {
		dir = "/run";
	} else if (run && run[0] && !access(run, W_OK | X_OK)) {
		dir = run;
	} else if (access(directory, W_OK | X_OK)) {
		temporary_directory(directory);
		rest = "/agent.sock";
	}
	return fill(c->socket, sizeof(c->socket), "socket", dir, rest, why);
}

static int fill_state(struct config *c, char *why)
{
	const char *dir = getenv("XDG_STATE_HOME"), *rest = "/paxshm";

	if (geteuid() == 0) {
		dir = "/var/lib";
	} else if (!dir || !dir[0]) {
		dir = getenv("HOME");
		rest = "/.local/state/paxshm";
	}
	return fill(c->state, sizeof(c->state), "state", dir, rest, why);
}

int default_paths_fill(struct config *c, char *why)
{
	int rc = c->socket[0] ? 0 : fill_socket(c, why);

	if (rc || c->state[0] || c->single) /* a single host keeps no state on disk */
		return rc;
	return fill_state(c, why);
}
