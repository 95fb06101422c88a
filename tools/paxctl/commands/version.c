/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl version: prints the versions of paxctl and its library, and the optional parts of the build. */

#include "lib/base/print.h"
#include "lib/base/version.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/common/paxctl.h"

/* The Makefile defines FEATURES as words without quotes, such as +json -rdma. */
#define EXPANDED(words) VERSION_TEXT(words)

int command_version(int argc, char **argv, struct common *common)
{
	static const struct argp argp = {
		.parser = parse_no_argument,
		.doc = "Prints the version of paxctl and of the library, and the optional parts of the build.",
		.children = common_json_children,
	};
	command_parse(&argp, argc, argv, common);
	if (common->json)
		return json_print(json_pack("{s:s, s:s, s:s}", "paxctl", PAXSHM_VERSION, "libpaxshm", paxshm_version(),
					    "features", EXPANDED(FEATURES)));
	print("paxctl %s, libpaxshm %s\n", PAXSHM_VERSION, paxshm_version());
	if (fflush(stdout) == 0) /* Standard output has only that line, because scripts parse it. */
		print_error("features: %s\n", EXPANDED(FEATURES));
	return 0;
}
