/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl version: of paxctl, and of the library that it was linked with. */

#include "lib/base/print.h"
#include "lib/base/version.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/common/paxctl.h"

int command_version(int argc, char **argv, struct common *common)
{
	static const struct argp argp = {
		.parser = parse_no_argument,
		.doc = "Prints the version of paxctl and of the library.",
		.children = common_json_children,
	};
	command_parse(&argp, argc, argv, common);
	if (common->json)
		return json_print(json_pack("{s:s, s:s}", "paxctl", PAXSHM_VERSION, "libpaxshm", paxshm_version()));
	print("paxctl %s, libpaxshm %s\n", PAXSHM_VERSION, paxshm_version());
	return 0;
}
