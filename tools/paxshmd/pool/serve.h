/* SPDX-License-Identifier: Apache-2.0 */
/* serve: `paxctl serve`, which executes `paxshmd --serve` with its own arguments. See README.md in this directory. */
#ifndef PAXSHM_TOOLS_PAXSHMD_POOL_SERVE_H
#define PAXSHM_TOOLS_PAXSHMD_POOL_SERVE_H

/* argv[1] is the first argument behind --serve. Returns the exit status. */
int serve_main(int argc, char **argv);

#endif
