/* SPDX-License-Identifier: Apache-2.0 */
/*
 * loop: everything the agent waits for, in one place: connections, received bytes, sent bytes,
 * readable descriptors, time. Completions in, one handler out.
 *
 * There are two engines. io_uring submits everything that was queued in a turn with the call that also waits. epoll
 * makes the same events from readiness, where io_uring is missing or forbidden. Neither interrupts the thread's other
 * system calls.
 *
 * A watch is named by the caller's 64-bit `tag`; after loop_forget(fd) no event of that watch comes
 * any more, even when a completion was under way and even when the descriptor number is used again.
 *
 * Used by: links and the reactor. One thread.
 */
#ifndef PAXSHM_NET_LOOP_LOOP_H
#define PAXSHM_NET_LOOP_LOOP_H

#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

enum loop_engine { LOOP_AUTO, LOOP_URING, LOOP_EPOLL };

enum loop_event_kind {
	LOOP_ACCEPTED,  /* result: the new descriptor (yours, non-blocking, close-on-exec), or -errno */
	LOOP_CONNECTED, /* result: 0 or -errno */
	LOOP_RECEIVED,  /* bytes, result = their number; 0: the other end is gone; -errno: so is the connection */
	LOOP_SENT,      /* result: all `len` bytes were taken, or -errno */
	LOOP_READABLE,  /* poll: the descriptor is readable or hung up; result 0, or -errno: it cannot be polled */
};

struct loop_event {
	enum loop_event_kind kind;
	uint64_t tag;
	int fd;
	int result;
	const unsigned char *bytes; /* valid during the handler only */
	uint64_t now_ns;            /* CLOCK_MONOTONIC, read after the event happened; io_uring reads it once a turn */
};

typedef void loop_handler(void *context, const struct loop_event *event);

struct loop;

/*
 * Opens a loop; call it in the thread that will run the loop. LOOP_AUTO uses io_uring where it works. Returns 0,
 * -EMFILE, -ENFILE or -ENOMEM, or -ENOSYS if LOOP_URING was requested and the kernel lacks it, forbids it or is older
 * than 6.1.
 *
 * If `ret_why` is not NULL, it receives a text for the log on why io_uring is unusable and what to do. The text is NULL
 * if io_uring works or was not tried.
 */
int loop_open(struct loop **ret, enum loop_engine engine, const char **ret_why);
void loop_close(struct loop *l);                    /* closes no descriptor of the caller's; NULL is fine */
const char *loop_engine_name(const struct loop *l); /* "io_uring" or "epoll" */

/*
 * Each of these starts a watch. No system call is made before the next turn, and all results come as events. Returns 0;
 * -EBADF for an invalid descriptor number; -EBUSY if this side of the descriptor is already watched (accept, receive
 * and poll share one side, connect and send the other); -EINVAL for a send of 0 bytes or more than 2 GiB; -ENOMEM.
 *
 * Accept, receive and poll continue until loop_forget(), a negative result, or a RECEIVED of 0. The exception is an
 * accept that lacks descriptors or memory (-EMFILE, -ENFILE, -ENOBUFS, -ENOMEM): the loop reports that, and retries
 * after 100 ms. A poll reports its descriptor in every turn in which it is readable.
 */
int loop_accept(struct loop *l, int fd, uint64_t tag); /* `fd` must be non-blocking. */
int loop_connect(struct loop *l, int fd, const struct sockaddr *address, socklen_t len, uint64_t tag);
int loop_receive(struct loop *l, int fd, uint64_t tag);
int loop_poll(struct loop *l, int fd, uint64_t tag);
/* Sends all; the bytes stay the caller's and must stay as they are until SENT or loop_forget().
 * One at a time for each descriptor. */
int loop_send(struct loop *l, int fd, const void *bytes, size_t len, uint64_t tag);

/* Ends all watches of a descriptor; call before closing it. On return the kernel no longer reads
 * from or writes to any buffer of theirs. */
void loop_forget(struct loop *l, int fd);

/*
 * One turn: submits what was queued, waits for something until `deadline_ns` (CLOCK_MONOTONIC, absolute; 0: does not
 * wait; NEVER), hands every event that is there to the handler. 0 or -errno. May end early without an event: after a
 * signal, when only forgotten watches completed, or at the near deadline of an earlier turn.
 */
int loop_turn(struct loop *l, uint64_t deadline_ns, loop_handler *handler, void *context);

uint64_t loop_now_ns(void); /* CLOCK_MONOTONIC */

/* So far: turns run, system calls made, events handed out, watches that the kernel ended early and the loop armed
 * again. */
struct loop_counts {
	uint64_t turns, enters, events, rearmed;
};
struct loop_counts loop_counts(const struct loop *l);

#endif
