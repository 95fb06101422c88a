/* SPDX-License-Identifier: Apache-2.0 */
/* space_main: `paxshmd --space NAME`, the keeper of one space. Only the site's keeper starts it (space_keepers.h). */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_KEEPER_SPACE_MAIN_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_KEEPER_SPACE_MAIN_H

/* Returns the exit status, as keeper_run() does. `name` is for the log. */
int space_main(const char *name);

#endif
