/* SPDX-License-Identifier: Apache-2.0 */
/*
 * range_lock: excludes the holders of one file's lock that use different lock services. All that they share is the file
 * system, so each takes byte-range locks on every shared lock file above the file, and creates one if none serves it.
 * ../README.md has the rules. Holders of one service never conflict here, because their service has decided between
 * them. So a frozen holder delays nobody of its own service.
 *
 * Each call may wait for the file server, and for some seconds for a lock daemon, but never for a holder.
 *
 * Used by: the acquire and release of a file's lock, and paxctl, which names the holders of other services.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_HIDDEN_RANGE_LOCK_H
#define PAXSHM_LIB_FILE_LOCK_HIDDEN_RANGE_LOCK_H

#include "lib/file_lock/hidden/lock_file.h"

struct range_lock {               /* zeros: nothing is held */
	struct range_hold *holds; /* one for each shared lock file, or one of directory_hold.h */
	uint64_t stamp; /* differs from that of the file's previous acquire if another service may have held it since */
};

/* Returns 0, even if there is no shared lock file and this user has no place for one. Otherwise it takes nothing, and
 * returns:
 *   -EBUSY      Another service holds the lock, is trying to, or has waited longer. Two that try at once may both
 *               fail, so repeat the call after turn_pause_ns(). `obstacle` describes the holder.
 *   -ENOLCK     The service is a job without a home, and can take no byte-range lock that reaches other nodes.
 *   -EHOSTDOWN  Nothing can exclude the other services. obstacle->why has the reason and the remedy.
 *   -EIO        The file system has failed for some seconds, in which the call has tried again.
 *   another error of the file system. */
int range_lock_acquire(const struct range_request *request, struct range_lock *ret, struct range_obstacle *obstacle);

/* Replaces a held lock with the requested one, without a gap. Returns as range_lock_acquire(), and keeps the old lock
 * after an error. `is_valid` is as for range_lock_release(). */
int range_lock_renew(const struct range_request *request, struct range_lock *lock, bool is_valid,
		     struct range_obstacle *obstacle);

/* Returns false if the holder has found no shared lock file, and could create none. */
bool range_lock_has_lock_file(const struct range_lock *lock);

/* Returns false if the lock was lost: another service has acquired it exclusively meanwhile. Lustre cannot tell. */
bool range_lock_is_held(const struct range_lock *lock);

/* Call it after the write-back. Returns as range_lock_is_held().
 * Without `is_valid`, the holder's own service may have passed the lock on, so a holder file stays for the successor.
 * It keeps the stamp. In a forked child, which inherits no lock, it only frees memory. */
bool range_lock_release(struct range_lock *lock, bool is_valid);

#endif
