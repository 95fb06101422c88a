/* SPDX-License-Identifier: Apache-2.0 */
/*
 * as-rhel8 COMMAND...: runs a command behind the filter that answers as the kernel of RHEL 8.10 (old_kernel.h).
 * as-rhel8 --backports: prints the system calls after Linux 4.18 that the filter allows, by number.
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "tests/cluster/rigs/old_kernel.h"

int main(int argc, char **argv)
{
	if (argc < 2) {
		fputs("usage: as-rhel8 COMMAND... | --backports\n", stderr);
		return 64;
	}
	if (!strcmp(argv[1], "--backports")) {
		for (const uint32_t *call = old_kernel_backports; *call; call++)
			printf("%u\n", *call);
		return 0;
	}
	old_kernel_begin(RED_HAT_4_18);
	execvp(argv[1], argv + 1);
	perror(argv[1]);
	return 127;
}
