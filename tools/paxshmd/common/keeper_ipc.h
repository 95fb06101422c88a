/* SPDX-License-Identifier: Apache-2.0 */
/*
 * keeper_ipc: the messages between keeper and agent over their socket pair. The keeper sends an agent all it needs,
 * then GO. The agent sends the keeper each descriptor that must outlive it, before its first use.
 *
 *   keeper -> agent   CONFIG SEGMENTS LISTEN SESSION* SPACE* LEDGER? JOURNAL? GO
 *                     (SPACE | SPACE_ENDED | RECORDED)*, and then END, LEAVE or PAUSE
 *   agent -> keeper   SERVES (SESSION_BEGINS ... SESSION_ENDED | SPACE_WANTED | SPACE_UNWANTED | RECORD)* IDLE
 *
 * The site's keeper sends a space's keeper CONFIG and SPACE, another CONFIG for each reload, and END when this
 * generation of the space is over.
 *
 * A message that was sent is never lost: after an agent's death the keeper first empties the socket. What a later
 * keeper must know is written to the process list (process_list.h) before the message is sent.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_COMMON_KEEPER_IPC_H
#define PAXSHM_TOOLS_PAXSHMD_COMMON_KEEPER_IPC_H

#include <stdbool.h>
#include <stdint.h>

#include "net/wire.h"
#include "shm/layout.h"

#define IPC_FD 3      /* the agent's end */
#define IPC_PIDFDS 9u /* processes of a session: its opener at place 0, and adopted ones */
#define IPC_FDS_MAX (2 + IPC_PIDFDS)
/* An older keeper may start an agent of a newer version. The agent takes over only if it has the same memory layout
 * and protocol, and writes the process list. */
#define IPC_VERSION (4u << 16 | LAYOUT_VERSION << 8 | WIRE_VERSION)

/* An agent that stops the programs of its names may take this much longer to leave. It is the default grace time of
 * those programs. */
#define LEAVE_NAMES_NS (2 * NS_PER_S)

/* Exit statuses of an agent. */
#define AGENT_EXIT_FATAL 3 /* this host cannot be part of the cluster: do not start again */
#define AGENT_EXIT_STATE 4 /* the agent state does not fit: start with new state */
#define AGENT_EXIT_ERROR(rc) ((rc) == -ENOMEM ? 5 : 1)

enum ipc_kind {
	IPC_CONFIG = 1, /* fd: struct config in a memfd */
	IPC_SEGMENTS,   /* fds: private, tables, arena; nonce, heir_of, bootstrap, gone_ns */
	IPC_LISTEN,     /* fds: UNIX socket or a space's channel, lock file, and perhaps a TCP socket */
	IPC_SESSION,    /* slot, pid, uid, pidfds, has_socket, welcomed; fds: rings, pidfds by place, socket */
	IPC_GO,         /* the keeper has handed everything over */
	IPC_END,        /* exit: another agent takes over */
	IPC_LEAVE,      /* exit: this host stops; a leader transfers leadership first */
	IPC_PAUSE,      /* the same, but the next keeper may go on with this state */
	/* To the site's agent: space, locks, generation; fd: the site's end of the space's channel. To the space's
	 * keeper: also bootstrap, gone_ns; fds: the other end, and the space's store. */
	IPC_SPACE,
	IPC_SPACE_ENDED, /* space */
	IPC_JOURNAL,     /* fd: the socket of common/journal_link.h; only for a pool's voter */
	IPC_LEDGER,      /* fd: see space_batch.h */
	IPC_RECORDED,    /* fd: as for IPC_LEDGER */

	IPC_SERVES = 100,
	IPC_SESSION_BEGINS, /* slot, pid, uid; fds: rings, pidfd, socket */
	IPC_WELCOMED,       /* slot: the program has received its descriptors */
	IPC_PIDFD,          /* slot, place; fd: the session has this process, too; no fd: that process has ended */
	IPC_SOCKET_CLOSED,  /* slot */
	IPC_SESSION_ENDED,  /* slot: close all of its descriptors */
	/* space, locks, generation; fds: both ends of a new channel: start this space. 106 is retired */
	IPC_SPACE_WANTED = 107,
	IPC_IDLE, /* stop this space */
	/* space: end it here, with its sessions, and record nothing. No answer comes, and SPACE_WANTED may follow at
	 * once. */
	IPC_SPACE_UNWANTED,
	IPC_RECORD, /* fd: see space_batch.h */

	/* Only in the keeper's fdstore (keeper/fdstore.h), beside those above. */
	IPC_KEEPER = 200, /* starts; fd: lock file */
	IPC_AGENT,        /* pid; fds: the keeper's end of the socket pair, pidfd */
	IPC_DEFERRED,     /* the state was too large to be kept up to date here */
	IPC_SPACE_STORE,  /* space, locks, generation; fds: both ends of its store */
};

struct ipc_message {
	uint32_t version, kind;
	union {
		uint32_t slot;
		uint32_t locks; /* of a space */
	};
	union {
		uint32_t place;
		uint32_t generation; /* of a space */
	};
	uint32_t pidfds; /* bit i: one at place i */
	union {
		uint32_t has_socket;
		uint32_t was_removed; /* to a space's keeper: this host's files are of a generation before a removal */
	};
	uint32_t welcomed, bootstrap;
	union {
		struct {
			uint32_t pid, uid; /* of the session's opener */
		};
		uint64_t gone_ns; /* CLOCK_BOOTTIME: no earlier state of the space has run here since; 0: unknown */
	};
	uint32_t starts; /* how many keepers in a row started without an agent that came to serve */
	union {
		uint64_t nonce;
		uint64_t space; /* its id: spaces/config/space.h */
	};
	uint64_t heir_of;
};

/* Returns whether the message still matters after the agent that sent it has ended. */
static inline bool keeper_ipc_is_lasting(const struct ipc_message *m)
{
	return m->kind != IPC_SERVES && m->kind != IPC_SPACE_WANTED && m->kind != IPC_IDLE &&
	       m->kind != IPC_SPACE_UNWANTED && m->kind != IPC_RECORD;
}

/* Sends a message with descriptors, which the caller still owns. Returns 0 or -errno; -EPIPE means that the other end
 * has closed. */
int keeper_ipc_send(int socket, const struct ipc_message *message, const int *fds, unsigned n);

/* Shuts the socket down, for use when an agent has missed a message. The agent then exits, and the next one receives
 * the whole state. */
void keeper_ipc_hang_up(int socket);

/* Returns 1 with a message, 0 if the other end has closed, -EAGAIN if `wait` is false and there is no message, or
 * another -errno. The caller owns the descriptors. */
int keeper_ipc_receive(int socket, bool wait, struct ipc_message *ret, int fds[IPC_FDS_MAX], unsigned *ret_n);

/* Works like keeper_ipc_receive() without waiting, but leaves the message in the socket. keeper_ipc_skip() removes it,
 * and returns 0 or -errno. */
int keeper_ipc_peek(int socket, struct ipc_message *ret, int fds[IPC_FDS_MAX], unsigned *ret_n);
int keeper_ipc_skip(int socket);

#endif
