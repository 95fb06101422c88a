/* SPDX-License-Identifier: Apache-2.0 */
/*
 * paxshm: cluster-wide locks, names and messages for processes.
 *
 *	paxshm_session *s;
 *	uint64_t token;
 *	int rc = paxshm_open(&s, NULL);
 *	if (rc == 0 && (rc = paxshm_lock(s, "catalogue")) == 0) {      // for a file, see paxshm_file_key()
 *		paxshm_token(s, "catalogue", &token);      // send the token with every write
 *		...                                        // no other process of the cluster holds the lock
 *		rc = paxshm_unlock(s, "catalogue");        // -ESTALE: the lock was lost meanwhile
 *	}
 *	if (rc < 0) fprintf(stderr, "%s\n", paxshm_strerror(rc));
 *
 * Return values: a call returns 0 or a count on success, and a negative errno on failure; paxshm_strerror() describes
 * the errors. Output parameters (ret_...) are untouched on failure unless stated otherwise.
 * Deadlines are absolute CLOCK_MONOTONIC nanoseconds; 0 means none. paxshm_deadline_ms(500) is half a second from now.
 * Keys are 1 to 255 arbitrary bytes. An empty key gives -EINVAL, a longer one -ENAMETOOLONG.
 * Structures begin with their size: initialise each one with PAXSHM_INIT before you pass it in. A size that is 0 or
 * less than that of this library's structure gives -EINVAL, and so does a NULL where none is allowed.
 * Threads: every function may be called from any thread unless stated otherwise. Do not end a call with
 * pthread_cancel(3) or longjmp(3).
 * Signals: only paxshm_cancel() is async-signal-safe. A signal interrupts a call only in a session opened with
 * PAXSHM_INTERRUPTIBLE.
 * fork(): a session belongs to the process that opened it. In a forked child every call on the session or its handles
 * returns -EPERM and has no effect, paxshm_close() included; open a new session there. A child that shares its
 * parent's memory (vfork, CLONE_VM) is not recognised as a child: do not use the session there.
 * Calls that end early: -ETIMEDOUT, -ECANCELED, -EINTR and -ENOTCONN end a wait, and undo nothing. An acquire then
 * holds no lock, but any other change may have taken effect, or take effect later: a write of a value, a count, a
 * message, a published address, a start or a stop. See paxshm(7).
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

/* Some functions have the name of a structure, as stat(2) has, and g++ warns of each. Write "struct paxshm_status". */
#if defined(__cplusplus) && defined(__GNUC__)
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wshadow"
#endif

#if defined(__GNUC__)
#pragma GCC visibility push(default)
#define PAXSHM_MUST_CHECK __attribute__((warn_unused_result))
#else
#define PAXSHM_MUST_CHECK
#endif

#define PAXSHM_VERSION_MAJOR 0
#define PAXSHM_VERSION_MINOR 3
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

/* Identifies a process. The start time distinguishes it from a later process with the same pid. */
struct paxshm_who {
	uint32_t size;
	uint32_t host_id;             /* 1 and up; 0: the structure is empty */
	char host[PAXSHM_NAME_BYTES]; /* "": not known on this host */
	uint32_t pid;                 /* 0: only the host is known; it did not report the process in time */
	uint32_t session;             /* slot of the session on that host; 0: not known */
	uint64_t start_time;          /* clock ticks since that host's boot (/proc/PID/stat, field 22) */
	/* The fencing token of a holder's acquisition, or of a named program's start. 0: not known. */
	uint64_t token;
	/* When the process acquired the lock or began to wait (CLOCK_MONOTONIC). 0: not known (another host). Use it
	 * for display only. It may be late by one clock tick. For an exclusive holder it may be up to a second
	 * early, because an acquire without the agent reads no exact clock. */
	uint64_t since_ns;
	/* /proc/PID/comm when the session was opened, or that of an adopted process. It may contain any bytes. "":
	 * not known. */
	char program[PAXSHM_PROGRAM_BYTES];
};

/* ---- sessions ----
 *
 * When a session is closed or its process ends, all its locks are released.
 *
 * If the agent dies, its parent (the keeper) starts another one, which continues with the same sessions and locks.
 * Calls that need the agent wait until then; they also wait while the agent is stopped (SIGSTOP). The keeper replaces
 * an agent that hangs. Releases, checks, calls that only read, and acquires of locks that are delegated to this host
 * need no agent as long as the host's lease lasts.
 *
 * Under systemd, sessions and locks also survive a restart of the service; paxshmd(8) gives the conditions. Otherwise
 * a session ends when the keeper ends. It also ends when the program closes the session's descriptors. Calls on an
 * ended session return -ENOTCONN, and calls on its locks -ESTALE. Close the session and open another.
 */

/* Called when an acquire with PAXSHM_FAIL finds no quorum. The library holds no mutex of its own meanwhile. The
 * handler need not return; if it does, the acquire returns -ENETUNREACH. `message` is one line without control
 * characters; it belongs to the library and is valid until the handler returns. */
typedef void paxshm_fatal_handler(paxshm_session *s, int rc, const char *message, void *context);

/* options.flags */
#define PAXSHM_KEEP_LIFE 1u /* keep a descriptor for paxshm_life_fd() */
/* Wait until deadline_ns: for a free session, first come, first served; and for a quorum that starts the space. */
#define PAXSHM_WAIT 2u
/* Open a read-only session: acquires and other changes return -EACCES. The agent admits a few such sessions even if
 * all sessions of this host are in use. Such an extra session ends when the agent ends, and its paxshm_holder()
 * reports only the host of a remote holder. A space that does not exist is not founded: it looks empty until it is. */
#define PAXSHM_LOOK 4u
/* A waiting call returns -EINTR after a signal handler has run. This is for languages such as Python, which run
 * their own handlers only when the call has returned. The flag does not apply to releases, paxshm_adopt() and
 * paxshm_close(). If the grant came first, the acquire succeeds. */
#define PAXSHM_INTERRUPTIBLE 8u
/* An acquire that is part of a deadlock may return -EDEADLK; of each cycle, one does. With this flag the program
 * promises that the thread that acquires a handle also releases it. See paxshm_deadlock(). */
#define PAXSHM_DEADLOCKS 16u
/* If the space cannot start for lack of a quorum, return -ENETUNREACH despite PAXSHM_WAIT and deadline_ns, as an
 * acquire with PAXSHM_RETURN does. */
#define PAXSHM_OPEN_RETURN 32u

/* Strings are used only during the call; NULL and "" both mean "not given". */
struct paxshm_options {
	uint32_t size;
	uint32_t flags;            /* PAXSHM_KEEP_LIFE and the other flags above */
	const char *socket;        /* NULL: PAXSHM_SOCKET, PAXSHM_POOL, or the default paths: paxshm_open(3) */
	const char *cluster;       /* refuse the agent of any other cluster; NULL: PAXSHM_CLUSTER, else accept any */
	const char *space;         /* NULL: PAXSHM_SPACE, else "default"; see paxshm_spaces() */
	uint32_t agent_timeout_ms; /* how long to wait for an agent that should answer at once; 0: 10,000 */
	uint32_t spare;
	paxshm_fatal_handler *fatal; /* NULL: write a line to standard error and abort() */
	void *fatal_context;         /* passed to the handler */
	/* Absolute CLOCK_MONOTONIC, 0: none. Without PAXSHM_WAIT, the call waits until then only for the space. */
	uint64_t deadline_ns;
};

/* Opens a session with this host's agent. options NULL: defaults. The caller closes *ret_session with paxshm_close().
 * Without a socket in the options or the environment, the first default path that admits this process is used. A
 * set-user-ID program ignores the environment. In a batch job, the call warns once on standard error if the agent
 * cannot exclude the job's other nodes.
 *   -ECONNREFUSED  no agent is running
 *   -ENOTCONN      the agent did not accept or answer within agent_timeout_ms
 *   -EPROTO        versions of library and agent do not match, or the socket is not an agent's
 *   -EINVAL        the agent serves another cluster or batch job; no such space; a size is not set; unknown flags
 *   -EACCES        no permission for the socket or its directory; the space is closed, or does not admit this user
 *   -EPERM         refused by the agent, for instance because a time namespace shifts this process's clocks
 *   -ENAMETOOLONG  the socket's path or a name
 *   -ENOSPC, -ENOMEM, -EMFILE, -ENFILE  no session of this host, memory or descriptor is left
 *   -EDQUOT        a new space is needed, and the site has all that it allows
 *   -ENETUNREACH   the space did not start: there is no quorum, or deadline_ns has come
 *   -EOPNOTSUPP    a new space is needed, and a voter has no spaces or runs an earlier paxshmd
 *   -ETIMEDOUT     with PAXSHM_WAIT: all sessions were in use until deadline_ns
 *   -EINTR         with PAXSHM_INTERRUPTIBLE
 * paxshm_open_reason() says exactly what was wrong. */
