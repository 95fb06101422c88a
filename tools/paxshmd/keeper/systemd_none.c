/* SPDX-License-Identifier: Apache-2.0 */
/* systemd_none: stands in for systemd.c in a build without libsystemd. */
#include <stdlib.h>
#include <unistd.h>

#include "tools/paxshmd/keeper/systemd.h"

/* Refuses to run under a unit with Type=notify, which would wait for READY=1 for ever. A child of another service may
 * merely have inherited $NOTIFY_SOCKET; since version 248, $SYSTEMD_EXEC_PID tells the two cases apart. */
const char *systemd_obstacle(void)
{
	const char *meant = getenv("SYSTEMD_EXEC_PID");

	if (!getenv("NOTIFY_SOCKET") || (meant && atoi(meant) != getpid()))
		return NULL;
	return "this paxshmd was built without libsystemd and cannot notify the service manager; rebuild it with that "
	       "library, or start it without NOTIFY_SOCKET (Type=simple)";
}

void systemd_notify(const char *state)
{
	(void)state;
}

int systemd_store_fd(const char *name, int fd)
{
	(void)name, (void)fd;
	return 0;
}

int systemd_count_fds(void)
{
	return 0;
}

int systemd_take_fds(char ***ret_names)
{
	(void)ret_names;
	return 0;
}
