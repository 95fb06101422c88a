/* SPDX-License-Identifier: Apache-2.0 */
/*
 * era_file_format: the bytes of the file that records the last era in which a voter may have voted
 * (agent/replication/voters/era.c). The file has two places that are written in turn. So if the power fails during a
 * write, the other place still has the previous entry.
 *
 * Pure.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_DISK_ERA_FILE_FORMAT_H
#define PAXSHM_TOOLS_PAXSHMD_DISK_ERA_FILE_FORMAT_H

#include <stddef.h>
#include <stdint.h>

#include "shm/voter_list.h"

#define ERA_ENTRY_BYTES 96u
#define ERA_FILE_PLACE 4096u /* the distance of the two places, so that no disk block holds both */
#define ERA_FILE_SIZE (2 * ERA_FILE_PLACE)

struct era_entry {
	uint64_t writes;          /* how often the file was written: the greater of two is the newer */
	uint64_t cluster;         /* hash of the cluster's name */
	uint64_t history;         /* 0: not known */
	uint64_t boot;            /* hash of the kernel's boot id when the entry was written */
	uint64_t machine;         /* hash of the machine's ids; 0: not known */
	struct voter_list voters; /* the current voters; empty in an entry of version 1 */
	uint64_t voters_hash;     /* only in an entry of version 1: a hash of the voters' ids */
	uint32_t host;
	uint32_t era; /* the last era in which this voter may have voted */
};

void era_file_encode(const struct era_entry *r, unsigned char ret[ERA_ENTRY_BYTES]);
bool era_file_decode(const unsigned char bytes[ERA_ENTRY_BYTES], struct era_entry *ret);

/* Decodes the newer of the valid entries in `file`, which may be truncated. Returns its place, 0 or 1, or -1 if there
 * is no valid entry. */
int era_file_newest(const unsigned char *file, size_t len, struct era_entry *ret);

#endif
