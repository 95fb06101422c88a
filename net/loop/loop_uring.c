/* SPDX-License-Identifier: Apache-2.0 */
/*
 * loop_uring: one ring, and usually one system call a turn. That call submits everything armed since the last
 * turn, runs the completions that were deferred to us, and waits.
 *
 * The ring defers its task work to that call (DEFER_TASKRUN, Linux 6.1). Any other ring announces task work like a
 * signal, so that a peer's message could make another system call of this thread fail with EINTR, such as a voter's
 * fsync() on a network file system. Where the kernel lacks something, the answer is -ENOSYS and epoll does the work.
 *
 * A send never waits in the kernel: if the socket is full, it is polled first. A waiting send could not be cancelled
 * while its next attempt is queued as task work, and would go on reading the caller's buffer.
 *
 * Listeners are polled, and connections taken by a call of their own. An accept in the ring waits exclusively: only one
 * of a socket's waiters is woken. A killed agent's ring goes on waiting for some milliseconds while its successor
 * listens to the same socket, and would be the one that is woken; nobody would take that connection before another one
 * comes. A connection wakes all polls.
 *
 * Polls are armed again after each report, by the submission that is made anyway: a multishot poll
 * reports edges, and a handler that leaves something unread would never hear of it again.
 *
 * The name of a request (user_data): generation 32 | operation 3 | polled first 1 | side 1 | descriptor 27.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <liburing.h>
#include <poll.h>
#include <sys/mman.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/optional.h"
#include "net/loop/loop_engine.h"

static struct optional liburing = { .soname = "liburing.so.2", .newest = "io_uring_get_events" };
#define LIBURING(name) OPTIONAL_FUNCTION(liburing, io_uring_##name) /* for the functions that are not inline */

#define SUBMIT_ENTRIES 256u
#define COMPLETE_ENTRIES 4096u
#define BUFFERS 64u /* a power of two */
#define BUFFER_SIZE (16u * 1024)
#define BUFFER_GROUP 1
#define FULL_BATCH 16u /* a little less than the kernel's 20, because some task work completes nothing */

struct loop_uring {
	struct loop base;
	struct io_uring ring;
	struct io_uring_buf_ring *provided; /* a page-aligned ring of descriptions, BUFFERS of them, then the buffers */
	unsigned char *buffers;
	/* the latest entries; liburing has no call that lists those not yet submitted */
	struct io_uring_sqe *taken[SUBMIT_ENTRIES];
	unsigned n_taken;
};

static struct loop_uring *of(struct loop *l)
{
	return (struct loop_uring *)l;
}

/* ---- names of requests ---- */

struct request {
	uint32_t generation;
	enum loop_op op;
	bool polled;
	enum loop_which which;
	int fd;
};

static uint64_t name_of(const struct loop_side *side, int fd, enum loop_which which)
{
	return (uint64_t)side->generation << 32 | (uint64_t)side->op << 29 | (uint64_t)side->wait_ready << 28 |
	       (uint64_t)which << 27 | (uint64_t)fd;
}

static struct request request_of(uint64_t name)
{
	return (struct request){
		.generation = (uint32_t)(name >> 32),
		.op = name >> 29 & 7,
		.polled = name >> 28 & 1,
		.which = name >> 27 & 1,
		.fd = (int)(name & ((1u << 27) - 1)),
	};
}

/* ---- provided buffers: the kernel has each one, except while a handler reads it ---- */

static void lend_buffer(struct loop_uring *u, unsigned id)
{
	io_uring_buf_ring_add(u->provided, u->buffers + (size_t)id * BUFFER_SIZE, BUFFER_SIZE, (unsigned short)id,
			      BUFFERS - 1, 0);
	io_uring_buf_ring_advance(u->provided, 1);
}

#define PROVIDED_SIZE align_up(BUFFERS * sizeof(struct io_uring_buf), 4096)
#define BUFFERS_SIZE (PROVIDED_SIZE + (size_t)BUFFERS * BUFFER_SIZE)