int paxshm_open(paxshm_session **ret_session, const struct paxshm_options *options) PAXSHM_MUST_CHECK;

/* Returns why this thread's last paxshm_open() failed, as one line for the user, with control characters as \xHH;
 * "" after a success. Never returns NULL. The string belongs to the library and is valid until this thread's next
 * paxshm_open(). */
const char *paxshm_open_reason(void);

/* Ends the session: releases its locks, and frees the session and its handles. No other thread may be in a call on
 * the session, or use the session or its handles afterwards. Returns 0 even if the agent does not confirm within a
 * second: the request is then in shared memory, and the agent carries it out when it runs again. In a forked child
 * the call returns -EPERM and frees nothing. */
int paxshm_close(paxshm_session *s);

/* Makes every waiting call of this session return -ECANCELED; later calls are not affected. If the grant came first,
 * the acquire succeeds. Other changes may take effect although their calls return -ECANCELED. Releases and
 * paxshm_close() are not cancelled. The call is async-signal-safe, and safe from any thread. Returns 0. */
int paxshm_cancel(paxshm_session *s);

/* Ties the session to a second process, `pidfd` (pidfd_open(2)): the session's locks are released only when both
 * processes have ended or the session is closed. Other programs then see the adopted process and its program name as
 * the holder. If several were adopted, they see the latest that is still running. The caller keeps ownership of pidfd.
 * The call waits for the agent to confirm.
 *   -EBADF     not a pidfd
 *   -ESRCH     that process has ended already
 *   -EPERM     a process of another user
 *   -ENOTCONN  the session is over, or the agent did not answer within agent_timeout_ms and may or may not have
 *              adopted the process
 *   -EMFILE and other errors of the agent */
int paxshm_adopt(paxshm_session *s, int pidfd) PAXSHM_MUST_CHECK;

/* Returns a descriptor that shows a restarted paxshmd that processes of this session are still running. An adopted
 * process should inherit the descriptor (clear FD_CLOEXEC in the child, or send it), because early 0.1.0 agents
 * recognise adopted processes only by it. The descriptor belongs to the session, which closes it.
 *   -EINVAL  the session was opened without PAXSHM_KEEP_LIFE
 *   -EBADF   the program has closed the descriptor */
int paxshm_life_fd(paxshm_session *s);

/* Returns the path of the agent's socket, for options.socket or a child's PAXSHM_SOCKET. The string belongs to the
 * session. Returns NULL if `s` is NULL. */
const char *paxshm_socket(const paxshm_session *s);

/* Makes this process a member of a pool that exists, as if `paxctl job --join POOL` had started it. The call
 * finds or starts an agent that stays until the process ends, and sets PAXSHM_SOCKET. So later sessions and child
 * processes use the pool; sessions that are open already keep their agent. Like setenv(3), it is not safe while another
 * thread uses the environment. A second call does nothing, unless the agent has ended. paxshm_open_reason() explains
 * each error:
 *   -EHOSTDOWN  the pool does not exist or does not answer, or the agent could not start
 *   -EBUSY      this process is in another pool
 *   -EINVAL     `pool` is neither a word nor an absolute path
 *   -ENOENT     paxshmd was not found
 *   -ETIMEDOUT  the agent was not ready in time */
int paxshm_join(const char *pool) PAXSHM_MUST_CHECK;

/* ---- spaces ----
 *
 * A site may give each user and each group a space: locks, names, messages and capacities that no other user can reach.
 * "user" means the caller's own space, "user-UID"; "user-NAME" means that of the user NAME. "default" means the site's
 * common tables, or the caller's own space if the site has chosen that. See paxshm(7). */

/* Returns the real name of the session's space, for options.space or a child's PAXSHM_SPACE. The string belongs to the
 * session. Returns NULL if `s` is NULL. */
const char *paxshm_space(const paxshm_session *s);

#define PAXSHM_SPACES_MAX 1065  /* paxshm_spaces() never lists more */
#define PAXSHM_NO_ID UINT32_MAX /* no user, or no group */

#define PAXSHM_SPACE_RUNS 1u    /* on this host. Opening a session in another space starts it */
#define PAXSHM_SPACE_DEFAULT 2u /* "default" means this space to the caller */

struct paxshm_space_info {
	uint32_t size;
	uint32_t flags;    /* PAXSHM_SPACE_RUNS, PAXSHM_SPACE_DEFAULT */
	uint32_t uid, gid; /* the user or the group that it admits; both PAXSHM_NO_ID: everybody */
	char name[PAXSHM_NAME_BYTES];
	uint32_t generation; /* rises when the space is resized, or founded again after a removal; 0: not known here */
	uint32_t spaces_max; /* in the entry "default": how many spaces the site can have; 0: none, or not known */
	char cluster[PAXSHM_NAME_BYTES];
};

/* Lists the spaces that admit the caller, without opening a session or starting a space. Other users' spaces, which
 * only root and the agent's account may enter, are listed while they run on this host. `options` is that of
 * paxshm_open(), and may be NULL; its `space` is ignored. Writes up to `max` entries. Set ret_spaces[0].size only; it
 * gives the size of every entry. Returns the number of spaces, which may exceed `max`, or an error of paxshm_open(),
 * which paxshm_open_reason() explains. */
int paxshm_spaces(const struct paxshm_options *options, struct paxshm_space_info *ret_spaces, size_t max);

/* ---- sessions for the ranks of a parallel program ----
 *
 * A C or C++ program calls paxshm_mpi_open() of <paxshm_mpi.h>. The calls below are what that header and the bindings
 * of other languages are made of: the caller supplies one collective operation, so the library needs no MPI. */

#define PAXSHM_AMONG_RANKS 0 /* all ranks take part */
#define PAXSHM_AMONG_NODES 1 /* the first rank of each node takes part */

struct paxshm_group {
	uint32_t size;
	int32_t rank;  /* of this process: 0 and up */
	int32_t node;  /* on the first rank of a node, the node's number: 0 and up, and 0 on rank 0. Elsewhere -1 */
	int32_t nodes; /* on the first rank of a node, the number of nodes. Several may be one machine */
	/* Begins to replace each of `count` values with its maximum over the ranks that take part, as MPI_Iallreduce()
	 * does with MPI_IN_PLACE, MPI_INT32_T and MPI_MAX. One operation runs at a time. Returns 0, or -1 on failure. */
	int (*begin_max)(void *context, int among, int32_t *values, int count);
	/* Returns 1 if the operation is complete, 0 if not yet, and -1 on failure. The library sleeps between calls. A
	 * caller without non-blocking operations does all the work in begin_max(), and always returns 1 here. */
	int (*test)(void *context);
	void *context;       /* passed to both functions, which run in the calling thread and only during the call */
	const char *paxshmd; /* the agent's program; NULL: the places listed in paxshm_mpi_open(3) */
};

/* Opens a session on every rank of the group; all ranks must call it. If the ranks find agents, as paxshm_open()
 * does, it uses them. If no rank finds one, it starts an agent on each node, for this group alone. `options` is that
 * of paxshm_open(), and may be NULL. Either all ranks succeed, or all return the same error and have the same
 * paxshm_open_reason(), which names the node. Errors, besides those of paxshm_open():
 *   -EXDEV      the agents that the ranks found are not of one cluster, or only some ranks found one
 *   -ENOENT     paxshmd was not found
 *   -EHOSTDOWN  an agent could not start
 *   -ETIMEDOUT  the agents were not ready in time
 *   -E2BIG      the group has more nodes than a cluster can have
 *   -ECOMM      begin_max() or test() failed; only the ranks where it failed return */
int paxshm_group_open(paxshm_session **ret_session, const struct paxshm_group *group,
		      const struct paxshm_options *options) PAXSHM_MUST_CHECK;

/* Closes the session like paxshm_close(), waits until all ranks have done so, and ends the agents that
 * paxshm_group_open() started. All ranks must call it. It uses only PAXSHM_AMONG_RANKS, and reads neither `node` nor
 * `nodes`. Returns 0 or -ECOMM. */
int paxshm_group_close(paxshm_session *s, const struct paxshm_group *group);

/* ---- locks ----
 *
 * A key has at most one exclusive holder in the whole cluster. The holder is a handle (paxshm_lock_ref()).
 * paxshm_lock() uses one handle for each thread and key, so threads exclude each other.
 * Locks are recursive: a holder that acquires again is granted at once, and the lock is free after as many releases.
 * The waiters of one host are served first come, first served, and hosts in the order of their requests. A host may
 * first pass the lock among its own waiters, a bounded number of times.
 * A lock is also released when its session is closed or its process dies. After a death the next grant has the flag
 * PAXSHM_OWNER_DIED. When a thread ends, the session keeps the thread's locks.
 * A released lock stays delegated to this host until another host requests it. Acquiring it again needs no agent, and
 * no system call if only one thread uses the handle.
 *
 * Warning: a process that was stopped for long may have lost its locks without knowing it. Send the fencing token with
 * every write, and make the protected resource reject older tokens.
 * Within one cluster, the token of an exclusive acquisition is greater than all earlier tokens of the key. That of a
 * shared one is greater than those of all earlier exclusive holders, but the tokens of readers have no order.
 */

