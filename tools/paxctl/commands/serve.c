/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl serve: becomes `paxshmd --serve`, which also reads the options: tools/paxshmd/serve. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/print.h"
#include "tools/paxctl/common/paxctl.h"
#include "tools/paxctl/job/launcher.h"

int command_serve(int argc, char **argv, struct common *common)
{
	char agent[PATH_MAX], *arguments[argc + 2];

	(void)common;
	if (!launcher_find_agent(agent))
		return EXIT_NOT_FOUND;
	arguments[0] = agent;
	arguments[1] = (char *)"--serve";
	memcpy(arguments + 2, argv + 1, (size_t)argc * sizeof(*argv));
	execv(agent, arguments);
	print_error("paxctl: cannot execute %s: %s\n", agent, strerror(errno));
	return EXIT_NOT_RUN;
}
