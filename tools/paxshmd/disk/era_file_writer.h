/* SPDX-License-Identifier: Apache-2.0 */
/*
 * era_file_writer: writes the era file of this voter for the agent. A disk may take seconds, or never answer, and a
 * process that waits for one cannot even be killed: so a child does it, and the agent goes on.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_DISK_ERA_FILE_WRITER_H
#define PAXSHM_TOOLS_PAXSHMD_DISK_ERA_FILE_WRITER_H

#include "tools/paxshmd/agent.h"
#include "tools/paxshmd/disk/era_file.h"

struct era_file_writer {
	const struct config *config;
	struct era_entry record; /* that is being written */
	char path[PATH_MAX];     /* "": this host keeps no era file */
	int fd;                  /* pipe from the child; -1: none runs */
	int child;
};

/* Only voters of a cluster keep an era file, and hosts that were or shall be voters. `is_new`: agent state begins now,
 * and has to know what the disk says of earlier ones. */
struct agent_era_file era_file_writer_begin(struct era_file_writer *s, const struct config *c, bool is_new,
					    uint64_t boot_ns);

/* Starts to write it, behind the founding mark if that is missing. 0: era_file_writer_fd() becomes readable when it is
 * done; or -errno. One at a time. */
int era_file_writer_write(struct era_file_writer *s, uint32_t era, uint64_t history, const struct voter_list *voters);
int era_file_writer_fd(const struct era_file_writer *s);
int era_file_writer_finish(struct era_file_writer *s); /* 0: it is on disk; or -errno */

#endif
