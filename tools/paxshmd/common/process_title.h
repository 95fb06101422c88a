/* SPDX-License-Identifier: Apache-2.0 */
/* process_title: gives a forked child a command line of its own, so that `ps -f` tells it from its parent. */
#ifndef PAXSHM_TOOLS_PAXSHMD_COMMON_PROCESS_TITLE_H
#define PAXSHM_TOOLS_PAXSHMD_COMMON_PROCESS_TITLE_H

/* Call it before any argument is read: it points argv[] to copies, because a title overwrites the originals. */
void process_title_init(int argc, char **argv);

/* Shows "paxshmd: ROLE", cut to the length of the original command line. The environment stays readable. */
void process_title_set(const char *role);
void process_title_set_line(const char *line); /* the same without the prefix */

#endif