/* Acquires `key` (a C string) exclusively for this thread, and waits without a time limit. Returns what
 * paxshm_lock_acquire() returns, or -ENOMEM. */
int paxshm_lock(paxshm_session *s, const char *key) PAXSHM_MUST_CHECK;

/* Like paxshm_lock(), with the options and results of paxshm_lock_acquire(): a deadline, the shared mode, the grant.
 * PAXSHM_ASYNC gives -EINVAL: it needs a handle. */
struct paxshm_acquire;
struct paxshm_grant;
int paxshm_lock_with(paxshm_session *s, const char *key, const struct paxshm_acquire *how,
		     struct paxshm_grant *grant) PAXSHM_MUST_CHECK;

/* Like paxshm_lock_with() for n keys, all or none, as paxshm_lock_many() acquires them. Release each with
 * paxshm_unlock(). */
int paxshm_lock_keys(paxshm_session *s, const char *const *keys, size_t n, const struct paxshm_acquire *how,
		     struct paxshm_grant *grants) PAXSHM_MUST_CHECK;

/* Undoes one paxshm_lock() of this thread. Returns 0, also if recursive acquisitions remain. Returns -ESTALE if the
 * lock was lost, or this thread never acquired it; and -ENETUNREACH like paxshm_lock_release(). */
int paxshm_unlock(paxshm_session *s, const char *key) PAXSHM_MUST_CHECK;

/* Stores the fencing token of this thread's paxshm_lock() in *ret_token. Returns -ESTALE like paxshm_unlock(), and
 * -ENETUNREACH like paxshm_lock_check(). */
int paxshm_token(paxshm_session *s, const char *key, uint64_t *ret_token);

/* Stores the handle of this thread's paxshm_lock() in *ret_handle, for paxshm_lock_value() and
 * paxshm_lock_set_value(). The handle is valid until the thread's last paxshm_unlock() of the key; do not acquire,
 * release or free it. Returns -ESTALE if this thread has not acquired the lock. */
int paxshm_handle(paxshm_session *s, const char *key, paxshm_lock_handle **ret_handle) PAXSHM_MUST_CHECK;

/* ---- locks, by handle ---- */

/* The six modes of the VMS and Linux DLM. paxshm offers PAXSHM_EX and PAXSHM_PR. The other constants exist for old
 * sources: PAXSHM_CR, PAXSHM_CW and PAXSHM_PW return -ENOSYS.
 *
 * Warning: PAXSHM_NL is 0, and mode 0 selects the default. An acquire with PAXSHM_NL therefore takes an exclusive
 * lock, not a null lock, and returns no error. */
enum paxshm_mode {
	PAXSHM_NL = 0, /* null; acts as PAXSHM_EX: see the warning */
	PAXSHM_CR = 1, /* concurrent read */
	PAXSHM_CW = 2, /* concurrent write */
	PAXSHM_PR = 3, /* protected read: shared */
	PAXSHM_PW = 4, /* protected write */
	PAXSHM_EX = 5, /* exclusive */
};

/* What an acquire does when no majority of the voters can be reached. */
enum paxshm_no_quorum {
	PAXSHM_RETRY = 0, /* keep waiting, until the deadline if there is one */
	PAXSHM_FAIL,      /* call the session's fatal handler */
	PAXSHM_RETURN,    /* return -ENETUNREACH */
};

#define PAXSHM_NOWAIT 1u /* do not wait for another holder: return -EBUSY and name it in grant->holder */
#define PAXSHM_ASYNC 2u  /* do not wait: return -EINPROGRESS, and report the outcome as an event */
#define PAXSHM_STAMPS 4u /* fill grant->stamp_ns: how long each step took */

struct paxshm_acquire {
	uint32_t size;
	uint32_t flags;       /* PAXSHM_NOWAIT, PAXSHM_ASYNC, PAXSHM_STAMPS */
	uint32_t mode;        /* enum paxshm_mode; 0 (PAXSHM_NL) means PAXSHM_EX */
	uint32_t no_quorum;   /* enum paxshm_no_quorum */
	uint64_t deadline_ns; /* absolute CLOCK_MONOTONIC, 0: none */
};

/* The last exclusive holder died while it held the lock, or a host was lost that had the lock, even idle: check the
 * protected data. Every grant carries this flag until an exclusive holder that got the flag has released the lock, or
 * the cluster forgets the death: see paxshm_lock(3). The death of a shared holder is not reported. */
#define PAXSHM_OWNER_DIED 1u
#define PAXSHM_REENTERED 2u /* this handle held the lock already; one more release is needed */

struct paxshm_grant {
	uint32_t size;
	uint32_t flags;           /* PAXSHM_OWNER_DIED, PAXSHM_REENTERED */
	uint64_t token;           /* fencing token: greater than that of each earlier exclusive holder of the key */
	struct paxshm_who holder; /* filled on -EBUSY; its size need not be set */
	/* With PAXSHM_STAMPS, unless re-entered: when this host's agent took the request, sent its command to the
	 * cluster, learnt that the command was chosen, and granted the lock (CLOCK_MONOTONIC). 0: the grant needed
	 * no such step. */
	uint64_t stamp_ns[4];
};

/* Creates a handle for a key of `len` bytes, which are copied. Does not acquire the lock. *ret_handle belongs to the
 * session and is valid until paxshm_lock_unref() or paxshm_close(). -EINVAL, -ENAMETOOLONG, -ENOMEM. */
int paxshm_lock_ref(paxshm_session *s, const void *key, size_t len, paxshm_lock_handle **ret_handle) PAXSHM_MUST_CHECK;

/* Frees a handle; no other thread may use it any more. Returns -EBUSY and frees nothing if the handle holds or is
 * acquiring its lock. */
int paxshm_lock_unref(paxshm_lock_handle *l);

/* Acquires the lock. If `how` is NULL, the acquire is exclusive and waits with PAXSHM_RETRY and no deadline. `grant`
 * may be NULL. Its token and flags are filled on success, its holder on -EBUSY, and nothing otherwise.
 * In the shared mode (PAXSHM_PR) any number of handles in the cluster hold the lock, and none holds it exclusively. An
 * exclusive holder that asks for the shared mode re-enters.
 * Threads that use one handle count as one holder. If thread A holds the lock, thread B re-enters. If A is waiting, B
 * waits for the outcome of A's acquire.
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
 *   -ERANGE        no further fencing tokens could be reserved: see event=tokens.exhausted in paxshmd(8)
 *   -EDEADLK       this handle holds the lock shared and asks for it exclusively: release it first. Or, with
 *                  PAXSHM_DEADLOCKS, this wait is part of a deadlock: release this thread's locks, and begin again
 *   -ENOSYS        PAXSHM_CR, PAXSHM_CW or PAXSHM_PW. Warning: PAXSHM_NL gives an exclusive lock
 *   -EINVAL        unknown mode, flags or no_quorum; a size is not set
 *   -EINPROGRESS   with PAXSHM_ASYNC: an event will report the outcome
 *   -EALREADY      another acquire of this handle is in progress, and one of the two has PAXSHM_ASYNC
 *
 * With PAXSHM_ASYNC the call returns 0 or an error if it can decide without the agent, and -EINPROGRESS otherwise.
 * Exactly one event follows each -EINPROGRESS: PAXSHM_EVENT_GRANTED or PAXSHM_EVENT_REFUSED. Until then the acquire
 * counts against PAXSHM_CALLS_MAX. Call paxshm_next_event() whenever paxshm_fd() is readable: that call also sends
 * requests that found no room, and acts on deadlines. Warning: a granted lock excludes others even before the program
 * takes the event.
 *
 * The agent may not answer because it is stopped, hangs or was not restarted. An acquire then returns -ENOTCONN after
 * agent_timeout_ms if it has PAXSHM_NOWAIT, PAXSHM_RETURN or PAXSHM_FAIL, has passed its deadline, or was cancelled.
 * The session keeps its locks. Until the agent answers, further acquires that need the agent return -ENOTCONN at once.
 * If the agent grants the lock later, the lock is released again: by the session's next call that sends a request or
 * waits, by paxshm_close(), or when the process ends. A late grant is never mistaken for that of a later acquire. */
int paxshm_lock_acquire(paxshm_lock_handle *l, const struct paxshm_acquire *how,
			struct paxshm_grant *grant) PAXSHM_MUST_CHECK;

/* Withdraws the handle's PAXSHM_ASYNC acquire, and does not wait. After 0, its event is PAXSHM_EVENT_REFUSED with
 * ECANCELED, even if the grant came first. paxshm_cancel() does not affect such acquires.
 *   -ESRCH  the handle has no such acquire, or its event was taken already */
