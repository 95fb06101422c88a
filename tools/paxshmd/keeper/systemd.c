/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/keeper/systemd.h"

#include <stdio.h>
#include <systemd/sd-daemon.h>

#include "lib/base/base.h"

_Static_assert(SYSTEMD_FIRST_FD == SD_LISTEN_FDS_START, "as sd_listen_fds(3) says");

const char *systemd_obstacle(void)
{
	return NULL;
}

void systemd_notify(const char *state)
{
	sd_notify(0, state);
}

int systemd_store_fd(const char *name, int fd)
{
	char text[64];

	snprintf(text, sizeof(text), "FDSTORE=1\nFDNAME=%s", name);
	return sd_pid_notify_with_fds(0, 0, text, &fd, 1);
}

int systemd_count_fds(void)
{
	int n = sd_listen_fds(0);

	return MAX(n, 0);
}

int systemd_take_fds(char ***ret_names)
{
	int n = sd_listen_fds_with_names(1, ret_names);

	return MAX(n, 0);
}
