/* SPDX-License-Identifier: Apache-2.0 */
/*
 * paxshm: cluster-wide locks, names and messages for processes.
 *
 *	paxshm_session *s;
 *	uint64_t token;
 *	int rc = paxshm_open(&s, NULL);
 *	if (rc == 0 && (rc = paxshm_lock(s, "results.h5")) == 0) {
 *		paxshm_token(s, "results.h5", &token);     // pass it to whatever you write to
 *		...                                        // no other process of the cluster is here
 *		rc = paxshm_unlock(s, "results.h5");       // -ESTALE: the lock was lost meanwhile
 *	}
 *	if (rc < 0) fprintf(stderr, "%s\n", paxshm_strerror(rc));
 *
 * Return values: 0 or a count, else a negative errno, which paxshm_strerror() describes. Output parameters (ret_...)
 * are untouched on failure unless stated otherwise.
 * Deadlines: absolute CLOCK_MONOTONIC nanoseconds, 0: none. paxshm_deadline_ms(500) is half a second from now.
 * Keys: 1 to 255 arbitrary bytes. An empty key is -EINVAL, a longer one -ENAMETOOLONG.
 * Structures begin with their size: initialise each one with PAXSHM_INIT before you pass it in. A size that is 0 or
 * less than that of this library's structure is -EINVAL, and so is a NULL where none is allowed.
 * Threads: every function may be called from any thread unless stated otherwise. No call may be ended by
 * pthread_cancel(3) or longjmp(3).
 * Signals: only paxshm_cancel() is async-signal-safe. A signal ends a call only in a session opened with
 * PAXSHM_INTERRUPTIBLE.
 * fork(): a session belongs to the process that opened it. In a forked child every call on the session or its handles
 * returns -EPERM and has no effect, paxshm_close() included; open a new session there. A child that shares its
 * parent's memory (vfork, CLONE_VM) is not recognised as a child: do not use the session there.
 *
 * Every call on a session can return -EINVAL (NULL) and -EPERM (forked child); the lists below leave these two out.
 */
#ifndef PAXSHM_H
#define PAXSHM_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>
#include <sys/uio.h>

