/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/spaces/keeper/space_main.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sysexits.h>
#include <unistd.h>

#include "lib/base/print.h"
#include "tools/paxshmd/common/core_dump.h"
#include "tools/paxshmd/common/log.h"
#include "tools/paxshmd/disk/era_file.h"
#include "tools/paxshmd/keeper/keeper.h"

/* Returns how many descriptors came with the message; 0: another message came, or none. */
static unsigned receive(enum ipc_kind kind, struct ipc_message *ret, int fds[IPC_FDS_MAX])
{
	unsigned n;

	return keeper_ipc_receive(IPC_FD, true, ret, fds, &n) > 0 && ret->kind == kind ? n : 0;
}

/* Removes the era file of a host that was a voter when the space was removed, and is none now. The file lists the
 * voters of that time, who could begin an era beside that of the current voters. The ledger has kept the file's era. */
static void remove_era_file(const struct config *c)
{
	char path[PATH_MAX];
	struct era_entry self;

	if (!era_file_begin(c, &self, path))
		unlink(path);
}

int space_main(const char *name)
{
	static struct config config; /* large */
	struct keeper_space space = { .store = FDSTORE_NONE };
	struct ipc_message m;
	int fds[IPC_FDS_MAX];
	char why[CONFIG_WHY];
	unsigned n;

	core_dump_disable();
	unsetenv("NOTIFY_SOCKET"); /* only the site's keeper notifies systemd */
	fcntl(IPC_FD, F_SETFD, FD_CLOEXEC);
	if (!receive(IPC_CONFIG, &m, fds) || config_from_segment(&config, fds[0]) ||
	    !(n = receive(IPC_SPACE, &m, fds))) {
		print_error("paxshmd: --space is for the site's keeper, of a matching version; programs choose a "
			    "space with PAXSHM_SPACE\n");
		return EX_USAGE;
	}
	space.channel = fds[0];
	space.gone_ns = m.gone_ns;
	if (n == 3)
		space.store = (struct fdstore){ .in = fds[1], .out = fds[2] };
	log_set_space(name);
	if (m.was_removed && config.hosts[config.self].role != HOST_VOTER)
		remove_era_file(&config);
	return keeper_run(&config,
			  &(struct keeper_options){ .bootstrap = m.bootstrap,
						    .reread = keeper_receive_config,
						    .peer_fd = -1,
						    .parent_fd = IPC_FD,
						    .space = &space },
			  why);
}
