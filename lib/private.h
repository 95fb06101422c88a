/* SPDX-License-Identifier: Apache-2.0 */
/*
 * private: what paxctl and the Python package need beyond paxshm.h. It is not installed, and may change with any
 * release. libpaxshm.a has these functions; libpaxshm.so does not export them.
 */
#ifndef PAXSHM_LIB_PRIVATE_H
#define PAXSHM_LIB_PRIVATE_H

#include "lib/base/reason.h"
#include "lib/paxshm.h"
#include "shm/session/role_flags.h"
#include "shm/state/loss_key.h"
#include "shm/voter_failure.h"

/* These flags of paxshm_open() also apply to paxshm_group_open() and paxshm_spaces(). */
#define OPEN_EXPLAINS_WAITS (1u << 29)  /* a long wait in a pool prints more causes: lib/session/wait_notice.h */
#define OPEN_FOR_FILES (1u << 25)       /* return the session that serves the keys of files: lib/session/files.h */
#define OPEN_FOR_VALUES (1u << 24)      /* the session serves all keys itself, as it does for values */
#define OPEN_NO_DEFAULT_POOL (1u << 23) /* fail instead of using the default pool */
/* The caller locks nothing but files, so without a usable home it may get an agent of its own. */
#define OPEN_ONLY_FILES (1u << 22)

/* Flags of struct paxshm_acquire. The first is also one of struct paxshm_find. */
#define ACQUIRE_OUTWAITS_MISSING (1u << 27) /* see lib/session/missing_holder.h */
/* The host returns this shared lock as soon as it is released. Otherwise the next writer would depend on every host
 * that has looked for a marker (lib/once/once.c), and their shares would fill the lock table. */
#define ACQUIRE_ONLY_LOOKS (1u << 28)
/* The caller holds another hard link to this file, and will release that one last (lib/file_lock/link_key.h). */
#define ACQUIRE_HOLDS_OTHER_LINK (1u << 21)

#pragma GCC visibility push(default)

/* Joins the pool that paxshm_open() would use, without opening a session. Returns 1, 0 if there is none to join, or
 * as paxshm_open(). */
int paxshm_join_first(const struct paxshm_options *options);

/* Adds the SESSION_ flags `set` to the role of the session and of its session for files, and removes `clear`. It does
 * not wait: the agent learns of it before the session's next request, and before the session ends. */
void paxshm_declare(paxshm_session *s, uint32_t set, uint32_t clear);

/* Lets this plain key refresh the file of its name (lib/file_lock/file_cache.h), even if it is no absolute path. */
void paxshm_take_for_path(const char *key);

/* Calls file_system_renounce_posix_locks() in the library's own copy of lib/file. */
void paxshm_renounce_posix_locks(void);

/* Finds the session that serves the files of `s`, and opens it as files_enter() does. It belongs to `s`, and its
 * handles may be mixed with those of `s` in paxshm_lock_many(). A private job, or one without a home, gets `s`. */
int paxshm_files_session(paxshm_session *s, uint64_t *deadline_ns, paxshm_session **ret);

/* As voter_failure_read(), for this session alone. It makes no system call, so no file server can block it. */
enum reason paxshm_voter_failure(const paxshm_session *s, char ret[VOTER_FAILURE_BYTES]);

/* Returns whether a pool's voter has reported that this host is suspended inside a lock, and so keeps it. */
bool paxshm_host_is_suspended(const paxshm_session *s, uint32_t host_id);

/* Writes the batch job of a pool's host, or "" if it has none or that is unknown. */
void paxshm_job_of_host(const paxshm_session *s, uint32_t host_id, char ret[PAXSHM_JOB_BYTES]);

/* Has the agent start its starter if that runs only on demand (lib/names/starter_demand.h), and waits for it. A
 * `deadline_ns` of 0 means no deadline. */
void paxshm_await_starter(paxshm_session *s, uint64_t deadline_ns);

/* Returns the reason for which paxshm_open_reason() has the text. */
enum reason paxshm_open_refusal(void);
/* Returns why this thread was last refused the lock of a file. paxshm_strerror(-EHOSTDOWN) has the text. */
enum reason paxshm_file_refusal(void);

/* A thread calls this hook once, after it has waited ten seconds for a lock or a permit whose holders are not known to
 * be silent (lib/session/wait_notice.h). It may make calls on `s`. It returns whether it has reported a suspension. */
typedef bool long_wait_hook(paxshm_session *s, const void *key, size_t len);
void paxshm_on_long_wait(long_wait_hook *hook);

#pragma GCC visibility pop

#endif
