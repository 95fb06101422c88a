/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/keeper/program.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tools/paxshmd/config/config.h"
#include "tools/paxshmd/common/log.h"

#define OWN "/proc/self/exe" /* the running program, even if its path is gone or names another file */

int program_find(struct program *ret, char *why)
{
	ssize_t n = readlink(OWN, ret->path, sizeof(ret->path) - 1);

	if (n < 0)
		return because(why, -errno, "cannot read " OWN ": %s; is /proc mounted?", strerror(errno));
	ret->path[n] = 0;
	ret->own = false;
	return 0;
}

const char *program_file(const struct program *p)
{
	return p->own ? OWN : p->path;
}

bool program_fall_back(struct program *p)
{
	struct stat own, there;

	if (p->own || stat(OWN, &own) ||
	    (!stat(p->path, &there) && there.st_ino == own.st_ino && there.st_dev == own.st_dev))
		return false;
	p->own = true;
	log_line(LOG_WARNING,
		 "event=agent.foreign file=%s text=\"this file was updated, and the new version cannot take over from "
		 "the running one. New agents keep using the old version; to switch to the new version, restart "
		 "paxshmd on all hosts together (see OPERATION in paxshmd(8))\"",
		 log_quote(p->path));
	return true;
}
