/* SPDX-License-Identifier: Apache-2.0 */
/*
 * range_lock: excludes the holders of one file's lock that use different lock services. All that they share is the file
 * system, so each takes byte-range locks on every shared lock file above the file (tree.h). docs/dev/protocol.md has
 * the ranges. Holders of one service never conflict here, because their service has decided between them. So a frozen
 * holder delays nobody of its own service.
 *
 * Where the kernel's locks do not reach all nodes, an exclusive holder creates a holder file beside the shared lock
 * file. That of a killed holder stays until its service has held the lock again, or somebody removes it.
 *
 * Each call may wait for the file server, and for some seconds for a lock daemon, but never for a holder.
 *
 * Used by: the acquire and release of a file's lock, and pool_file.c.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_HIDDEN_RANGE_LOCK_H
#define PAXSHM_LIB_FILE_LOCK_HIDDEN_RANGE_LOCK_H

#include "lib/file_lock/hidden/hidden_file.h"
#include "lib/file/lock_service.h"

#define SHARED_LOCK_FILE ".paxshm-locks"
#define RANGE_LOCK_NO_USER ((uid_t)-1)

/* The answer of pool_file_decide(). */
enum range_need {
	RANGE_NEEDLESS,
	RANGE_UNMARKED,    /* the same, but there is no top, so no hidden file protects the file */
	RANGE_ON_EXISTING, /* on the shared lock files that exist, and on one that a locked directory needs (tree.h) */
	RANGE_ON_TOP,      /* on those, and on that of the top, which is created if it is missing */
};

struct range_request {
	const char *path; /* resolved */
	struct lock_service service;
	enum range_need need;
	bool is_shared;
	bool only_tests; /* with is_shared: it takes and writes nothing, and fails for any other service's holder */
	unsigned permits, permit; /* a semaphore's limit, and the number of this holder's permit; otherwise 0 */
	bool is_look_of_once;     /* ACQUIRE_ONLY_LOOKS */
};

struct range_lock {               /* zeros: nothing is held */
	struct range_hold *holds; /* one for each shared lock file */
	uint64_t stamp; /* differs from that of the file's previous acquire if another service may have held it since */
};

struct range_obstacle {
	uid_t user;          /* of the other service's holder, if it is known. It is good for messages only */
	bool is_holder_file; /* it may be a killed holder's, so `why` ends with the command that removes it */
	char why[HIDDEN_WHY_BYTES];
};

/* Returns 0, or takes nothing and returns:
 *   -EBUSY      Another service holds the lock or is trying to. Two that try at once may both fail, so repeat the call
 *               after a random pause. `obstacle` describes the holder.
 *   -ENOLCK     The service is a job without a home, and can take no byte-range lock that reaches other nodes.
 *   -EHOSTDOWN  Nothing can exclude the other services. obstacle->why has the reason and the remedy.
 *   -EIO        The file system has failed for some seconds, in which the call has tried again.
 *   another error of the file system.
 * To convert a lock to a shared one, acquire that first and then release the old one. */
int range_lock_acquire(const struct range_request *request, struct range_lock *ret, struct range_obstacle *obstacle);

/* Returns false if the lock was lost: another service has acquired it exclusively meanwhile. Lustre cannot tell. */
bool range_lock_is_held(const struct range_lock *lock);

/* Call it after the write-back. Returns as range_lock_is_held().
 * Without `is_valid`, the holder's own service may have passed the lock on, so a holder file stays for the successor.
 * It keeps the stamp. In a forked child, which inherits no lock, it only frees memory. */
bool range_lock_release(struct range_lock *lock, bool is_valid);

#endif