int paxshm_lock_cancel(paxshm_lock_handle *l);

/* Acquires n locks of one session, all or none, with one mode and one deadline. Release each with
 * paxshm_lock_release(). The call waits for one lock at a time, in the order of the keys (memcmp(3), a prefix first;
 * locks before names), and holds the earlier ones meanwhile. So callers that hold no other lock cannot deadlock.
 * `grants` is NULL, or has n elements with their sizes set; grants[i] belongs to locks[i]. If a lock cannot be acquired,
 * the flags of its grant are the positive errno and those of the others 0; on -EBUSY its holder is filled, too.
 * Returns what paxshm_lock_acquire() returns, and:
 *   -EINVAL  a key is given twice; the handles are of different sessions; PAXSHM_ASYNC
 *   -ENOMEM */
int paxshm_lock_many(paxshm_lock_handle *const *locks, size_t n, const struct paxshm_acquire *how,
		     struct paxshm_grant *grants);

/* Undoes one acquire. The last release frees the lock or hands it to the waiter of this host that has waited
 * longest. The call waits for the agent only if the request ring is full. If the lease has ended while the job was
 * suspended, it waits up to 20 s to learn whether the lock was kept.
 *   -ESTALE       the lock is not held, or was lost
 *   -ENETUNREACH  this host is cut off and cannot know whether the lock was still held
 * The acquire is undone despite these errors. It is not after -EALREADY: another thread is converting the lock. */
int paxshm_lock_release(paxshm_lock_handle *l) PAXSHM_MUST_CHECK;

/* Tests whether the lock is still held. The call never waits, and makes no system call unless the host is suspended.
 *   0             the lock is held. No other process can get it in a mode that conflicts before this host's lease
 *                 ends, even if the agent dies
 *   -ENETUNREACH  this host is suspended: no leader has renewed its lease, and another host may get the lock at any
 *                 time. Pause until the check returns 0 again; the lock was then held without interruption
 *   -ESTALE       the lock is not held, or was lost permanently
 * Warning: the process may be stopped right after the check. Only the fencing token protects against late writes. */
int paxshm_lock_check(paxshm_lock_handle *l) PAXSHM_MUST_CHECK;

#define PAXSHM_LINEARIZABLE 1u /* ask the cluster instead of this host's tables */

/* Finds the process that holds this lock. Holders on this host are read from shared memory; other hosts are asked. With
 * PAXSHM_LINEARIZABLE the answer is no older than the call. Set the size of *ret_who.
 *   0             *ret_who is filled; pid 0: the host is known, but did not report the process in time
 *   -ESRCH        the lock has no holder
 *   -ENETUNREACH  no quorum: this host's tables are older than a host lease
 *   -ENOTCONN     the session is over, or the agent did not answer within agent_timeout_ms
 *   -ECANCELED    paxshm_cancel() was called
 *   -ENOSPC       PAXSHM_CALLS_MAX calls are waiting */
int paxshm_holder(paxshm_session *s, const void *key, size_t len, uint32_t flags, struct paxshm_who *ret_who);

/* Finds the process that an address stands for.
 *   "lock:KEY"      the holder of that lock, as from paxshm_holder()
 *   "name:KEY"      the process that has that name, as from paxshm_lookup()
 *   "pid:HOST/PID"  a process that has a session; on another host it is found only if it also has a name
 * Returns -ESRCH if there is no such process, and -EINVAL if `address` has none of these forms. */
int paxshm_resolve(paxshm_session *s, const char *address, struct paxshm_who *ret_who);

#define PAXSHM_JOB_BYTES 28 /* of a job's id, including the NUL */

/* The batch job of a process, as its environment named it when it opened its session. Use it for display only. */
struct paxshm_job {
	uint32_t size;
	uint32_t pid;
	int32_t rank;              /* in its MPI program or job step; -1: none */
	char id[PAXSHM_JOB_BYTES]; /* "4711", or "4711_3" for a task of an array. It may contain any bytes. "": none */
};

/* Finds the job of the process `who`, on any host. If who->pid is 0, the process is the one that holds the lock `key`
 * on the host who->host_id; otherwise `key` is ignored. Deadline 0: agent_timeout_ms from now.
 *   -ESRCH      there is no such process, or it has neither a job nor a rank
 *   -ENODATA    the same holds for all processes of that host
 *   -ETIMEDOUT  no answer came by the deadline: that host is cut off, or an agent on the way is too old
 *   -ENOSYS     this host's agent is too old
 *   -EACCES     an extra session of PAXSHM_LOOK cannot ask
 * Other errors: -ENOTCONN, -ECANCELED, -EINTR, -ENOSPC. */
int paxshm_job(paxshm_session *s, const struct paxshm_who *who, const void *key, size_t len, uint64_t deadline_ns,
	       struct paxshm_job *ret_job);

/* ---- semaphores, values, counters and conversion ----
 *
 * These calls return -ENOSYS if this host's agent is of 0.1.0, and -EOPNOTSUPP while another host's is. */

#define PAXSHM_PERMITS_MAX 1023
/* The number of a permit: 0 to limit - 1. */
#ifndef __cplusplus
#define PAXSHM_PERMIT(token) ((uint32_t)((token) % 1024))
#else
#define PAXSHM_PERMIT(token) (static_cast<uint32_t>((token) % 1024))
#endif

/* Like paxshm_lock_ref(), for a semaphore: at most `limit` handles in the cluster hold the key at once, each with a
 * permit of its own number. The handle is acquired, checked and released like any other, and the mode must be 0 or
 * PAXSHM_PR. Re-entry takes no second permit. Requests with other limits, shared and exclusive ones wait until all
 * permits are returned. Tokens rise for each number, but not from one number to another.
 * Returns -EINVAL if `limit` is 0 or above PAXSHM_PERMITS_MAX. */
int paxshm_semaphore_ref(paxshm_session *s, const void *key, size_t len, uint32_t limit,
			 paxshm_lock_handle **ret_handle) PAXSHM_MUST_CHECK;

/* Converts a lock that this handle has acquired once, exclusively, to PAXSHM_PR. No writer comes in between, and the
 * token stays. The call waits for no other holder. `how` and `grant` may be NULL; how->mode is ignored. Converting to
 * the mode that the handle has does nothing. After an error the handle holds what it held before, except -ENOTCONN.
 *   -EDEADLK   the handle holds the lock shared, and `mode` is PAXSHM_EX: release it first
 *   -ESTALE    the lock is not held, or was lost
 *   -EBUSY     the handle has acquired the lock more than once
 *   -EALREADY  another thread is converting it
 *   -ENOTCONN  the agent does not answer. The lock is released
 *   -ENOSYS    PAXSHM_CR, PAXSHM_CW or PAXSHM_PW
 * Other errors are those of paxshm_lock_acquire(). */
int paxshm_lock_convert(paxshm_lock_handle *l, uint32_t mode, const struct paxshm_acquire *how,
			struct paxshm_grant *grant);

/* The same for a lock that this thread has acquired by its key, with paxshm_lock(). */
int paxshm_convert(paxshm_session *s, const char *key, uint32_t mode) PAXSHM_MUST_CHECK;

#define PAXSHM_VALUE_MAX 32      /* bytes of the value beside a lock */
#define PAXSHM_VALUE_KEY_MAX 192 /* bytes of a key that has a value */

/* Reads the value beside a lock that this handle holds, in any mode.
 *   -ENODATA  the key has no value. A new era has none
 *   -ERANGE   the value has more than `cap` bytes
 *   -ESTALE   the lock is not held, or was lost */
int paxshm_lock_value(paxshm_lock_handle *l, void *value, size_t cap, size_t *ret_len);

/* Writes the value beside a lock that this handle holds exclusively, and returns when the cluster has agreed on it.
 * The value outlasts the lock's release. `len` 0 erases it.
 *   -EMSGSIZE      more than PAXSHM_VALUE_MAX bytes
 *   -ENAMETOOLONG  the key has more than PAXSHM_VALUE_KEY_MAX bytes
 *   -EBADF         the handle holds the lock shared
 *   -ENOSPC        the cluster has no room for another value
 *   -ESTALE        the lock is not held, or was lost
 *   -ENETUNREACH   no quorum; the call does not wait for one
 * After -ESTALE, -ENETUNREACH, -ECANCELED, -EINTR and -ENOTCONN the value may be written all the same. The next read
 * that succeeds, by this holder or a later one, shows whether it was; the write takes no effect after that read. */
int paxshm_lock_set_value(paxshm_lock_handle *l, const void *value, size_t len) PAXSHM_MUST_CHECK;

/* Like paxshm_lock_set_value(), but only if the key has no value; `len` is not 0. Returns 1 if it has written, and 0 if
 * the key keeps its value. */
int paxshm_lock_init_value(paxshm_lock_handle *l, const void *value, size_t len) PAXSHM_MUST_CHECK;

