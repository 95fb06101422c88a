/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ownership: which process may run a pool's voter, and until when. README.md has the rules, and why they are safe.
 *
 * A pure step function. The caller carries out one task at a time, and passes its result to the next step.
 *
 *   WATCHING --the same name for the notice time, or no owner--> TAKING --renamed--> OWNING --told to end--> FREEING
 *       `--the owner is alive--> end <--another was first----------'                  `--the file is gone--> LOST
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_POOL_OWNERSHIP_H
#define PAXSHM_TOOLS_PAXSHMD_POOL_OWNERSHIP_H

#include "lib/base/base.h"

#define OWNERSHIP_RENAME_NS (500 * NS_PER_MS)
#define OWNERSHIP_NOTICE_S 2u /* a successor waits so long for the owner file to change */
#define OWNERSHIP_NOTICE_NS (OWNERSHIP_NOTICE_S * NS_PER_S)

/* The name of the owner file. */
struct owner_name {
	uint64_t owner;   /* random; 0: none */
	uint64_t count;   /* rises with each rename */
	uint64_t journal; /* its number */
	uint64_t slot;    /* the journal has at least this one */
};

enum ownership_task {
	OWNERSHIP_LIST,   /* gives the name. -ENOENT: the directory is gone; -EAGAIN: it shows no name */
	OWNERSHIP_RENAME, /* `name` to `next`. After an error the rename may have happened, or may still happen */
	OWNERSHIP_SYNC,   /* the owner file's directory */
	OWNERSHIP_ROSTER, /* read it. -ECANCELED: it is not of this cluster any more */
	OWNERSHIP_GRANT,  /* tell the voter `name` and `limit_ns`; start it first, if it does not run */
	OWNERSHIP_WAIT,   /* until `wake_ns`, or a report of the voter. -ECANCELED: this process is to end */
	OWNERSHIP_STOP,   /* the voter, and wait until it has exited */
	OWNERSHIP_END,    /* with `error` */
};

struct ownership_result {
	uint64_t now_ns; /* CLOCK_BOOTTIME, read after the task */
	int error;
	struct owner_name name; /* LIST: as listed. WAIT and STOP: journal and slot, if the voter has reported them */
};

struct ownership {
	enum ownership_task task;
	struct owner_name name, next;
	uint64_t limit_ns, wake_ns;
	int error; /* why the pool could not be taken; 0: it has another owner, or this process had it */

	enum { OWNERSHIP_WATCHING, OWNERSHIP_TAKING, OWNERSHIP_OWNING, OWNERSHIP_FREEING, OWNERSHIP_LOST } state;
	uint64_t self;
	uint32_t drift_ppm;
	uint64_t seen_ns;           /* WATCHING: when `name` was first seen */
	uint64_t begun_ns;          /* of the first call of the last rename */
	uint64_t journal, slot;     /* the voter's last report */
	bool is_journal_name_dirty; /* the owner file names a journal that its directory on disk may not */
};

/* `self`: random, not 0. `drift_ppm`: the bound of net/paxos/drift.h. `slot`: one that the pool is known to have announced. Sets
 * the first task. */
void ownership_init(struct ownership *o, uint64_t self, uint32_t drift_ppm, uint64_t slot);
void ownership_step(struct ownership *o, const struct ownership_result *result);

#endif
