/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl run NAME -- CMD */
#include "tools/paxctl/starter/run_name.h"
#include "tools/paxctl/supervise/foreground.h"

int command_run(int argc, char **argv, struct common *common)
{
	struct lock_options options;
	struct run_caller caller = { 0 };

	run_options_parse(&options, argc, argv, common);
	pass_socket_on(common);
	join_pool_first(common, 0, &options.how.deadline_ns);
	(void)!start_paths_init(&caller.paths, NULL, NULL);
	exit_like(run_name(&options, &caller, argv[argc - 1]));
}
