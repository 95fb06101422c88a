/* SPDX-License-Identifier: Apache-2.0 */
/* systemd_none: stands in for systemd.c in a build without libsystemd. */
#include "tools/paxshmd/keeper/systemd.h"

const char *systemd_obstacle(void)
{
	return "it was built without libsystemd: rebuild it with that library, or unset NOTIFY_SOCKET (Type=simple)";
}

void systemd_notify(const char *)
{
}

int systemd_store_fd(const char *, int)
{
	return 0;
}

int systemd_count_fds(void)
{
	return 0;
}

int systemd_take_fds(char ***)
{
	return 0;
}
