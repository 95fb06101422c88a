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
	struct era_entry record; /* the entry that is being written */
	char path[PATH_MAX];     /* "": this host keeps no era file */
	int fd;                  /* pipe from the child; -1: none runs */
	int child;
};

/* Prepares the writer, and returns what the era file says. Only hosts that are, were or shall be voters of a cluster
 * keep that file. `is_new` means that new agent state begins, which must learn from the disk what earlier states
 * did. */
struct agent_era_file era_file_writer_begin(struct era_file_writer *s, const struct config *c, bool is_new,
					    uint64_t boot_ns);

/* Starts a child that writes the era file, after the founding mark if that is missing. Returns 0, and
 * era_file_writer_fd() becomes readable when the child is done; or -errno. Only one write may run at a time. */
int era_file_writer_write(struct era_file_writer *s, uint32_t era, uint64_t history, const struct voter_list *voters);
int era_file_writer_fd(const struct era_file_writer *s);
int era_file_writer_finish(struct era_file_writer *s); /* returns 0 if the entry is on disk, or -errno */

#endif