/* Adds `by` to a counter, and stores the number that it had before in *ret_before. A counter is a value in decimal
 * digits; create it with paxshm_lock_set_value(). The call waits while the key's lock is held. No number is given
 * twice while every `by` is positive and nobody writes the value. After -ECONNRESET, -ETIMEDOUT, -ECANCELED, -EINTR and
 * -ENOTCONN the addition may take effect all the same, and its numbers are then skipped.
 *   -ENODATA    the key has no value: it was never set, or a new era has begun
 *   -EILSEQ     the value is not a decimal number
 *   -EOVERFLOW  the sum does not fit into 64 bits; the counter is unchanged
 *   -EDEADLK    this thread holds the key by paxshm_lock()
 *   -ECONNRESET this host fell behind or was declared down, and does not know whether the addition took effect
 * Other errors are those of paxshm_lock_acquire(). */
int paxshm_count(paxshm_session *s, const void *key, size_t len, int64_t by, uint64_t deadline_ns,
		 int64_t *ret_before) PAXSHM_MUST_CHECK;

/* ---- files: their locks, and work that is done once ----
 *
 * strerror(3) describes the errors of a path: -EACCES, -ENOTDIR, -ELOOP, -ENAMETOOLONG and others. */

#define PAXSHM_FILE_KEY_BYTES 193 /* of a file's key, including the NUL */

/* Makes the key of a file, which is the same for "a.h5", "./a.h5" and a symbolic link to it, whether or not the file
 * exists. Hard links, and mounts at different paths, have different keys. Returns the length of the key.
 * After this process has acquired the key, it sees what earlier holders did to the file, also on NFS. */
int paxshm_file_key(const char *path, char ret_key[PAXSHM_FILE_KEY_BYTES]) PAXSHM_MUST_CHECK;

typedef struct paxshm_once paxshm_once; /* work in progress: a marker, and its lock */

/* Begins work that is done once. The file `path` is a marker that says that it is done; the work must not write it.
 * `how` and `grant` are those of paxshm_lock_acquire(), for the exclusive lock of that file, and may be NULL.
 *   1                do the work, then call paxshm_once_end(). *ret_once holds the lock, which is not recursive
 *   0                the marker exists, perhaps after a wait for another caller. No lock is held
 *   -EACCES, -EROFS  the marker could not be created
 *   -EISDIR          `path` is a directory, or ends with a slash
 * Other errors are those of the path and of paxshm_lock_acquire(). */
int paxshm_once_begin(paxshm_session *s, const char *path, const struct paxshm_acquire *how, struct paxshm_grant *grant,
		      paxshm_once **ret_once) PAXSHM_MUST_CHECK;

/* Creates the marker and its missing folders, unless `done` is 0; then the next caller does the work. Releases the lock
 * and frees `once`, also after an error. Call it before paxshm_close().
 *   -ESTALE, -ENETUNREACH  as from paxshm_lock_release(): the marker was not created
 * Other errors are those of open(2) and mkdir(2). */
int paxshm_once_end(paxshm_once *once, int done) PAXSHM_MUST_CHECK;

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
	/* 1: a leader is known, or was known a moment ago; the other fields are then no older than a host lease */
	uint32_t quorum;
	uint32_t agent_pid;
	uint64_t incarnation;    /* of this host; 0: not registered yet */
	uint64_t ballot;         /* the highest one seen */
	uint64_t applied;        /* log slots that the tables include */
	uint64_t chosen;         /* log slots known to be chosen, without a gap */
	uint64_t history;        /* cluster instance id: a random number chosen at bootstrap */
	uint64_t agent_starts;   /* how many agents have used this agent state */
	uint64_t fresh_as_of_ns; /* CLOCK_MONOTONIC */
	/* end of this host's lease, CLOCK_MONOTONIC; 0: it has none; UINT64_MAX: no end (it is the only voter) */
	uint64_t lease_until_ns;
	uint64_t host_lease_ns; /* length of a host lease */
	/* entries of the lock table in use: locks that are delegated, waited for, or marked OWNER_DIED */
	uint32_t locks, locks_max;
	uint32_t waits, waits_max; /* hosts that wait, summed over all locks */
	uint32_t sessions;         /* open on this host */
	uint32_t cells, cells_max; /* storage for keys longer than 64 bytes, and for values */
	/* Id of a host whose voter list differs. This host grants nothing until the configuration is corrected. 0:
	 * there is no such host. */
	uint32_t refused_by;
	/* Counters of this host since its agent state was created. */
	uint64_t grants, releases, handovers, refusals, deaths, requests;
	uint64_t revocations; /* locks given back to the cluster because another host requested them */
	uint64_t evictions;   /* idle locks given back because few entries were free */
	/* gates (locks in the shared memory of this host) that the agent repaired after a process died */
	uint64_t repairs;
	uint64_t nonsense; /* gates and their wait queues that a program had overwritten */
	/* hash of the replicated tables at `applied`, equal on all hosts; 0 without PAXSHM_STATUS_HASH */
	uint64_t state_hash;
	/* The caller as others see it: its session, and the pid and uid that the agent knows it by. In a container
	 * these may differ from getpid() and geteuid(). All are 0 in a PAXSHM_LOOK session that found all sessions in
	 * use. */
	uint32_t session, pid, uid;
	/* 1: the pids that this library shows are not those of the caller's kill(2) and /proc */
	uint32_t foreign_pids;
	/* Why a new lock is refused in spite of a quorum. 0: it is not. 1: the fencing tokens are used up. 2: the lock
	 * table is full. 3: this host has all its claims. 4: the site has no room for this space. */
	uint32_t lacks;
	uint32_t spare;
};

#define PAXSHM_STATUS_HASH 1u /* compute state_hash, which reads all tables */

/* Fills *ret_status with the state of this host and its cluster. `flags` is 0 or PAXSHM_STATUS_HASH. */
int paxshm_status(paxshm_session *s, uint32_t flags, struct paxshm_status *ret_status);

/* Returns why the session cannot get locks now, as a static string of one line; NULL if no cause is known. Call it
 * to explain -ENETUNREACH or -ETIMEDOUT. */
const char *paxshm_obstacle(paxshm_session *s);

struct paxshm_host {
	uint32_t size;
	uint32_t id;
	char name[PAXSHM_NAME_BYTES];
	/* The configured role. 1: voter. 2: observer. 3: voter that has no vote because it lost its state. 0: the
	 * host was removed from the configuration, but is still running. */
	uint32_t role;
	uint32_t linked;      /* 1: connected, or this host itself */
	uint64_t incarnation; /* 0: never registered */
};

/* Iterates over the hosts by rising id. Start with *cursor 0. Returns 1 if *ret_host was filled, and 0 at the end. */
int paxshm_next_host(paxshm_session *s, uint32_t *cursor, struct paxshm_host *ret_host);

#define PAXSHM_HOST_IDS 1024 /* every host id is smaller */

/* Sets ret_up[id] to 1 for each host that is up, and to 0 for all other ids. A session's links do not tell that: most
 * observers have no link to each other, and an observer does not run a space that is idle there. So the call asks the
 * site's agent, as paxshm_spaces() does. Returns 0, an error of paxshm_open(), or -ENOSYS if the agent is too old. */
int paxshm_hosts_up(const struct paxshm_options *options, uint8_t ret_up[PAXSHM_HOST_IDS]);

#define PAXSHM_LINK_UP 1     /* connected */
#define PAXSHM_LINK_SEALED 2 /* encrypted with TLS: both hosts have proved that they have the cluster's key */
#define PAXSHM_LINK_RDMA 4   /* the link uses RDMA instead of TCP */
#define PAXSHM_LINK_OLDER 8  /* the other host runs an earlier paxshmd, which lacks features of this one */

/* Returns the PAXSHM_LINK_ flags of this host's link to `host_id`. Returns 0 if there is no link or host_id is this
 * host, and -EINVAL if there is no such id. */
int paxshm_link(paxshm_session *s, uint32_t host_id);

/* A new era begins, with all locks free, when a majority of the voters has lost its state. */
struct paxshm_era {
	uint32_t size;
	uint32_t era;      /* the first era is 0 */
	uint64_t since_ns; /* when this host entered the era, CLOCK_MONOTONIC */
	uint64_t opens_ns; /* when the old leases end and the next era can begin; 0: no new era is pending */
	/* State of the era file, which a voter keeps on disk so that it never votes twice. 1: written. 2: written,
	 * but to memory, so a reboot removes it. 0: this host needs none. -EAGAIN: not written yet. Another negative
	 * errno: the write failed. */
	int32_t record;
	int32_t spare;
};

/* Fills *ret_era. Returns -ENOSYS if this host's agent is too old to have eras. */
int paxshm_era(paxshm_session *s, struct paxshm_era *ret_era);

