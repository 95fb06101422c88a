/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl serve: becomes `paxshmd --serve`, which also reads the options: tools/paxshmd/pool/serve.c. */
#include <string.h>

#include "lib/base/print.h"
#include "lib/process/fork.h"
#include "tools/paxctl/common/paxctl.h"
#include "tools/paxctl/job/launcher.h"

int command_serve(int argc, char **argv, struct common *)
{
	const char *arguments[argc + 2];
	char agent[PATH_MAX];

	if (!launcher_find_agent(agent))
		return EXIT_NOT_FOUND;
	arguments[0] = agent;
	arguments[1] = "--serve";
	memcpy(arguments + 2, argv + 1, (size_t)argc * sizeof(*argv));
	print_error("paxctl: cannot execute %s: %s\n", agent, strerror(-exec_program(agent, arguments)));
	return EXIT_NOT_RUN;
}