#ifdef __cplusplus
extern "C" {
#endif

#if defined(__GNUC__)
#pragma GCC visibility push(default)
#define PAXSHM_MUST_CHECK __attribute__((warn_unused_result))
#else
#define PAXSHM_MUST_CHECK
#endif

#define PAXSHM_VERSION_MAJOR 0
#define PAXSHM_VERSION_MINOR 1
#define PAXSHM_VERSION_PATCH 0

#define PAXSHM_KEY_MAX 255
#define PAXSHM_NAME_BYTES 64    /* of cluster, space and host names, including the NUL */
#define PAXSHM_PROGRAM_BYTES 16 /* of a program's name, including the NUL */
#define PAXSHM_CALLS_MAX 256    /* calls of one session that may wait at once; one more returns -ENOSPC */
#define PAXSHM_NO_QUORUM (-101) /* no majority of the voters can be reached: another name for -ENETUNREACH */

typedef struct paxshm_session paxshm_session;         /* a connection to this host's agent */
typedef struct paxshm_lock_handle paxshm_lock_handle; /* a session's reference to one lock */

/* Sets the size of a structure and zeroes the rest: struct paxshm_acquire how = PAXSHM_INIT(how); C++11 or newer. */
#ifndef __cplusplus
#define PAXSHM_INIT(x) \
	{ \
		.size = (uint32_t)sizeof(x) \
	}
#else
#define PAXSHM_INIT(x) paxshm_fresh<decltype(x)>::make()
extern "C++" {
template <typename T> struct paxshm_fresh {
	static T make()
	{
		T fresh = T();
		fresh.size = static_cast<uint32_t>(sizeof(T));
		return fresh;
	}
};
template <typename T> struct paxshm_fresh<const T> : paxshm_fresh<T> {
};
}
#endif

/* ---- processes ---- */

/* A process. Its start time tells it from a later process with the same pid. */
struct paxshm_who {
	uint32_t size;
	uint32_t host_id;             /* 1 and up; 0: this structure names nobody */
	char host[PAXSHM_NAME_BYTES]; /* "": not known here */
	uint32_t pid;                 /* 0: only the host is known; it did not name the process in time */
	uint32_t session;             /* slot of the session on that host; 0: not known */
	uint64_t start_time;          /* clock ticks since that host's boot (/proc/PID/stat, field 22) */
	/* of a lock's holder: the token of its acquisition; of a program behind a name: of its start; 0: not known */
	uint64_t token;
	uint64_t since_ns; /* when it acquired the lock or began to wait, CLOCK_MONOTONIC; 0: not known (another host).
					     * For display: up to a second early for an exclusive holder, because an acquire without
					     * the agent reads no exact clock; late by one clock tick at most */
	/* /proc/PID/comm when the session was opened, or of an adopted process; any bytes; "": not known */
	char program[PAXSHM_PROGRAM_BYTES];
};

/* ---- sessions ----
 *
 * When a session is closed or its process ends, all its locks are released.
 *
 * If the agent dies, its parent (the keeper) starts another one, which continues with the same sessions and locks.
 * Calls that need the agent wait until then; they also wait while it is stopped (SIGSTOP). An agent that hangs is
 * replaced. Everything else works without an agent as long as the host's lease lasts: acquiring locks that this host
 * has, releases, checks and all calls that only read.
 * If the keeper ends as well, or the program closes the session's descriptors, the session is over: its calls return
 * -ENOTCONN, its locks -ESTALE. Close it and open another.
 */

/* Called when an acquire with PAXSHM_FAIL finds no quorum. The library holds no mutex of its own meanwhile. The
 * handler need not return; if it does, the acquire returns -ENETUNREACH. `message` is one line without a newline; it
 * belongs to the library and is valid until the handler returns. */
typedef void paxshm_fatal_handler(paxshm_session *s, int rc, const char *message, void *context);

/* options.flags */
#define PAXSHM_KEEP_LIFE 1u /* keep a descriptor for paxshm_life_fd() */
/* if all sessions of this host are in use, wait for one until deadline_ns, first come first served */
#define PAXSHM_WAIT 2u
#define PAXSHM_LOOK \
	4u /* read-only: acquires and other changes return -EACCES. Admitted even if all sessions of this host are in
			     * use; then the session ends with the agent, and paxshm_holder() names other hosts, but not their processes */
/* A waiting call returns -EINTR after a signal handler has run: for languages such as Python, which run their own
 * handlers only when the call has returned. Does not apply to releases, paxshm_adopt() and paxshm_close(). If the
 * grant came first, the acquire succeeds. */
#define PAXSHM_INTERRUPTIBLE 8u

/* Strings are used only during the call; NULL and "" both mean "not given". */
struct paxshm_options {
	uint32_t size;
	uint32_t flags;            /* PAXSHM_KEEP_LIFE, PAXSHM_WAIT, PAXSHM_LOOK, PAXSHM_INTERRUPTIBLE */
	const char *socket;        /* NULL: PAXSHM_SOCKET, else the default paths listed in paxshm_open(3) */
	const char *cluster;       /* refuse the agent of any other cluster; NULL: PAXSHM_CLUSTER, else accept any */
	const char *space;         /* NULL: PAXSHM_SPACE, else "default": the only one in this version */
	uint32_t agent_timeout_ms; /* how long to wait for an agent that should answer at once; 0: 10,000 */
	uint32_t spare;
	paxshm_fatal_handler *fatal; /* NULL: write a line to standard error and abort() */
	void *fatal_context;         /* passed to it */
	uint64_t deadline_ns;        /* with PAXSHM_WAIT: absolute CLOCK_MONOTONIC, 0: none */
};

/* Opens a session with this host's agent. options NULL: defaults. The caller closes *ret_session with paxshm_close().
 * Without a socket in the options or the environment, the first default path that admits this process is used. A
 * set-user-ID program ignores the environment.
 *   -ECONNREFUSED  no agent is running
 *   -ENOTCONN      the agent did not accept or answer within agent_timeout_ms
 *   -EPROTO        versions of library and agent do not match, or the socket is not an agent's
 *   -EINVAL        the agent serves another cluster or space; a size is not set; unknown flags
 *   -EACCES        no permission for the socket or its directory
 *   -EPERM         refused by the agent, for instance because this process is in another PID or time namespace
 *   -ENAMETOOLONG  the socket's path or a name
 *   -ENOSPC, -ENOMEM, -EMFILE, -ENFILE  no session of this host, memory or descriptor is left
 *   -ETIMEDOUT     with PAXSHM_WAIT: all sessions were in use until deadline_ns
 *   -EINTR         with PAXSHM_INTERRUPTIBLE
 * paxshm_open_reason() says exactly what was wrong. */
int paxshm_open(paxshm_session **ret_session, const struct paxshm_options *options) PAXSHM_MUST_CHECK;

/* Why this thread's last paxshm_open() failed: one line to show to a person, "" after a success. Never NULL. The
 * string belongs to the library and is valid until this thread's next paxshm_open(). */
const char *paxshm_open_reason(void);

/* Ends the session: releases its locks, and frees it and its handles. No other thread may be in a call on the
 * session, or use it or its handles afterwards. Returns 0 even if the agent does not confirm within a second: the
 * request is then in shared memory, and the agent carries it out when it is back. -EPERM in a forked child: nothing
 * is freed there. */
int paxshm_close(paxshm_session *s);

/* Makes every call of this session that is waiting return -ECANCELED; later calls are not affected. If the grant came
 * first, the acquire succeeds. Does not apply to releases and paxshm_close(). Async-signal-safe, and safe from any
 * thread. Returns 0. */
int paxshm_cancel(paxshm_session *s);

/* Ties the session to a second process, `pidfd` (pidfd_open(2)): its locks are released only when both processes have
 * ended or the session is closed. Others then see the adopted process as the holder, with the name of the program
 * that it runs (of several, the last adopted one that still runs). pidfd stays the caller's. Waits for the agent to
 * confirm.
 *   -EBADF     not a pidfd
 *   -ESRCH     that process has ended already
 *   -EPERM     a process of another user
 *   -ENOTCONN  the session is over, or the agent did not answer within agent_timeout_ms and may or may not have
 *              adopted the process
 *   -EMFILE and other errors of the agent */
int paxshm_adopt(paxshm_session *s, int pidfd) PAXSHM_MUST_CHECK;

/* A descriptor that shows a restarted paxshmd that processes of this session are still running. An adopted process
 * should inherit it (clear FD_CLOEXEC in the child, or send it): agents up to commit d711be0 recognise adopted
 * processes only by it. It belongs to the session, which closes it. -EINVAL: opened without PAXSHM_KEEP_LIFE; -EBADF:
 * closed by the program. */
int paxshm_life_fd(paxshm_session *s);

/* ---- locks ----
 *
 * A key has at most one exclusive holder in the whole cluster. The holder is a handle (paxshm_lock_ref()).
 * paxshm_lock() uses one handle for each thread and key, so threads exclude each other.
 * Recursive: a holder that acquires again is granted at once; the lock is free after as many releases.
 * Order: waiters of one host are served first come, first served; hosts in the order of their requests. A host may
 * first pass the lock among its own waiters, a bounded number of times.
 * A lock is released by a release, by closing the session, or by the death of its process; after a death the next
 * holder is told PAXSHM_OWNER_DIED. The locks of a thread that ends stay with the session.
 * A released lock stays delegated to this host until another host requests it. Acquiring it again needs no agent, and
 * no system call if only one thread uses the handle.
 * A process that was stopped for long may have lost its locks without knowing it. Pass the token to whatever you
 * write to, and let that refuse older tokens.
 */

/* Acquires `key` (a C string) for this thread and waits as long as it takes. As paxshm_lock_acquire(), or -ENOMEM. */
int paxshm_lock(paxshm_session *s, const char *key) PAXSHM_MUST_CHECK;

/* Undoes one paxshm_lock() of this thread. 0, also while others remain. -ESTALE: it was lost, or never acquired by this
 * thread. */
int paxshm_unlock(paxshm_session *s, const char *key) PAXSHM_MUST_CHECK;

/* The fencing token of this thread's paxshm_lock(). -ESTALE: as above; -ENETUNREACH: as for paxshm_lock_check(). */
int paxshm_token(paxshm_session *s, const char *key, uint64_t *ret_token);

/* ---- locks, by handle ---- */

enum paxshm_mode { /* the six modes of the VMS and Linux DLM */
		   PAXSHM_NL = 0,
		   PAXSHM_CR = 1,
		   PAXSHM_CW = 2,
		   PAXSHM_PR = 3,
		   PAXSHM_PW = 4,
		   /* exclusive. Only this mode and PR (shared) are implemented; the others return -ENOSYS */
		   PAXSHM_EX = 5,
};

enum paxshm_no_quorum {
	PAXSHM_RETRY = 0, /* wait as long as it takes (or until the deadline) */
	PAXSHM_FAIL,      /* call the session's fatal handler */
	PAXSHM_RETURN,    /* return -ENETUNREACH */
};

#define PAXSHM_NOWAIT 1u /* do not wait for another holder: return -EBUSY and name it in grant->holder */
#define PAXSHM_ASYNC 2u  /* return at once and report the grant as an event: not implemented, -ENOSYS */
#define PAXSHM_STAMPS 4u /* fill grant->stamp_ns: how long each step took */

struct paxshm_acquire {
	uint32_t size;
	uint32_t flags;       /* PAXSHM_NOWAIT, PAXSHM_ASYNC, PAXSHM_STAMPS */
	uint32_t mode;        /* enum paxshm_mode; 0: PAXSHM_EX */
	uint32_t no_quorum;   /* enum paxshm_no_quorum */
	uint64_t deadline_ns; /* absolute CLOCK_MONOTONIC, 0: none */
};

/* The last exclusive holder died with the lock: check what it protects. Every grant carries this flag until an
 * exclusive holder that got it has released the lock. The death of a shared holder is not reported. */
#define PAXSHM_OWNER_DIED 1u
#define PAXSHM_REENTERED 2u /* this handle held the lock already; one more release is needed */

struct paxshm_grant {
	uint32_t size;
	uint32_t flags;           /* PAXSHM_OWNER_DIED, PAXSHM_REENTERED */
	uint64_t token;           /* fencing token: for a key, greater than every earlier one */
	struct paxshm_who holder; /* filled on -EBUSY; its size need not be set */
	/* With PAXSHM_STAMPS, unless re-entered: when this host's agent took the request, sent its command to the
	 * cluster, learnt that the command was chosen, and granted the lock (CLOCK_MONOTONIC). 0: the grant needed
	 * no such step. */
	uint64_t stamp_ns[4];
};

/* Creates a handle for a key of `len` bytes, which are copied. Does not acquire the lock. *ret_handle belongs to the
 * session and is valid until paxshm_lock_unref() or paxshm_close(). -EINVAL, -ENAMETOOLONG, -ENOMEM. */
int paxshm_lock_ref(paxshm_session *s, const void *key, size_t len, paxshm_lock_handle **ret_handle) PAXSHM_MUST_CHECK;

/* Frees a handle, which no other thread may use any more. -EBUSY, and not freed: it holds or is acquiring its lock. */
int paxshm_lock_unref(paxshm_lock_handle *l);

/* Acquires the lock. how NULL: exclusive, wait, PAXSHM_RETRY, no deadline. grant NULL: not wanted; else its token and
 * flags are filled on 0, its holder on -EBUSY, and nothing otherwise.
 * Shared (PAXSHM_PR): any number of handles in the cluster hold the lock, and none exclusively meanwhile. An
 * exclusive holder that asks for the shared mode re-enters.
 * Threads that use one handle count as one holder: if one of them holds the lock, another re-enters; if one of them
 * is waiting, another waits for the outcome.
 *   0              acquired, also when the grant came just before the deadline or cancel
 *   -EBUSY         with PAXSHM_NOWAIT: another holder has it, see grant->holder. host_id 0: not known, or another
 *                  thread is acquiring through this handle. A suspended host returns -EBUSY only with PAXSHM_RETRY,
 *                  and names the last holder it knew
 *   -ETIMEDOUT     the deadline passed
 *   -ECANCELED     paxshm_cancel() was called
 *   -EINTR         a signal was handled (PAXSHM_INTERRUPTIBLE)
 *   -EACCES        the session is read-only (PAXSHM_LOOK)
 *   -ENETUNREACH   no quorum (PAXSHM_RETURN, or PAXSHM_FAIL and the handler returned); or this handle holds the lock
 *                  and the host is suspended; or PAXSHM_NOWAIT on a clone of a running host. See paxshm_obstacle()
 *   -ENOTCONN      the session is over, or the agent did not answer within agent_timeout_ms (see below)
 *   -ESTALE        the handle lost its lock: release it as often as it was acquired, then acquire again
 *   -ENOSPC        PAXSHM_CALLS_MAX calls are waiting for the agent; the lock table of the cluster or this host's
 *                  share of it is full; or the handle was acquired 2^32-1 times
 *   -ERANGE        the fencing tokens of this era are used up: see event=tokens.exhausted in paxshmd(8)
 *   -EDEADLK       this handle holds the lock shared and asks for it exclusively: release it first
 *   -ENOSYS        a mode other than PAXSHM_EX and PAXSHM_PR, or PAXSHM_ASYNC
 *   -EINVAL        unknown mode, flags or no_quorum; a size is not set
 *
 * A silent agent (stopped, hanging or not restarted) matters after a deadline or cancel, and at any time with
 * PAXSHM_NOWAIT, PAXSHM_RETURN or PAXSHM_FAIL: then the call returns -ENOTCONN after agent_timeout_ms. The session
 * keeps its locks. Until the agent answers, further acquires that need it return -ENOTCONN at once. If it answers
 * with a grant after all, that lock is released again: by the session's next call that sends a request or waits, by
 * paxshm_close(), or when the process ends. A late grant is never mistaken for that of a later acquire. */
int paxshm_lock_acquire(paxshm_lock_handle *l, const struct paxshm_acquire *how,
			struct paxshm_grant *grant) PAXSHM_MUST_CHECK;

/* Undoes one acquire. The last release frees the lock or hands it to the waiter of this host that has waited longest.
 * Does not wait for the agent, except for room in a full request ring.
 *   -ESTALE       not held, or lost meanwhile
 *   -ENETUNREACH  this host is cut off and cannot know whether the lock was still held
 * In both cases the acquire is undone all the same. */
int paxshm_lock_release(paxshm_lock_handle *l) PAXSHM_MUST_CHECK;

/* Is the lock still held? Never waits, and makes no system call unless the host is suspended: fast enough for any loop.
 *   0             yes. Nobody else can get the lock before this host's lease ends, even if the agent dies
 *   -ENETUNREACH  suspended: no leader has renewed this host's lease, and the lock may go to another host at any
 *                 time. Do not go on until the check returns 0 again; then the lock was held all the time
 *   -ESTALE       not held, or lost for good
 * The process may be stopped right after the check: writes that must never come late need the token. */
int paxshm_lock_check(paxshm_lock_handle *l) PAXSHM_MUST_CHECK;

#define PAXSHM_LINEARIZABLE 1u /* ask the cluster instead of this host's tables */

/* Which process holds this lock now. Holders on this host are read from shared memory; other hosts are asked. With
 * PAXSHM_LINEARIZABLE the answer is no older than the call. Set the size of *ret_who.
 *   0             *ret_who is filled; pid 0: the host is known, but did not name the process in time
 *   -ESRCH        nobody holds it
 *   -ENETUNREACH  no quorum: this host's tables are older than a host lease
 *   -ENOTCONN     the session is over, or the agent did not answer within agent_timeout_ms
 *   -ECANCELED    paxshm_cancel() was called
 *   -ENOSPC       PAXSHM_CALLS_MAX calls are waiting */
int paxshm_holder(paxshm_session *s, const void *key, size_t len, uint32_t flags, struct paxshm_who *ret_who);

/* Which process an address stands for. "lock:KEY" is the holder of that lock, as from paxshm_holder(); "name:KEY" the
 * process behind that name, as from paxshm_lookup(); "pid:HOST/PID" a process that has a session: on another host it is
 * found only if it also has a name. -ESRCH: none; -EINVAL: not an address. */
int paxshm_resolve(paxshm_session *s, const char *address, struct paxshm_who *ret_who);

/* Not implemented, -ENOSYS: converting a held lock to another mode; acquiring n locks or none; bytes stored with a
 * lock. */
int paxshm_lock_convert(paxshm_lock_handle *l, uint32_t mode, const struct paxshm_acquire *how,
			struct paxshm_grant *grant);
int paxshm_lock_many(paxshm_lock_handle *const *locks, size_t n, const struct paxshm_acquire *how,
		     struct paxshm_grant *grants);
int paxshm_lock_value(paxshm_lock_handle *l, void *value, size_t cap, size_t *ret_len);

/* ---- status: read from shared memory, without the agent ----
 *
 * These calls show what this host knew at some instant during the call; fresh_as_of_ns says how old that is. They
 * return -ENOTCONN when the session is over, -ENETUNREACH while this host installs a snapshot of the tables, and
 * -EAGAIN when the tables changed too fast for a consistent read: try again. */

struct paxshm_status {
	uint32_t size;
	uint32_t host_id; /* this host */
	char cluster[PAXSHM_NAME_BYTES], space[PAXSHM_NAME_BYTES], host[PAXSHM_NAME_BYTES], leader[PAXSHM_NAME_BYTES];
	uint32_t role;      /* in effect: 1 voter; 2 observer, or a voter without a vote (it lost its state) */
	uint32_t leader_id; /* 0: none known */
	/* 1: a leader is known, or was a moment ago; then this structure is no older than a host lease */
	uint32_t quorum;
	uint32_t agent_pid;
	uint64_t incarnation;    /* of this host; 0: not registered yet */
	uint64_t ballot;         /* the highest one seen */
	uint64_t applied;        /* log slots that the tables include */
	uint64_t chosen;         /* log slots known to be chosen, without a gap */
	uint64_t history;        /* random number that identifies this founding of the cluster */
	uint64_t agent_starts;   /* how many agents have used this agent state */
	uint64_t fresh_as_of_ns; /* CLOCK_MONOTONIC */
	/* end of this host's lease, CLOCK_MONOTONIC; 0: it has none; UINT64_MAX: no end (it is the only voter) */
	uint64_t lease_until_ns;
	uint64_t host_lease_ns; /* length of a host lease */
	/* entries of the lock table in use: locks that are delegated, waited for, or marked OWNER_DIED */
	uint32_t locks, locks_max;
	uint32_t waits, waits_max; /* hosts that wait, summed over all locks */
	uint32_t sessions;         /* open on this host */
	uint32_t cells, cells_max; /* storage for keys longer than 64 bytes */
	/* id of a host whose voter list differs, so that this host grants nothing until its configuration is corrected;
	 * 0: none */
	uint32_t refused_by;
	/* Counters of this host since its agent state was created. */
	uint64_t grants, releases, handovers, refusals, deaths, requests;
	uint64_t revocations; /* locks given back to the cluster because another host requested them */
	uint64_t evictions;   /* idle locks given back because room was short */
	/* gates (locks in the shared memory of this host) that the agent repaired after a process died */
	uint64_t repairs;
	uint64_t nonsense; /* gates and their wait queues that a program had overwritten */
	/* of the replicated tables at `applied`, equal on all hosts; 0 without PAXSHM_STATUS_HASH */
	uint64_t state_hash;
};
#define PAXSHM_STATUS_HASH 1u /* compute state_hash, which reads all tables */
int paxshm_status(paxshm_session *s, uint32_t flags, struct paxshm_status *ret_status);

/* Why the session gets no locks now, to explain -ENETUNREACH or -ETIMEDOUT: one line, a static string. NULL: nothing is
 * known. */
const char *paxshm_obstacle(paxshm_session *s);

struct paxshm_host {
	uint32_t size;
	uint32_t id;
	char name[PAXSHM_NAME_BYTES];
	/* as configured: 1 voter, 2 observer; 0: not configured any more, and not stopped yet; 3: a voter without a
	 * vote (it lost its state) */
	uint32_t role;
	uint32_t linked;      /* 1: connected, or this host itself */
	uint64_t incarnation; /* 0: never registered */
};

/* Iterates over the hosts by rising id. Start with *cursor 0. 1: *ret_host is filled; 0: no more. */
int paxshm_next_host(paxshm_session *s, uint32_t *cursor, struct paxshm_host *ret_host);

/* How this host is connected to another one: PAXSHM_LINK_UP and more; 0: not at all, or it is this host itself.
 * -EINVAL: no such id. */
int paxshm_link(paxshm_session *s, uint32_t host_id);
#define PAXSHM_LINK_UP 1
#define PAXSHM_LINK_SEALED 2 /* encrypted: both hosts have proved that they have the cluster's key */
#define PAXSHM_LINK_RDMA 4   /* by RDMA instead of TCP */
#define PAXSHM_LINK_OLDER 8  /* that host runs an earlier paxshmd, which does not know all that this one does */

struct paxshm_era {
	/* 0: the first. When a majority of the voters has lost its state, the next begins, with no locks */
	uint32_t size, era;
	/* CLOCK_MONOTONIC: since when it is this one; when old leases end and the next can begin, 0: none is to */
	uint64_t since_ns, opens_ns;
	/* what a voter keeps on disk, so that it never votes twice. 1: written; 2: but a reboot removes it; -EAGAIN:
	 * not yet; 0: this host needs none */
	int32_t record, spare;
};
int paxshm_era(paxshm_session *s, struct paxshm_era *ret_era); /* -ENOSYS: the agent of this host is older */
struct paxshm_next { /* the voters that the configuration asks for, while others are in force */
	/* for which host; because it 1: lacks tables or its record; 2: is away; 3: is silent; 4: asks for others */
	uint32_t size, waits_for, reason;
	uint32_t voters[7]; /* host ids, then 0 */
};
int paxshm_next_voters(paxshm_session *s, struct paxshm_next *ret_next); /* 1; 0: no change is wanted */

/* lock_info.flags, beside PAXSHM_OWNER_DIED: nobody holds the lock, and its last holder died. */
#define PAXSHM_KEPT 2u     /* idle: delegated to this host, and nobody holds it */
#define PAXSHM_RECALLED 4u /* this host is giving it back, usually because another host requested it */

struct paxshm_lock_info {
	uint32_t size;
	uint32_t key_len;
	unsigned char key[PAXSHM_KEY_MAX + 1]; /* followed by a NUL */
	struct paxshm_who
		owner;    /* pid 0: only the host is known (ask paxshm_holder()); host_id 0: no host has the lock.
						* Shared: one of the holders, on this host if possible (paxshm_holders() returns all) */
	uint32_t waiting; /* hosts that wait */
	uint32_t flags;   /* PAXSHM_OWNER_DIED, PAXSHM_KEPT, PAXSHM_RECALLED */
	uint32_t mode;    /* enum paxshm_mode in which hosts have it; 0: no host has it */
	uint32_t holders; /* hosts that have it */
	uint32_t waiters; /* threads of this host that wait */
	/* Counters of this host, for a lock that it has exclusively or had recently; else 0. */
	uint32_t acquired; /* acquisitions, plus times the agent took it back from the programs; wraps around */
	uint64_t series;   /* counters of two calls may be compared if both show the same series */
	uint64_t handed;   /* times it was handed directly from one holder to the next */
	uint64_t revoked;  /* times it was given back because another host requested it */
};

/* Iterates over the entries of the lock table, in no order, as paxshm_next_host() does. Each lock is shown as it was
 * at one instant; locks that appear or vanish during the iteration may be missing. */
int paxshm_next_lock(paxshm_session *s, uint32_t *cursor, struct paxshm_lock_info *ret_info);

/* The same for one lock. Set the size of *ret_info. -ESRCH: no host has it, and nobody waits for it. */
int paxshm_look(paxshm_session *s, const void *key, size_t len, struct paxshm_lock_info *ret_info);

struct paxshm_waiter {
	uint32_t size;
	uint32_t mode;         /* enum paxshm_mode that it requested */
	struct paxshm_who who; /* pid 0: a host, which waits for one of its processes */
};

/* Who waits for a lock: first the threads of this host, longest wait first, then the waiting hosts (this one
 * included) in the order of their turns. Writes up to `max` entries; ret_waiters[0].size gives the size of each, the
 * others need none. Returns how many are waiting, which may be more than `max`. -ENOMEM. */
int paxshm_waiters(paxshm_session *s, const void *key, size_t len, struct paxshm_waiter *ret_waiters, size_t max);

/* Who holds a lock: first the process of this host that holds it, or all that share it (PAXSHM_PR), oldest
 * acquisition first; then the other hosts that have it, each with pid 0, in no order. This host is left out if
 * the lock is idle here; whether it is idle on another host is not known. max and sizes: as for paxshm_waiters(). */
int paxshm_holders(paxshm_session *s, const void *key, size_t len, struct paxshm_who *ret_who, size_t max);

/* Makes the voter `host_id` the leader: the present leader gives up its lease so that the other one can take over. 0:
 * the request was sent. paxshm_status() shows when it is done, usually within milliseconds.
 *   -EPERM         allowed only for root and the user that runs the agent
 *   -EINVAL        not a voter of this cluster
 *   -ENETUNREACH   no leader is known
 *   -EAGAIN        this host leads, but has only just begun: try again
 *   -EHOSTUNREACH  the leader has no contact with that host
 *   -ENOTCONN      the session is over, or the agent did not answer within agent_timeout_ms
 *   -ECANCELED     paxshm_cancel() was called */
int paxshm_move_leader(paxshm_session *s, uint32_t host_id);

/* ---- names: one process in the whole cluster, which others find by a key ----
 *
 * A name is a lock with a few facts published beside it: which process it is, and how to reach it. So all that is said
 * of locks holds for names: one holder, tokens that rise, who waits is served in turn, and a name is free when its
 * session is closed or its process ends. Names and locks with the same key have nothing to do with each other.
 *
 * Every call about names can return -ENOSYS: this host's agent has none (install a newer paxshmd); and those that change
 * something -EOPNOTSUPP: a host of the cluster runs a paxshmd without names, and the agent's log says which.
 */

#define PAXSHM_ADDRESS_MAX 1023 /* bytes of a published address, without the NUL */

enum paxshm_name_state {
	PAXSHM_NAME_STARTING = 1,    /* the program was started, and has not said that it is ready */
	PAXSHM_NAME_READY,           /* it has; its address is published, if it gave one */
	PAXSHM_NAME_WAITING,         /* it ended or could not be started, and is started again in retry_ms */
	PAXSHM_NAME_STOPPING,        /* somebody called paxshm_stop() */
	PAXSHM_NAME_CONTINUED = 256, /* for paxshm_name_report() only: the program goes on in another process */
};

/* Why a program does not run. Below 0: it could not be started, negative errno; to 255: its exit status; above: 256 +
 * the signal that ended it. */

struct paxshm_name_info {
	uint32_t size;
	uint32_t key_len;
	unsigned char key[PAXSHM_KEY_MAX + 1]; /* followed by a NUL */
	struct paxshm_who who; /* the program; who.token rises with each start. pid 0: none runs just now */
	uint32_t uid;          /* its user */
	uint32_t state;        /* enum paxshm_name_state */
	int32_t reason;        /* of the last failed start; 0: none failed */
	uint32_t retry_ms;     /* WAITING */
	uint32_t failures;     /* starts that failed one after the other, up to 255 */
	uint32_t waiting;      /* hosts that wait for the name */
	uint32_t address_len;
	char address[PAXSHM_ADDRESS_MAX + 1]; /* followed by a NUL; "": none */
};

/* The process behind the name, without starting it. No system call. -ESRCH: none; -ENETUNREACH: no quorum. flags:
 * PAXSHM_LINEARIZABLE. */
int paxshm_lookup(paxshm_session *s, const void *key, size_t len, uint32_t flags, struct paxshm_who *ret_who);
/* 1: a process is running behind the name; 0: none. Knows of the end of a process of this host before the agent
 * does. */
int paxshm_alive(paxshm_session *s, const void *key, size_t len);

#define PAXSHM_FIND_READY 1u  /* only a program that is ready */
#define PAXSHM_FIND_NOWAIT 2u /* do not wait: -ESRCH */
#define PAXSHM_FIND_ANY 4u /* also a name whose program does not run just now, or that is only waited for: who.pid 0 */
/* also one whose program ended with an error or could not be started: WAITING, with the reason */
#define PAXSHM_FIND_FAILED 8u

struct paxshm_find {
	uint32_t size;
	uint32_t flags;       /* PAXSHM_FIND_READY, PAXSHM_FIND_NOWAIT, PAXSHM_FIND_ANY, PAXSHM_FIND_FAILED */
	uint64_t newer;       /* only one with a greater token: for who found a program that is dead. 0: any */
	uint64_t deadline_ns; /* absolute CLOCK_MONOTONIC, 0: none */
};

/* Waits until a program as asked for is behind the name, and tells all about it. how NULL: PAXSHM_FIND_NOWAIT. Set the
 * size of *ret_info. -ESRCH, -ETIMEDOUT, -ECANCELED, -ENETUNREACH. */
int paxshm_find(paxshm_session *s, const void *key, size_t len, const struct paxshm_find *how,
		struct paxshm_name_info *ret_info);
/* Iterates over all names of the cluster, as paxshm_next_lock() does over locks. */
int paxshm_next_name(paxshm_session *s, uint32_t *cursor, struct paxshm_name_info *ret_info);
/* as paxshm_waiters() */
int paxshm_name_waiters(paxshm_session *s, const void *key, size_t len, struct paxshm_waiter *ret_waiters, size_t max);

struct paxshm_name_room {
	uint32_t size;
	uint32_t names, names_max;         /* in use, and how many there is room for in the cluster */
	uint32_t addresses, addresses_max; /* pieces of 64 bytes */
};
int paxshm_name_room(paxshm_session *s, struct paxshm_name_room *ret_room);

/* Registers this process under the name until the session ends. It is found at once, and ready when it calls
 * paxshm_publish(). -EEXIST: the name is taken, by another session or by this one. */
int paxshm_register(paxshm_session *s, const void *key, size_t len);
/* The same, and waits in line while the name is taken. With an address it is ready at once; NULL: none. -ETIMEDOUT. */
int paxshm_register_wait(paxshm_session *s, const void *key, size_t len, const char *address, uint64_t deadline_ns);
/* Undoes paxshm_register(). -ESRCH: this session did not register the name; -ESTALE: it was lost before
 * (PAXSHM_EVENT_LOST), and can be registered again now. */
int paxshm_unregister(paxshm_session *s, const void *key, size_t len);

/* Called by a started program (PAXSHM_NAME and PAXSHM_NAME_TOKEN in its environment), or by one that registered (its
 * last name is meant): it is ready, and to be found at `address`, any text that its users understand, without control
 * characters. Both appear in the same instant. NULL: no address. -ESRCH: it has no name; -ESTALE: another program has
 * the name by now; -EPERM: another user; -ENOSPC: no room for addresses. */
int paxshm_publish(paxshm_session *s, const char *address);
int paxshm_ready(paxshm_session *s); /* the same without an address */

#define PAXSHM_STOP_NEXT 1u /* end only the running program: the next in line takes over */

/* Ends the program behind the name and all that wait to run it, and waits until it is dead. -ESRCH: none runs; -EPERM:
 * of another user; -ETIMEDOUT. */
int paxshm_stop(paxshm_session *s, const void *key, size_t len, uint32_t flags, uint64_t deadline_ns);

/* ---- names, for a program that runs another one under a name, as `paxctl run` does ---- */

/* As paxshm_lock_ref(), for a name: acquire, release, check and LOST events are those of a lock. paxshm_adopt() the
 * program before it runs. An acquire also returns -ESHUTDOWN: the name is to be stopped. */
int paxshm_name_ref(paxshm_session *s, const void *key, size_t len, paxshm_lock_handle **ret_handle) PAXSHM_MUST_CHECK;

struct paxshm_name_report {
	uint32_t size;
	uint32_t state;    /* STARTING, READY, WAITING or CONTINUED */
	uint32_t pid;      /* of the program; 0: this process */
	int32_t reason;    /* WAITING */
	uint32_t retry_ms; /* WAITING */
	/* starts that failed one after the other, up to 255. The next holder is told by paxshm_find() */
	uint32_t failures;
	const char *address; /* READY; NULL: none */
};

/* Publishes what became of the program. The caller has acquired the handle. STARTING begins a new program: *ret_token
 * (may be NULL) exceeds all earlier ones, and goes to it as PAXSHM_NAME_TOKEN. -ESTALE: not held. -ESHUTDOWN: being
 * stopped. */
int paxshm_name_report(paxshm_lock_handle *l, const struct paxshm_name_report *report, uint64_t *ret_token);

/* ---- names that are started when they are used ---- */

enum paxshm_restart {
	PAXSHM_TEMPORARY = 0, /* when it ends, the name is free, and the next use starts it again */
	PAXSHM_PERMANENT = 1, /* restarted whenever it ends; on another host that has asked for it if its own is down */
};

/* How to start the process behind a name. Pointers stay the caller's. */
struct paxshm_child {
	uint32_t size;
	uint32_t restart;      /* enum paxshm_restart; of a name that runs already it changes nothing */
	char *const *argv;     /* NULL-terminated; argv[0] is the path of the program */
	char *const *envp;     /* NULL-terminated; NULL: the requester's */
	const char *cwd;       /* NULL: the requester's */
	const char *placement; /* host name; NULL: this host. Another host is -ENOSYS */
};

/* A name, in the caller's memory. */
struct paxshm_name {
	uint32_t size;
	uint32_t key_len;
	unsigned char key[PAXSHM_KEY_MAX + 1];
	const struct paxshm_child *child; /* the caller's; NULL: using the name does not start a process */
};

/* Fills *n; starts no process. -EINVAL, -ENAMETOOLONG. */
int paxshm_name_init(struct paxshm_name *n, const void *key, size_t len, const struct paxshm_child *child);
/* Returns the process behind the name and starts it if necessary. -ETIMEDOUT, -ECANCELED, -ENETUNREACH, -ESRCH (not
 * running, and no child to start), -ECHILD (it has ended already), or the error of the start. */
int paxshm_ensure(paxshm_session *s, const struct paxshm_name *n, uint64_t deadline_ns, struct paxshm_who *ret_who);
/* paxshm_ensure() for n names; returns how many run. */
int paxshm_start_children(paxshm_session *s, const struct paxshm_name *names, size_t n, uint64_t deadline_ns);
/* Iterates over the children on this host, as paxshm_next_host() does. */
int paxshm_children(paxshm_session *s, uint32_t *cursor, struct paxshm_who *ret_who);

/* ---- messages ----
 *
 * From any session of the cluster to any other, at most once, and in order from one thread to one receiver. A message
 * waits in the receiver's mailbox until paxshm_recv() takes it; it is lost if the receiver ends before.
 *
 * An address is "lock:KEY": the process that holds this lock; "name:KEY": the program behind this name; or
 * "pid:HOST/PID". A process gets messages from its first paxshm_recv() on, through the session that called it.
 *
 *   surely not delivered: try again      perhaps delivered: ask first
 *   -ESRCH        nobody is there        -EPIPE       the receiver ended before it answered, or the connection to its host broke
 *   -EAGAIN       its mailbox is full    -ETIMEDOUT   no answer by the deadline
 *   -EMSGSIZE     more than 4,096 bytes  -ECANCELED   paxshm_cancel() was called
 *   -ENETUNREACH  its host is cut off, or this one is
 *
 * Also -EINVAL: not an address; -ENOTCONN: the session is over; -ENOSPC: 64 messages of this session are under way;
 * -EACCES: it is read-only (PAXSHM_LOOK); -ENOSYS: the agent is older than messages; -EOPNOTSUPP: the receiver's is. */

#define PAXSHM_MESSAGE_MAX 4096 /* bytes; for more, send the address of a socket */

struct paxshm_message {
	uint32_t size;
	uint32_t len;
	const void *bytes;      /* valid until this thread's next call of the function that filled this */
	struct paxshm_who from; /* who sent it */
	uint64_t call;          /* for paxshm_reply(); 0: the sender expects no reply */
};

/* Puts a message into the receiver's mailbox. Up to 256 of each user wait there. Waits at most agent_timeout_ms. */
int paxshm_send(paxshm_session *s, const char *address, const void *bytes, size_t len);
/* The same for n messages, of which up to 64 travel together. Ends with the first error; *sent counts the messages
 * before it. */
int paxshm_send_many(paxshm_session *s, const char *address, const struct iovec *messages, size_t n, size_t *sent);
/* Takes the next message for this session; waits for one until the deadline. -ETIMEDOUT, -ECANCELED, -EINTR. */
int paxshm_recv(paxshm_session *s, struct paxshm_message *ret_message, uint64_t deadline_ns);
/* Sends a message and waits for the reply. A reply that comes after the deadline is thrown away. */
int paxshm_call(paxshm_session *s, const char *address, const void *bytes, size_t len, uint64_t deadline_ns,
		struct paxshm_message *ret_reply);
/* Replies to a message whose `call` is not 0, from the session that received it. Does not wait, nor tell whether the
 * sender still does. */
int paxshm_reply(paxshm_session *s, const struct paxshm_message *to, const void *bytes, size_t len);
/* The same, but the call fails with `error`: -EOVERFLOW (the reply is too long) or -EREMOTEIO (the receiver failed). */
int paxshm_reply_error(paxshm_session *s, const struct paxshm_message *to, int error);
/* paxshm_send() and paxshm_call() to a name, which is started if necessary (paxshm_ensure()). */
int paxshm_name_send(paxshm_session *s, const struct paxshm_name *n, const void *bytes, size_t len,
		     uint64_t deadline_ns);
int paxshm_name_call(paxshm_session *s, const struct paxshm_name *n, const void *bytes, size_t len,
		     uint64_t deadline_ns, struct paxshm_message *ret_reply);

/* ---- events ---- */

enum paxshm_event_kind {
	PAXSHM_EVENT_GRANTED = 1, /* a PAXSHM_ASYNC acquire was granted. Not implemented */
	PAXSHM_EVENT_LOST,        /* a lock was lost; reported once for each handle that held one */
	PAXSHM_EVENT_SUSPENDED,   /* this host is cut off: stop using what its locks protect */
	PAXSHM_EVENT_RESUMED,     /* this host is back: locks not reported LOST are still held */
	PAXSHM_EVENT_WANTED,      /* a name of this session is to be stopped: paxshm_stop(). `lock` is its handle */
	PAXSHM_EVENT_MAIL,        /* messages arrived: paxshm_recv() until it returns -ETIMEDOUT */
};

/* Compare `lock` with your own handles, but do not use it: it may belong to a thread's paxshm_lock(), or another thread
 * may have freed it and its memory may hold a new handle. Release your own handle; release a lock acquired by
 * paxshm_lock() by its key. */
struct paxshm_event {
	uint32_t size;
	uint32_t kind;             /* enum paxshm_event_kind */
	paxshm_lock_handle *lock;  /* GRANTED, LOST, WANTED: for comparison only */
	struct paxshm_grant grant; /* GRANTED. WANTED: flags, PAXSHM_STOP_NEXT: the next in line takes over */
};

/* Returns a descriptor for poll(2) that is readable while there are events. The first call creates it; the session
 * closes it. It can be readable without an event: about once in a host lease, and ten times a second while the host
 * is suspended. -EMFILE, -ENFILE, -ENOMEM; -ENOTCONN: the program has closed a descriptor of the session. */
int paxshm_fd(paxshm_session *s);
/* Takes the next event; needs no running agent. Whenever the descriptor was readable, call this until it does not
 * return 1. 1: *ret_event is filled (set its size before); 0: no event; -ENOTCONN: the session is over, and every
 * LOST was reported. */
int paxshm_next_event(paxshm_session *s, struct paxshm_event *ret_event);

/* ---- helpers ---- */

uint64_t paxshm_deadline_ms(uint64_t ms); /* the deadline `ms` milliseconds from now */

/* Describes a return value and what to do about it: one line, a static string, never NULL. */
const char *paxshm_strerror(int rc);

/* "MAJOR.MINOR.PATCH" of the library that is running, which may be newer than this header */
const char *paxshm_version(void);

#if defined(__GNUC__)
#pragma GCC visibility pop
#endif

#ifdef __cplusplus
}
#endif

#endif
