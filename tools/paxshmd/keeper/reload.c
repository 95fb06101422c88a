/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/keeper/reload.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>

#include "lib/base/base.h"
#include "lib/process/process_stat.h"
#include "tools/common/config_state.h"

#define LOOK_MS 20
#define LOOKS (120 * 1000 / LOOK_MS) /* the keeper may wait for a name server */

static bool is_same_file(const char *a, const char *b)
{
	struct stat x, y;

	return !stat(a, &x) && !stat(b, &y) && x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

int reload_keeper(pid_t keeper, const struct config *c, char *why)
{
	struct config_state before, now;
	struct process_stat process;
	bool reports = c && config_state_read(c->socket, &before) && process_stat(before.keeper, &process);

	if (!process_stat(keeper, &process) || !strstr(process.name, "paxshmd"))
		return because(why, -ESRCH, "no paxshmd has the pid %d", (int)keeper);
	if (reports && before.keeper != keeper)
		return because(why, -ESRCH, "the keeper of %s has the pid %d", c->socket, (int)before.keeper);
	if (reports && before.file.path[0] && !is_same_file(before.file.path, c->file))
		return because(why, -EINVAL, "that paxshmd reads %.300s, and not this file", before.file.path);
	if (kill(keeper, SIGHUP))
		return because(why, -errno, "cannot signal process %d: %s", (int)keeper, strerror(errno));
	if (!c)
		return -EINVAL;
	if (!reports)
		return because(why, -ENOENT, "no paxshmd reports its configuration at %s; a new socket needs a restart",
			       c->socket);
	for (unsigned i = 0; i < LOOKS && config_state_read(c->socket, &now) && kill(keeper, 0) == 0; i++) {
		if (now.reloads != before.reloads)
			return now.refused[0] ? because(why, -EINVAL, "%s", now.refused) : 0;
		poll(NULL, 0, LOOK_MS);
	}
	return because(why, -ETIMEDOUT, "process %d has not completed the reload: see its log", (int)keeper);
}
