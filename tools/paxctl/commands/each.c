/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl each LIST OUTPUT [-- CMD]: a worker of lib/each/each.h, or the report of how far the work is. */
#include "lib/base/print.h"
#include "tools/paxctl/each/item_list.h"
#include "tools/paxctl/each/report.h"
#include "tools/paxctl/each/worker.h"

static int run(struct each_options *options, const struct item_list *list)
{
	const struct once_options *once = &options->lock.once;
	char *const *argv = options->lock.argv;
	struct paxshm_each_options how = { .size = sizeof(how),
					   .flags = options->leaves ? PAXSHM_EACH_LEAVE : 0,
					   .items = list->items,
					   .n_items = list->n_items,
					   .output = options->output,
					   .inputs = once->inputs.paths,
					   .n_inputs = once->inputs.n_paths,
					   .stamp = once->inputs.stamp,
					   .max_failures = options->max_failures };
	paxshm_each *each;
	int rc = paxshm_each_new(&how, argv ? once_options_mode(once, argv) : once->mode, &each);

	if (rc < 0) {
		print_error("paxctl: %s\n", paxshm_open_reason());
		return exit_status(rc);
	}
	if (argv)
		return worker_run(each, options);
	int status = report_states(each, options);

	(void)paxshm_each_close(each);
	return status;
}

int command_each(int argc, char **argv, struct common *common)
{
	static struct each_options options;
	static struct item_list list;

	each_options_parse(&options, argc, argv, common);
	common->is_for_files = common->locks_only_files = true;
	int status = item_list_read(&list, options.list, options.has_nuls);

	if (status == 0)
		status = run(&options, &list);
	item_list_release(&list);
	return status;
}
