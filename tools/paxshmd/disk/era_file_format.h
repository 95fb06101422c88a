/* SPDX-License-Identifier: Apache-2.0 */
/*
 * era_file_format: what a voter keeps on disk: up to which era it may have voted (agent/replication/era.c). The file
 * has two places that are written in turn. So when the power goes while one is written, the other has what was there
 * before.
 *
 * Pure.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_DISK_ERA_FILE_FORMAT_H
#define PAXSHM_TOOLS_PAXSHMD_DISK_ERA_FILE_FORMAT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "shm/voter_list.h"

#define ERA_ENTRY_BYTES 96u
#define ERA_FILE_PLACE 4096u /* from one place to the next: no disk writes both at once */
#define ERA_FILE_SIZE (2 * ERA_FILE_PLACE)

struct era_entry {
	uint64_t writes;          /* how often the file was written: the greater of two is the newer */
	uint64_t cluster;         /* hash of its name */
	uint64_t history;         /* 0: not known */
	uint64_t boot;            /* hash of the boot in which it was written */
	uint64_t machine;         /* hash of what names the machine; 0: not known */
	struct voter_list voters; /* the current ones; n 0: the entry is of version 1, which has only … */
	uint64_t voters_hash;     /* … this of them */
	uint32_t host;
	uint32_t era; /* the last one in which this voter may have voted */
};

void era_file_encode(const struct era_entry *r, unsigned char ret[ERA_ENTRY_BYTES]);
bool era_file_decode(const unsigned char bytes[ERA_ENTRY_BYTES], struct era_entry *ret);

/* The newer of the valid entries in these bytes, which may be cut short: its place, 0 or 1; -1: there is none. */
int era_file_newest(const unsigned char *file, size_t len, struct era_entry *ret);

#endif
