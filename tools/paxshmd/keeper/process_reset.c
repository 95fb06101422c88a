/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/keeper/process_reset.h"

#include <errno.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/compat.h"
#include "lib/process/program_start.h"
#include "tools/paxshmd/keeper/systemd.h"

/* Raises the soft limits to the hard limits. RLIMIT_FSIZE also applies to shared segments and to a log file, and
 * RLIMIT_CPU adds up as long as a daemon runs. */
static void raise_limits(void)
{
	static const int resources[] = { RLIMIT_NOFILE, RLIMIT_FSIZE, RLIMIT_CPU, RLIMIT_RTTIME };
	struct rlimit limit;

	for (size_t i = 0; i < ARRAY_LEN(resources); i++) {
		if (getrlimit(resources[i], &limit))
			continue;
		limit.rlim_cur = limit.rlim_max;
		setrlimit(resources[i], &limit);
	}
}

int process_reset(int last_kept_fd)
{
	sigset_t ours;
	int fd;

	/* Closes inherited descriptors. The standard ones are known to be open (lib/process/program_start.h), and those
	 * that systemd passes follow them. */
	compat_close_from(MAX(SYSTEMD_FIRST_FD + systemd_count_fds(), last_kept_fd + 1));
	raise_limits();
	/* Keeps the restrictions for group and others, and none for the owner. */
	umask(umask(0) & 077);
	/* Writes to a closed pipe, a file at its size limit, or a terminal from the background return an error
	 * instead of ending or stopping the process. */
	signal(SIGPIPE, SIG_IGN);
	signal(SIGXFSZ, SIG_IGN);
	signal(SIGTTOU, SIG_IGN);
	/* Linux queues a blocked signal even if it is ignored, so the keeper can log these. */
	program_warning_signals(&ours);
	sigaddset(&ours, SIGTERM);
	sigaddset(&ours, SIGINT);
	sigaddset(&ours, SIGHUP);
	sigprocmask(SIG_SETMASK, &ours, NULL);
	fd = signalfd(-1, &ours, SFD_CLOEXEC | SFD_NONBLOCK);
	return fd < 0 ? -errno : fd;
}