static int provide_buffers(struct loop_uring *u)
{
	struct io_uring_buf_reg reg = { .ring_entries = BUFFERS, .bgid = BUFFER_GROUP };
	int rc;

	u->provided = mmap(NULL, BUFFERS_SIZE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (u->provided == MAP_FAILED) {
		u->provided = NULL;
		return -ENOMEM;
	}
	u->buffers = (unsigned char *)u->provided + PROVIDED_SIZE;
	reg.ring_addr = (uint64_t)(uintptr_t)u->provided;
	rc = LIBURING(register_buf_ring)(&u->ring, &reg, 0);
	if (rc < 0)
		return rc;
	io_uring_buf_ring_init(u->provided);
	for (unsigned id = 0; id < BUFFERS; id++)
		lend_buffer(u, id);
	return 0;
}

/* ---- arming ---- */

static struct io_uring_sqe *next_sqe(struct loop_uring *u)
{
	struct io_uring_sqe *sqe = io_uring_get_sqe(&u->ring);

	if (!sqe) {
		u->base.counts.enters++;
		LIBURING(submit)(&u->ring);
		sqe = io_uring_get_sqe(&u->ring);
	}
	if (sqe)
		u->taken[u->n_taken++ % SUBMIT_ENTRIES] = sqe;
	return sqe;
}

static bool uring_arm(struct loop *l, int fd, enum loop_which which)
{
	struct loop_side *side = loop_side(l, fd, which);
	struct io_uring_sqe *sqe = next_sqe(of(l));

	if (!sqe)
		return false;
	switch (side->wait_ready ? LOOP_OP_POLL : (enum loop_op)side->op) {
	case LOOP_OP_RECEIVE:
		io_uring_prep_recv_multishot(sqe, fd, NULL, 0, 0);
		sqe->flags |= IOSQE_BUFFER_SELECT;
		sqe->buf_group = BUFFER_GROUP;
		break;
	case LOOP_OP_ACCEPT:
	case LOOP_OP_POLL: io_uring_prep_poll_add(sqe, fd, which == LOOP_IN ? POLLIN : POLLOUT); break;
	case LOOP_OP_CONNECT:
		io_uring_prep_connect(sqe, fd, (const struct sockaddr *)side->bytes, (socklen_t)side->len);
		break;
	case LOOP_OP_SEND:
		io_uring_prep_send(sqe, fd, side->bytes + side->done, side->len - side->done,
				   MSG_NOSIGNAL | MSG_DONTWAIT);
		break;
	case LOOP_OP_NONE: ASSERT(side->op != LOOP_OP_NONE);
	}
	io_uring_sqe_set_data64(sqe, name_of(side, fd, which));
	side->state = LOOP_ARMED;
	return true;
}

/*
 * Since Linux 6.13, one call runs only 20 items of task work. This runs the rest, if the last call may have left some.
 * `ready` is the number of completions before that call. The size of the completion queue bounds the loop.
 */
static void finish_task_work(struct loop_uring *u, unsigned ready)
{
	while (io_uring_cq_ready(&u->ring) - ready >= FULL_BATCH) {
		ready = io_uring_cq_ready(&u->ring);
		u->base.counts.enters++;
		LIBURING(get_events)(&u->ring);
	}
}

/* ---- cancelling ---- */

/* Replaces a request with a NOP if a failed submission has left it in the ring, so that it is not submitted later. */
static void withdraw(struct loop_uring *u, uint64_t name)
{
	for (unsigned back = io_uring_sq_ready(&u->ring); back; back--) {
		struct io_uring_sqe *sqe = u->taken[(u->n_taken - back) % SUBMIT_ENTRIES];

		/* Newer versions of io_uring_prep_nop() leave the flags of the former request in place. */
		if (sqe->user_data == name)
			*sqe = (struct io_uring_sqe){ .opcode = IORING_OP_NOP, .fd = -1, .user_data = name };
	}
}

static void cancel(struct loop_uring *u, uint64_t name)
{
	struct io_uring_sync_cancel_reg reg = { .addr = name, .fd = -1, .timeout = { .tv_sec = -1, .tv_nsec = -1 } };
	int rc;

	do {
		u->base.counts.enters++;
		rc = LIBURING(register_sync_cancel)(&u->ring, &reg);
	} while (rc == -EINTR);
	/* The request is cancelled, or was complete; its completion is then ignored. */
	ASSERT(rc == 0 || rc == -ENOENT);
}

/*
 * Cancels the descriptor's requests. Their task work then frees them and their references to the file, so that close()
 * really closes it.
 */
static void uring_disarm(struct loop *l, int fd)
{
	struct loop_uring *u = of(l);
	unsigned ready = io_uring_cq_ready(&u->ring);

	for (enum loop_which which = LOOP_IN; which < LOOP_SIDES; which++) {
		struct loop_side *side = loop_side(l, fd, which);

		if (side->state != LOOP_ARMED)
			continue;
		withdraw(u, name_of(side, fd, which));
		cancel(u, name_of(side, fd, which));
	}
	l->counts.enters++;
	LIBURING(get_events)(&u->ring);
	finish_task_work(u, ready);
}

/* ---- completions ---- */

static bool nobody_waits(const struct loop *l, const struct request *request)
{
	const struct loop_side *side;

	if (request->fd >= l->n_fds)
		return true;
	side = &l->fds[request->fd].side[request->which];
	return side->state != LOOP_ARMED || side->generation != request->generation;
}

/*
 * Returns true if the operation must wait for readiness first. That applies to a send to a full socket, and on some
 * kernels to any request on a non-blocking descriptor.
 */
static bool must_poll_first(const struct loop_side *side, int result)
{
	return side->op == LOOP_OP_CONNECT ? result == -EINPROGRESS || result == -EALREADY : result == -EAGAIN;
}

/*
 * Accepts one connection from a readable listener, or reports its failed poll. Further connections are reported in
 * later turns.
 */
static void accept_ready(struct loop *l, int fd, int result)
{
	if (result >= 0) {
		l->counts.enters++;
		l->told_ns = 0;
		result = accept4(fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
		if (result < 0)
			result = -errno;
	}
	if (result == -EAGAIN) /* The connection went away before we accepted it. */
		loop_queue(l, fd, LOOP_IN, 0);
	else
		loop_complete(l, fd, LOOP_IN, result, NULL, false);
}

static void completed(struct loop *l, const struct request *request, int result, const unsigned char *bytes, bool more)
{
	struct loop_side *side;

	if (nobody_waits(l, request))
		return;
	if (request->op == LOOP_OP_ACCEPT) {
		accept_ready(l, request->fd, result);
		return;
	}
	side = loop_side(l, request->fd, request->which);
	if (request->polled || must_poll_first(side, result)) {
		side->wait_ready = !request->polled;
		loop_queue(l, request->fd, request->which, 0);
		return;
	}
	/* A poll's result is a mask of what is ready. */
	loop_complete(l, request->fd, request->which, side->op == LOOP_OP_POLL ? MIN(result, 0) : result, bytes, more);
}

static void reap(struct loop_uring *u, const struct io_uring_cqe *cqe)
{
	struct request request = request_of(cqe->user_data);
	unsigned flags = cqe->flags, id = flags >> IORING_CQE_BUFFER_SHIFT;
	int result = cqe->res;

	io_uring_cq_advance(&u->ring, 1); /* This comes first, because the handler may enter the ring. */
	completed(&u->base, &request, result,
		  flags & IORING_CQE_F_BUFFER ? u->buffers + (size_t)id * BUFFER_SIZE : NULL,
		  flags & IORING_CQE_F_MORE);
	if (flags & IORING_CQE_F_BUFFER)
		lend_buffer(u, id);
}

/* Submits the requests, and waits. */
static int enter(struct loop_uring *u, uint64_t now_ns, uint64_t deadline_ns)
{
	struct __kernel_timespec ts = { 0 };
	struct io_uring_cqe *cqe;

	u->base.counts.enters++;
	if (deadline_ns <= now_ns || io_uring_cq_ready(&u->ring))
		return LIBURING(submit_and_get_events)(&u->ring);
	if (deadline_ns == NEVER)
		return LIBURING(submit_and_wait)(&u->ring, 1);
	ts.tv_sec = (long long)((deadline_ns - now_ns) / NS_PER_S);
	ts.tv_nsec = (long long)((deadline_ns - now_ns) % NS_PER_S);
	return LIBURING(submit_and_wait_timeout)(&u->ring, &cqe, 1, &ts, NULL);
}

static int uring_turn(struct loop *l, uint64_t deadline_ns)
{
	struct loop_uring *u = of(l);
	uint64_t now_ns = deadline_ns || l->n_queue ? loop_now_ns() : 0;
	uint64_t next_ns = loop_arm_due(l, now_ns);
	int rc = enter(u, now_ns, MIN(deadline_ns, next_ns));
	struct io_uring_cqe *cqe;

	finish_task_work(u, 0);
	l->told_ns = 0;
	/* Only the completions that are there now are handled. Those that handlers cause wait for the next turn. */
	for (unsigned n = io_uring_cq_ready(&u->ring); n && LIBURING(peek_batch_cqe)(&u->ring, &cqe, 1); n--)
		reap(u, cqe);

	/*
	 * A timeout, a signal, a lack of memory and a full completion queue are no errors. The next turn submits what
	 * is left.
	 */
	if (rc == -ETIME || rc == -EINTR || rc == -EAGAIN || rc == -EBUSY)
		return 0;
	return MIN(rc, 0);
}

/* ---- opening ---- */

static void uring_close(struct loop *l)
{
	struct loop_uring *u = of(l);

	LIBURING(queue_exit)(&u->ring);
	if (u->provided)
		munmap(u->provided, BUFFERS_SIZE);
	free(u);
}

static const struct loop_ops uring_ops = {
	.name = "io_uring", .close = uring_close, .arm = uring_arm, .disarm = uring_disarm, .turn = uring_turn
};

static const char *why_not(int rc)
{
	switch (rc) {
	case -EPERM:
	case -EACCES: return "io_uring is forbidden here (sysctl kernel.io_uring_disabled, or a security policy)";
	case -ENOMEM:
		return "io_uring cannot allocate memory: the limit of locked memory is too low (ulimit -l, "
		       "LimitMEMLOCK=)";
	case -EINVAL: return "this kernel's io_uring is too old: it needs Linux 6.1";
	default: return "this kernel has no io_uring, or a container's filter hides it";
	}
}

int loop_uring_open(struct loop **ret, const char **ret_why)
{
	struct io_uring_params params = {
		.flags = IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_DEFER_TASKRUN | IORING_SETUP_SUBMIT_ALL |
			 IORING_SETUP_CQSIZE | IORING_SETUP_CLAMP,
		.cq_entries = COMPLETE_ENTRIES,
	};
	struct loop_uring *u;
	int rc;

	*ret_why = optional_load(&liburing);
	if (*ret_why)
		return -ENOSYS;
	u = calloc(1, sizeof(*u));
	if (!u)
		return -ENOMEM;
	u->base.ops = &uring_ops;
	rc = LIBURING(queue_init_params)(SUBMIT_ENTRIES, &u->ring, &params);
	if (rc < 0) {
		free(u);
		if (rc == -EMFILE || rc == -ENFILE)
			return rc;
		*ret_why = why_not(rc);
		return -ENOSYS;
	}
	if (provide_buffers(u) < 0 || LIBURING(get_events)(&u->ring) < 0) {
		loop_close(&u->base);
		*ret_why = "a security policy or a lack of memory prevents the use of io_uring";
		return -ENOSYS;
	}
	/* A child with the ring's mapping would keep the ring and its sockets open after this process has ended. */
	if (LIBURING(ring_dontfork)(&u->ring) < 0) {
		loop_close(&u->base);
		*ret_why = "madvise() fails for the mappings of io_uring, so child processes would inherit them";
		return -ENOSYS;
	}
	(void)LIBURING(register_ring_fd)(&u->ring); /* saves looking the ring up in each call; not vital */
	*ret = &u->base;
	return 0;
}