/* A pending change of the voters: the configuration lists other voters than the current ones. */
struct paxshm_next {
	uint32_t size;
	uint32_t waits_for; /* id of the host that the change waits for; 0: none */
	/* Why the change waits for that host. 1: the host lacks the tables or its era file. 2: it is not connected.
	 * 3: it has not reported its voter list. 4: its configuration lists other voters. 5: its configuration lists `voters`,
	 * and that of no other voter does. */
	uint32_t reason;
	uint32_t voters[7]; /* ids of the desired voters; unused entries are 0 */
};

/* Returns 1 and fills *ret_next while a change of the voters is pending, and 0 otherwise. */
int paxshm_next_voters(paxshm_session *s, struct paxshm_next *ret_next);

#define PAXSHM_BUCKETS 15

struct paxshm_histogram {
	uint64_t count, sum_us;
	uint64_t buckets[PAXSHM_BUCKETS]; /* cumulative: how many took at most bounds_us[i]; the last is `count` */
};

/* How long the lock acquires of this host's programs took, since its agent state was created. An acquire is counted
 * once, when it is granted, times out or is interrupted. Not counted: warm acquires, those that get the lock while
 * they still spin, other errors, names, and programs that are linked with an earlier library. */
struct paxshm_timings {
	uint32_t size;
	uint32_t spare;
	uint64_t bounds_us[PAXSHM_BUCKETS]; /* rising; the last is UINT64_MAX */
	struct paxshm_histogram cold;       /* the agent was asked for a lock that was free at that moment */
	struct paxshm_histogram wait;       /* another thread had the lock, or a host had it, in use or idle */
};

/* Fills *ret_timings. Returns -ENOSYS if an earlier paxshmd made this host's shared memory without room for them. */
int paxshm_timings(paxshm_session *s, struct paxshm_timings *ret_timings);

/* lock_info.flags. PAXSHM_OWNER_DIED means there that the lock has no holder and its last holder died. */
#define PAXSHM_KEPT 2u     /* the lock is idle: it is delegated to this host and has no holder */
#define PAXSHM_RECALLED 4u /* this host is giving the lock back, usually because another host requested it */

struct paxshm_lock_info {
	uint32_t size;
	uint32_t key_len;
	unsigned char key[PAXSHM_KEY_MAX + 1]; /* followed by a NUL */
	/* The holder. pid 0: only the host is known (ask paxshm_holder()). host_id 0: no host has the lock. For a
	 * shared lock this is one of the holders, on this host if possible; paxshm_holders() returns all. */
	struct paxshm_who owner;
	uint32_t waiting; /* hosts that wait */
	uint32_t flags;   /* PAXSHM_OWNER_DIED, PAXSHM_KEPT, PAXSHM_RECALLED */
	uint32_t mode;    /* enum paxshm_mode in which hosts have the lock; 0: no host has it */
	uint32_t holders; /* hosts that have the lock */
	uint32_t waiters; /* threads of this host that wait */
	/* Counters of this host. They are 0 unless this host has the lock exclusively or had it recently. */
	uint32_t acquired;  /* acquisitions, plus times the agent took the lock back from the programs; wraps around */
	uint64_t series;    /* counters of two calls may be compared if both show the same series */
	uint64_t handed;    /* times the lock was handed directly from one holder to the next */
	uint64_t revoked;   /* times the lock was given back because another host requested it */
	uint32_t limit;     /* of a semaphore, whose mode is PAXSHM_PR and whose `holders` counts permits; else 0 */
	uint32_t value_len; /* bytes of the value beside the lock; 0: it has none */
};

/* Iterates over the entries of the lock table, in no particular order. Cursor and return values are those of
 * paxshm_next_host(). Each lock is shown as it was at one instant; locks that appear or vanish during the iteration
 * may be missing. */
int paxshm_next_lock(paxshm_session *s, uint32_t *cursor, struct paxshm_lock_info *ret_info);

/* Fills *ret_info for one lock; set its size first. Returns -ESRCH if the lock has no entry in the lock table. */
int paxshm_look(paxshm_session *s, const void *key, size_t len, struct paxshm_lock_info *ret_info);

struct paxshm_waiter {
	uint32_t size;
	uint32_t mode;         /* the requested enum paxshm_mode */
	struct paxshm_who who; /* pid 0: the waiter is a host, which waits on behalf of one of its processes */
	uint32_t limit;        /* of the semaphore that it asks for; 0: it asks for a lock */
	uint32_t spare;
};

/* Lists the waiters of a lock: first the threads of this host, longest wait first, then the waiting hosts (this one
 * included) in queue order. Writes up to `max` entries. Set ret_waiters[0].size only; it gives the size of every
 * entry. Returns the number of waiters, which may exceed `max`, or -ENOMEM. */
int paxshm_waiters(paxshm_session *s, const void *key, size_t len, struct paxshm_waiter *ret_waiters, size_t max);

/* Lists the holders of a lock: first those on this host, oldest acquisition first, then the other hosts that have
 * the lock, each with pid 0, in no particular order. This host is left out if the lock is idle here. Another host is
 * listed even if the lock is idle there. A semaphore has one entry for each permit, with its token. `max`, sizes and
 * return values are those of paxshm_waiters(). */
int paxshm_holders(paxshm_session *s, const void *key, size_t len, struct paxshm_who *ret_who, size_t max);

#define PAXSHM_DEADLOCK_MAX 64 /* members of a cycle; a longer one is not found */

/* Why a member may not be what keeps its lock held. A cycle with such a member is only a possible deadlock. */
#define PAXSHM_BY_HANDLE 1u /* it acquired a handle without PAXSHM_DEADLOCKS: another thread may release that */
#define PAXSHM_ENCLOSED 2u  /* it runs under a paxctl lock that holds the key, and whose command may not wait for it */

/* A thread that holds `key`, and waits for the key of the next member. The last one waits for that of the first. */
struct paxshm_deadlock_member {
	uint32_t size;
	uint32_t flags;        /* PAXSHM_BY_HANDLE, PAXSHM_ENCLOSED */
	struct paxshm_who who; /* the process that waits, with the token of `key` */
	uint32_t held_mode;    /* enum paxshm_mode in which `key` is held */
	uint32_t wanted_mode;  /* and in which it asks for the next key */
	uint32_t spare;
	uint32_t key_len;
	unsigned char key[PAXSHM_KEY_MAX + 1]; /* followed by a NUL */
};

/* Searches the cluster for a deadlock that keeps this lock held: one that the lock is part of, or that its holder waits
 * behind. Only threads that have waited for a second count. Writes up to `max` members. Set ret_members[0].size only;
 * it gives the size of every entry. Returns the number of members, which may exceed `max`; 0: none was found.
 *   -ETIMEDOUT    a host did not answer until the deadline; 0 means agent_timeout_ms
 *   -ENOSYS       this host's agent is too old
 *   -EACCES       an extra session of PAXSHM_LOOK
 *   -ENOTCONN, -ECANCELED, -EINTR, -ENOSPC  as for an acquire
 * After an error the contents of ret_members are undefined. */
int paxshm_deadlock(paxshm_session *s, const void *key, size_t len, uint64_t deadline_ns,
		    struct paxshm_deadlock_member *ret_members, size_t max);

/* Makes the voter `host_id` the leader: the current leader gives up its lease so that this voter can take over. Returns
 * 0 when the request was sent. paxshm_status() shows when the change is done, usually within milliseconds.
 *   -EPERM         allowed only for root and the user that runs the agent
 *   -EINVAL        not a voter of this cluster
 *   -ENETUNREACH   no leader is known
 *   -EAGAIN        this host has only just become the leader: try again
 *   -EHOSTUNREACH  the leader has no contact with that host
 *   -ENOTCONN      the session is over, or the agent did not answer within agent_timeout_ms
 *   -ECANCELED     paxshm_cancel() was called
 * After -ENOTCONN, -ECANCELED and -EINTR the leader may move all the same. */
int paxshm_move_leader(paxshm_session *s, uint32_t host_id);

/* ---- names: one process in the whole cluster, which others find by a key ----
 *
 * A name is a lock with published data: the process that has the name, and its address. The rules of locks apply to
 * names. A name has one holder, its tokens rise, and its waiters are served in order. A name is free when its session
 * is closed or its process ends. A name and a lock with the same key are independent.
 *
 * Every call about names returns -ENOSYS if this host's agent does not support names: install a newer paxshmd. Calls
 * that change a name return -EOPNOTSUPP if another host's paxshmd does not support them; the agent's log says which.
 */

#define PAXSHM_ADDRESS_MAX 1023 /* bytes of a published address, without the NUL */

enum paxshm_name_state {
	PAXSHM_NAME_STARTING = 1,    /* the program was started, and has not reported that it is ready */
	PAXSHM_NAME_READY,           /* the program is ready; its address is published, if it gave one */
	PAXSHM_NAME_WAITING,         /* the program ended or could not be started, and is restarted in retry_ms */
	PAXSHM_NAME_STOPPING,        /* paxshm_stop() was called */
	PAXSHM_NAME_CONTINUED = 256, /* for paxshm_name_report() only: the program continues in another process */
};

