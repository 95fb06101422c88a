/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/keeper/systemd.h"

#include <stdio.h>
#include <stdlib.h>
#include <systemd/sd-daemon.h>

#include "lib/base/base.h"
#include "lib/base/optional.h"

static_assert(SYSTEMD_FIRST_FD == SD_LISTEN_FDS_START, "as sd_listen_fds(3) says");

static struct optional libsystemd = { .soname = "libsystemd.so.0", .newest = "sd_listen_fds_with_names" };

/* Yields 0 without a service manager, as each of these functions would. So a job's agent never loads the library. */
#define CALL(name, ...) \
	(getenv("NOTIFY_SOCKET") && !systemd_obstacle() ? OPTIONAL_FUNCTION(libsystemd, name)(__VA_ARGS__) : 0)

const char *systemd_obstacle(void)
{
	return optional_load(&libsystemd);
}

void systemd_notify(const char *state)
{
	CALL(sd_notify, 0, state);
}

int systemd_store_fd(const char *name, int fd)
{
	char text[64];

	snprintf(text, sizeof(text), "FDSTORE=1\nFDNAME=%s", name);
	return CALL(sd_pid_notify_with_fds, 0, 0, text, &fd, 1);
}

int systemd_count_fds(void)
{
	int n = CALL(sd_listen_fds, 0);

	return MAX(n, 0);
}

int systemd_take_fds(char ***ret_names)
{
	int n = CALL(sd_listen_fds_with_names, 1, ret_names);

	return MAX(n, 0);
}
