/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fdstore: passes a keeper's state to the next keeper through systemd's descriptor store (FDSTORE=1 in sd_notify(3)).
 *
 * systemd keeps only two descriptors: both ends of a socket pair that nobody reads. In it lie messages of
 * common/keeper_ipc.h, with all descriptors of this host attached. So systemd has no work when sessions begin and end,
 * and a keeper that is killed leaves as much as one that is told to stop.
 *
 * Each message of an agent is added before it counts as received. When too many have collected, the keeper adds its
 * whole state, and then removes what is older. So at any time the messages, applied in order, give the present state.
 *
 * The kernel counts descriptors in a socket as "in flight" against the user who sent them. Once they exceed the
 * RLIMIT_NOFILE of any process of that user, usually 1,024, that process cannot pass a descriptor (ETOOMANYREFS in
 * unix(7)). So a running keeper leaves at most STORE_FDS_MAX descriptors of sessions here. With more sessions than fit,
 * the fdstore is deferred: it stays empty until the keeper is told to stop, and a keeper that is killed leaves nothing.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_FDSTORE_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_FDSTORE_H

#include "tools/paxshmd/common/keeper_ipc.h"

/* Limits on the number of session descriptors. During a rewrite, the old messages and the new state are in flight
 * together. */
#define STORE_FDS_MAX 512u    /* with more in it, the fdstore is rewritten */
#define STORE_FDS_DEFER 384u  /* with more in the state, the fdstore is deferred */
#define STORE_FDS_RESUME 288u /* with at most so many in the state, a deferred fdstore is used again */

struct fdstore {
	int in, out;   /* -1: there is no fdstore */
	unsigned used; /* messages in it */
	unsigned fds;  /* descriptors of sessions in it, or a few more */
	bool deferred; /* messages are not added */
};

#define FDSTORE_NONE ((struct fdstore){ .in = -1, .out = -1 })

/* Opens the fdstore that the service manager has kept, or gives it a new one; if it keeps nothing, there is no
 * fdstore. */
void fdstore_open(struct fdstore *s);
/* Creates an empty fdstore without giving it to the service manager. On failure, *s is not open. */
void fdstore_create(struct fdstore *s);
void fdstore_close(struct fdstore *s);
static inline bool fdstore_is_open(const struct fdstore *s)
{
	return s->in >= 0;
}

/* Adds a message. If that is impossible, the fdstore is given up, and the log says so. */
void fdstore_add(struct fdstore *s, const struct ipc_message *m, const int *fds, unsigned n);
/* Counts `added` messages that the caller has sent to s->in itself. If `added` is -errno, gives the fdstore up. */
void fdstore_added(struct fdstore *s, int added);

/* Receives the agent's next message without waiting, and returns as keeper_ipc_receive() does. A message that the next
 * keeper needs is copied to the fdstore before it is removed from `socket`, because this process may be killed at any
 * instruction. */
int fdstore_forward(struct fdstore *s, int socket, struct ipc_message *ret, int fds[IPC_FDS_MAX], unsigned *ret_n);

/* fdstore_rewind() goes to the oldest message, and fdstore_read() reads the next one without removing it. It returns 1,
 * 0 at the end, -EPROTO for a message of another version, or -errno. The caller owns the descriptors. */
void fdstore_rewind(struct fdstore *s);
int fdstore_read(struct fdstore *s, struct ipc_message *ret, int fds[IPC_FDS_MAX], unsigned *ret_n);

/* Replaces all messages by a note for the next keeper, and adds no more until `deferred` is reset. */
void store_defer(struct fdstore *s);

/* Removes the n oldest messages; the kernel closes their descriptors. */
void fdstore_remove(struct fdstore *s, unsigned n);
/* Removes all messages. */
void fdstore_clear(struct fdstore *s);

#endif