struct paxshm_name_info {
	uint32_t size;
	uint32_t key_len;
	unsigned char key[PAXSHM_KEY_MAX + 1]; /* followed by a NUL */
	struct paxshm_who who; /* the program; who.token rises with each start. pid 0: no program is running */
	uint32_t uid;          /* the program's user */
	uint32_t state;        /* enum paxshm_name_state */
	/* Why the last start failed. 0: no start failed. Below 0: the negative errno with which the program could
	 * not be started. 1 to 255: its exit status. Above 255: 256 plus the signal that killed it. */
	int32_t reason;
	uint32_t retry_ms; /* WAITING: time until the next start; 0: no start is scheduled */
	uint32_t failures; /* consecutive failed starts, up to 255 */
	uint32_t waiting;  /* hosts that wait for the name */
	uint32_t address_len;
	char address[PAXSHM_ADDRESS_MAX + 1]; /* followed by a NUL; "": none */
};

/* Finds the process that has the name, and starts nothing. With `flags` 0 the call reads shared memory and makes no
 * system call. With PAXSHM_LINEARIZABLE the answer is no older than the call.
 *   -ESRCH        no process has the name
 *   -ENETUNREACH  no quorum */
int paxshm_lookup(paxshm_session *s, const void *key, size_t len, uint32_t flags, struct paxshm_who *ret_who);

/* Returns 1 if a process is running under the name, and 0 if none is. The call detects the end of a process on this
 * host before the agent does. */
int paxshm_alive(paxshm_session *s, const void *key, size_t len);

#define PAXSHM_FIND_READY 1u  /* match only a program that is ready */
#define PAXSHM_FIND_NOWAIT 2u /* do not wait: return -ESRCH */
#define PAXSHM_FIND_ANY 4u    /* also match a name that has no running program, or only waiters; who.pid is 0 */
#define PAXSHM_FIND_FAILED 8u /* also match a program that failed or could not be started: WAITING, with a reason */

struct paxshm_find {
	uint32_t size;
	uint32_t flags;       /* PAXSHM_FIND_READY, PAXSHM_FIND_NOWAIT, PAXSHM_FIND_ANY, PAXSHM_FIND_FAILED */
	uint64_t newer;       /* match only a greater token, to wait for the replacement of a dead program; 0: any */
	uint64_t deadline_ns; /* absolute CLOCK_MONOTONIC, 0: none */
};

/* Waits until a program that matches `how` has the name, and fills *ret_info; set its size first. If `how` is NULL,
 * the call acts as with PAXSHM_FIND_NOWAIT. Errors: -ESRCH, -ETIMEDOUT, -ECANCELED, -ENETUNREACH. */
int paxshm_find(paxshm_session *s, const void *key, size_t len, const struct paxshm_find *how,
		struct paxshm_name_info *ret_info);

/* Iterates over the names of the cluster, as paxshm_next_lock() does over locks. Like paxshm_children(), it leaves out
 * the names of starters, which begin with "paxshm.starter/". */
int paxshm_next_name(paxshm_session *s, uint32_t *cursor, struct paxshm_name_info *ret_info);

/* Lists the waiters of a name, as paxshm_waiters() does for a lock. */
int paxshm_name_waiters(paxshm_session *s, const void *key, size_t len, struct paxshm_waiter *ret_waiters, size_t max);

struct paxshm_name_room {
	uint32_t size;
	uint32_t names, names_max;         /* names in use, and the cluster's capacity */
	uint32_t addresses, addresses_max; /* storage for addresses, in pieces of 64 bytes */
	uint32_t cells, cells_max;         /* storage for names longer than 64 bytes */
};

/* Fills *ret_room with the use and the capacity of the cluster's storage for names and addresses. */
int paxshm_name_room(paxshm_session *s, struct paxshm_name_room *ret_room);

/* Registers this process under the name until the session ends. Lookups on this host find the process at once,
 * and so does PAXSHM_LINEARIZABLE on others. It becomes ready when it calls paxshm_publish(). Returns -EEXIST if
 * another session or this one has the name. */
int paxshm_register(paxshm_session *s, const void *key, size_t len);

/* Like paxshm_register(), but waits in the queue while the name is taken. With an address the process is ready at
 * once; `address` may be NULL. Returns -ETIMEDOUT at the deadline. */
int paxshm_register_wait(paxshm_session *s, const void *key, size_t len, const char *address, uint64_t deadline_ns);

/* Undoes paxshm_register().
 *   -ESRCH   this session did not register the name
 *   -ESTALE  the name was lost earlier (PAXSHM_EVENT_LOST); the session can now register it again
 * After -ENETUNREACH the name is released too, and the cluster learns of it later. */
int paxshm_unregister(paxshm_session *s, const void *key, size_t len);

/* Marks the caller's name as ready and publishes `address`, atomically. The address is any text without control
 * characters, or NULL for none. The name is the one that this session registered last. If it registered none, the
 * name comes from PAXSHM_NAME and PAXSHM_NAME_TOKEN in the environment.
 *   -ESRCH   the caller has no name
 *   -ESTALE  another program has the name now
 *   -EPERM   the name belongs to another user
 *   -ENOSPC  the storage for addresses is full
 * After -ECANCELED, -EINTR and -ENOTCONN the address may be published all the same. */
int paxshm_publish(paxshm_session *s, const char *address);

/* Like paxshm_publish() without an address. */
int paxshm_ready(paxshm_session *s);

#define PAXSHM_STOP_NEXT 1u /* end only the running program: the next waiter takes over */

/* Ends the program that has the name and all waiters for the name, and waits until the program has lost the
 * name: it has ended, has unregistered, or its host was declared down.
 *   -ESRCH      no program runs under the name
 *   -EPERM      the program belongs to another user
 *   -ETIMEDOUT  the deadline passed
 * After -ETIMEDOUT, -ECANCELED, -EINTR and -ENOTCONN the program may be stopped all the same. */
int paxshm_stop(paxshm_session *s, const void *key, size_t len, uint32_t flags, uint64_t deadline_ns);

/* ---- names, for a supervisor: a program that runs another one under a name, as `paxctl run` does ---- */

/* Like paxshm_lock_ref(), for a name. Acquire, release, check and LOST events work as for a lock. An acquire also
 * returns -ESHUTDOWN if the name is being stopped. Call paxshm_adopt() for the program before it runs. */
int paxshm_name_ref(paxshm_session *s, const void *key, size_t len, paxshm_lock_handle **ret_handle) PAXSHM_MUST_CHECK;

struct paxshm_name_report {
	uint32_t size;
	uint32_t state;      /* STARTING, READY, WAITING or CONTINUED */
	uint32_t pid;        /* of the program, as fork() returned it; 0: this process */
	int32_t reason;      /* WAITING: as in struct paxshm_name_info */
	uint32_t retry_ms;   /* WAITING: time until the next start */
	uint32_t failures;   /* consecutive failed starts, up to 255; the next holder reads it with paxshm_find() */
	const char *address; /* READY; NULL: none */
};

/* Publishes the state of the program. The caller must have acquired the handle. STARTING announces a new program,
 * and stores a token greater than all earlier ones in *ret_token (may be NULL). Pass that token to the program as
 * PAXSHM_NAME_TOKEN.
 *   -ESTALE     the name is not held
 *   -ESHUTDOWN  the name is being stopped
 * After -ECANCELED, -EINTR and -ENOTCONN the report may be published all the same. */
int paxshm_name_report(paxshm_lock_handle *l, const struct paxshm_name_report *report, uint64_t *ret_token);

/* ---- names whose program is started on first use ---- */

enum paxshm_restart {
	/* When the program ends, the name is free, and the next use starts the program again. */
	PAXSHM_TEMPORARY = 0,
	/* The program is restarted whenever it ends. If its host is lost, another host starts it: one with a starter of
	 * this user in the caller's batch job (paxctl-starter(1)), or one that has asked for the name. */
	PAXSHM_PERMANENT = 1,
};

/* How to start the program of a name. The caller keeps ownership of all pointers. */
struct paxshm_child {
	uint32_t size;
	uint32_t restart;      /* enum paxshm_restart; does not change a program that is already running */
	char *const *argv;     /* NULL-terminated; argv[0] is the path of the program */
	char *const *envp;     /* NULL-terminated; NULL: the caller's environment; on another host, the starter's */
	const char *cwd;       /* NULL: the caller's working directory */
	const char *placement; /* the host that starts the program, by its starter; NULL: this host */
};

/* A name and how to start its program. The caller allocates the structure; paxshm_name_init() fills it. */
struct paxshm_name {
	uint32_t size;
	uint32_t key_len;
	unsigned char key[PAXSHM_KEY_MAX + 1];
	const struct paxshm_child *child; /* owned by the caller; NULL: using the name starts no process */
};

/* Fills *n, and starts no process. Errors: -EINVAL, -ENAMETOOLONG. */
int paxshm_name_init(struct paxshm_name *n, const void *key, size_t len, const struct paxshm_child *child);

/* Finds the process that has the name, and starts the program if none is running.
 *   -ESRCH         no program is running, and n->child is NULL
 *   -ECHILD        the program was started and has already ended
 *   -EHOSTUNREACH  `placement` is no host of the cluster, or no starter of this user runs there
 *   -EPERM         another user holds that starter's name, or the links between the hosts are not encrypted
 *   -E2BIG         key, directory, argv and envp are too long for another host: about 4,000 bytes in all
 * Other errors: -ETIMEDOUT, -ECANCELED, -EINTR, -ENETUNREACH, and the errno with which the start failed. A start that
 * has begun continues when the call ends early. */
int paxshm_ensure(paxshm_session *s, const struct paxshm_name *n, uint64_t deadline_ns, struct paxshm_who *ret_who);

/* Like paxshm_ensure() for n names. Returns how many of their programs are running. */
int paxshm_start_children(paxshm_session *s, const struct paxshm_name *names, size_t n, uint64_t deadline_ns);

/* Iterates over the processes of this host that have a name, as paxshm_next_host() does over hosts. */
int paxshm_children(paxshm_session *s, uint32_t *cursor, struct paxshm_who *ret_who);

/* ---- messages ----
 *
 * Any session of the cluster can send to any other. A message is delivered at most once, and messages from one thread
 * to one receiver arrive in order, except that one which "may have been delivered" (below) can arrive late. A message
 * waits in the receiver's mailbox until paxshm_recv() takes it, and is lost if the receiver ends first.
 *
 * An address is "lock:KEY" (the process that holds this lock), "name:KEY" (the program that has this name) or
 * "pid:HOST/PID". A process receives messages from its first paxshm_recv() on, through the session of that call.
 *
 * After these errors the message was not delivered, so it is safe to send it again:
 *   -ESRCH        there is no such receiver
 *   -EAGAIN       the receiver's mailbox is full
 *   -EMSGSIZE     the message has more than 4,096 bytes
 *   -ENETUNREACH  the receiver's host or this host is cut off
 *   -EOPNOTSUPP   the receiver's agent does not support messages
 * After these errors the message may have been delivered, so ask the receiver before you send it again:
 *   -EPIPE        the receiver ended before it replied, or the connection to its host broke
 *   -ETIMEDOUT    no answer came by the deadline
 *   -ECANCELED    paxshm_cancel() was called
 *   -EINTR        a signal was handled (PAXSHM_INTERRUPTIBLE)
 *   -ENOTCONN     the session is over
 * Other errors:
 *   -EINVAL       the address is not valid
 *   -ENOSPC       64 messages of this session are in flight
 *   -EACCES       the session is read-only (PAXSHM_LOOK)
 *   -ENOSYS       this host's agent does not support messages
 */

#define PAXSHM_MESSAGE_MAX 4096        /* bytes; for more, send the address of a socket */
#define PAXSHM_UID_UNKNOWN 0xffffffffu /* no user has this id */

struct paxshm_message {
	uint32_t size;
	uint32_t len;
	const void *bytes;      /* valid until this thread's next call of the function that filled the structure */
	struct paxshm_who from; /* the sender */
	uint64_t call;          /* for paxshm_reply(); 0: the sender expects no reply */
	/* The sender's effective user id, as the kernel reported it to the sender's agent. PAXSHM_UID_UNKNOWN: the
	 * message passed a link that is not encrypted. The library of release 0.1.0 does not write this field, and
	 * reduces `size`. */
	uint32_t uid;
	uint32_t reserved;
};

/* Puts a message into the receiver's mailbox, which holds up to 256 messages from each user. Waits at most
 * agent_timeout_ms. */
int paxshm_send(paxshm_session *s, const char *address, const void *bytes, size_t len);

/* Like paxshm_send() for n messages, in batches of up to 64. Stops at the first error; *sent counts the messages
 * before that error. If the error leaves delivery uncertain, later messages of that batch may have arrived too. */
int paxshm_send_many(paxshm_session *s, const char *address, const struct iovec *messages, size_t n, size_t *sent);

/* Takes the next message for this session, and waits for one until the deadline. Errors: -ETIMEDOUT, -ECANCELED,
 * -EINTR. */
int paxshm_recv(paxshm_session *s, struct paxshm_message *ret_message, uint64_t deadline_ns);

/* Sends a message and waits for the reply. A reply that arrives after the deadline is discarded. */
int paxshm_call(paxshm_session *s, const char *address, const void *bytes, size_t len, uint64_t deadline_ns,
		struct paxshm_message *ret_reply);

/* Replies to a message whose `call` is not 0. Use the session that received the message. The call does not wait, and
 * does not report whether the sender is still waiting. */
int paxshm_reply(paxshm_session *s, const struct paxshm_message *to, const void *bytes, size_t len);

/* Like paxshm_reply(), but makes the sender's call fail with `error`: -EOVERFLOW (the reply is too long) or
 * -EREMOTEIO (the receiver failed). */
int paxshm_reply_error(paxshm_session *s, const struct paxshm_message *to, int error);

/* Like paxshm_send() to a name, but first starts its program if necessary, as paxshm_ensure() does. */
int paxshm_name_send(paxshm_session *s, const struct paxshm_name *n, const void *bytes, size_t len,
		     uint64_t deadline_ns);

/* Like paxshm_call() to a name, but first starts its program if necessary, as paxshm_ensure() does. */
int paxshm_name_call(paxshm_session *s, const struct paxshm_name *n, const void *bytes, size_t len,
		     uint64_t deadline_ns, struct paxshm_message *ret_reply);

/* ---- events ---- */

enum paxshm_event_kind {
	PAXSHM_EVENT_GRANTED = 1, /* a PAXSHM_ASYNC acquire was granted */
	PAXSHM_EVENT_LOST,        /* a lock was lost; reported once for each handle that held one */
	PAXSHM_EVENT_SUSPENDED,   /* this host is cut off: stop using what its locks protect */
	PAXSHM_EVENT_RESUMED,     /* the lease was renewed: locks not reported LOST are still held */
	PAXSHM_EVENT_WANTED,      /* paxshm_stop() was called for a name of this session; `lock` is its handle */
	PAXSHM_EVENT_MAIL,        /* messages arrived: call paxshm_recv() until it returns -ETIMEDOUT */
	PAXSHM_EVENT_REFUSED,     /* a PAXSHM_ASYNC acquire failed; grant.flags is the positive errno */
};

/* Warning: for LOST and WANTED, compare `lock` with your own handles, but do not pass it to any call. It may be the
 * internal handle of a thread's paxshm_lock(), or another thread may have freed it and its memory may hold a new handle.
 * Release your own handle; release a lock acquired by paxshm_lock() by its key. */
struct paxshm_event {
	uint32_t size;
	uint32_t kind;            /* enum paxshm_event_kind */
	paxshm_lock_handle *lock; /* GRANTED, REFUSED: the handle of the acquire. LOST, WANTED: for comparison only */
	/* GRANTED, REFUSED: as from paxshm_lock_acquire(). WANTED: flags has PAXSHM_STOP_NEXT if the next waiter takes
	 * over */
	struct paxshm_grant grant;
};

/* Returns a descriptor for poll(2) that is readable while events are pending. The first call creates the descriptor,
 * and the session closes it. The descriptor can be readable without an event: about once in a host lease, ten
 * times a second while the host is suspended, and at any time while PAXSHM_ASYNC is in use.
 *   -ENOTCONN  the program has closed a descriptor of the session
 * Other errors: -EMFILE, -ENFILE, -ENOMEM. */
int paxshm_fd(paxshm_session *s);

/* Takes the next event, and needs no running agent. Set the size of *ret_event first. Whenever the descriptor was
 * readable, repeat the call as long as it returns 1.
 *   1          *ret_event is filled
 *   0          no event is pending
 *   -ENOTCONN  the session is over, and every LOST and REFUSED event was reported */
int paxshm_next_event(paxshm_session *s, struct paxshm_event *ret_event);

/* ---- helpers ---- */

/* Returns the deadline `ms` milliseconds from now. */
uint64_t paxshm_deadline_ms(uint64_t ms);

/* Describes a return value and its remedy. Returns a static string of one line, never NULL. */
const char *paxshm_strerror(int rc);

/* Returns "MAJOR.MINOR.PATCH" of the running library, which may be newer than this header. */
const char *paxshm_version(void);

#if defined(__GNUC__)
#pragma GCC visibility pop
#endif

#if defined(__cplusplus) && defined(__GNUC__)
#pragma GCC diagnostic pop
#endif

#ifdef __cplusplus
}
#endif

#endif
