/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tests/cluster/rigs/tap.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "shm/atom.h"
#include "tests/cluster/rigs/rig.h"

#define PAIRS 8u
#define PIECE 4096u
#define GREETING_BYTES 400u /* about as many bytes as each side sends in a link's handshake */

/* One direction of a connection. */
struct way {
	unsigned char bytes[3 * PIECE], held[PIECE];
	size_t at, len, n_held; /* bytes[at, len) are still to be sent; n_held bytes are delayed by TAP_REORDER */
	uint64_t passed;
};

struct pair {
	int fd[2]; /* the two sockets; -1 if this entry is unused */
	struct way way[2];
};

struct tap {
	int listener;
	struct sockaddr_in address, target;
	pid_t pid;
	uint64_t connections;
	struct pair pair[PAIRS];

	uint32_t fault; /* the pending enum tap_fault */
	uint32_t injected;
	uint64_t random, inject_after; /* the fault hits after this many bytes in direction of_way */
	uint64_t of_connection;
	unsigned of_way;

	uint64_t recorded, passed;
	unsigned char record[TAP_RECORD];
};

struct tap *tap_new(const struct sockaddr_in *target)
{
	struct tap *r =
		mmap(NULL, sizeof(*r), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	socklen_t len = sizeof(r->address);

	cr_assert_neq(r, MAP_FAILED);
	r->target = *target;
	r->address = (struct sockaddr_in){ .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	r->listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	cr_assert(r->listener >= 0);
	cr_assert_eq(bind(r->listener, (struct sockaddr *)&r->address, len), 0);
	cr_assert_eq(listen(r->listener, 16), 0);
	cr_assert_eq(getsockname(r->listener, (struct sockaddr *)&r->address, &len), 0);
	for (unsigned i = 0; i < PAIRS; i++)
		r->pair[i].fd[0] = r->pair[i].fd[1] = -1;
	return r;
}

struct sockaddr_in tap_address(const struct tap *r)
{
	return r->address;
}

static void hang_up(struct pair *p)
{
	for (unsigned i = 0; i < 2; i++)
		if (p->fd[i] >= 0)
			close(p->fd[i]);
	p->fd[0] = p->fd[1] = -1;
}

void tap_free(struct tap *r)
{
	if (r->pid > 0) { /* the child process owns the sockets */
		kill(r->pid, SIGKILL);
		waitpid(r->pid, NULL, 0);
	} else {
		for (unsigned i = 0; i < PAIRS; i++)
			hang_up(&r->pair[i]);
		close(r->listener);
	}
	munmap(r, sizeof(*r));
}

/* ---- injecting faults ---- */

void tap_inject(struct tap *r, enum tap_fault fault, uint64_t seed, bool fresh)
{
	r->random = seed;
	r->of_way = (unsigned)(random_next(&r->random) % 2);
	r->of_connection = fresh ? r->connections + 1 : 0;
	r->inject_after = fresh ? random_next(&r->random) % GREETING_BYTES : 0;
	r->injected = false;
	atom_store_release(&r->fault, (uint32_t)fault);
}

bool tap_has_injected(const struct tap *r)
{
	return atom_load_acquire(&r->injected);
}

static void append(struct way *w, const unsigned char *bytes, size_t len)
{
	ASSERT(len <= sizeof(w->bytes) - w->len);
	if (len)
		memcpy(w->bytes + w->len, bytes, len);
	w->len += len;
}

/* Copies the bytes to the output with the pending fault applied. Returns false if the connection must be cut. */
static bool inject(struct tap *r, struct way *w, unsigned char *bytes, size_t len)
{
	bool whole = random_next(&r->random) % 2;
	size_t from = whole ? 0 : random_next(&r->random) % len;
	size_t n = whole ? len : 1 + random_next(&r->random) % (len - from);
	enum tap_fault fault = r->fault;

	atom_store_release(&r->fault, (uint32_t)TAP_NONE);
	atom_store_release(&r->injected, true);
	if (fault == TAP_FLIP)
		bytes[random_next(&r->random) % len] ^= (unsigned char)(1u << random_next(&r->random) % 8);
	append(w, bytes, from);
	if (fault == TAP_CUT)
		return false;
	if (fault == TAP_REORDER) {
		memcpy(w->held, bytes + from, n);
		w->n_held = n;
	} else if (fault != TAP_DROP) {
		append(w, bytes + from, n);
	}
	if (fault == TAP_REPEAT)
		append(w, bytes + from, n);
	append(w, bytes + from + n, len - from - n);
	return true;
}

/* ---- forwarding ---- */

static void record(struct tap *r, const unsigned char *bytes, size_t len)
{
	size_t n = MIN(len, TAP_RECORD - r->recorded);

	memcpy(r->record + r->recorded, bytes, n);
	atom_store_release(&r->recorded, r->recorded + n);
	atom_store_release(&r->passed, r->passed + len);
}

bool tap_saw(const struct tap *r, const void *bytes, size_t len)
{
	return memmem(r->record, atom_load_acquire(&r->recorded), bytes, len) != NULL;
}

uint64_t tap_passed(const struct tap *r)
{
	return atom_load_acquire(&r->passed);
}

static bool is_meant(const struct tap *r, const struct way *w, unsigned way, size_t len)
{
	return atom_load_acquire(&r->fault) && r->of_way == way && r->connections >= r->of_connection &&
	       w->passed + len > r->inject_after;
}

/* Forwards one direction. It reads only after it has written everything, so the sender feels back-pressure. */
static bool pass(struct tap *r, struct pair *p, unsigned way)
{
	struct way *w = &p->way[way];
	unsigned char bytes[PIECE];
	ssize_t n;

	if (w->at == w->len) {
		n = recv(p->fd[way], bytes, sizeof(bytes), MSG_DONTWAIT);
		if (n <= 0)
			return n < 0 && errno == EAGAIN;
		record(r, bytes, (size_t)n);
		w->at = w->len = 0;
		bool meant = is_meant(r, w, way, (size_t)n), goes_on = true;
		w->passed += (size_t)n;
		if (meant) {
			goes_on = inject(r, w, bytes, (size_t)n);
		} else {
			append(w, bytes, (size_t)n);
			append(w, w->held, w->n_held);
			w->n_held = 0;
		}
		if (!goes_on) {
			(void)!send(p->fd[!way], w->bytes, w->len, MSG_DONTWAIT | MSG_NOSIGNAL);
			return false;
		}
	}
	n = send(p->fd[!way], w->bytes + w->at, w->len - w->at, MSG_DONTWAIT | MSG_NOSIGNAL);
	w->at += n > 0 ? (size_t)n : 0;
	return n >= 0 || errno == EAGAIN;
}

static void take_connection(struct tap *r)
{
	int from = accept4(r->listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC), to, one = 1;
	unsigned i = 0;

	if (from < 0)
		return;
	while (i < PAIRS && r->pair[i].fd[0] >= 0)
		i++;
	to = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (i == PAIRS || to < 0 || connect(to, (struct sockaddr *)&r->target, sizeof(r->target))) {
		close(from);
		if (to >= 0)
			close(to);
		return;
	}
	setsockopt(from, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
	setsockopt(to, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
	memset(&r->pair[i], 0, sizeof(r->pair[i]));
	r->pair[i].fd[0] = from;
	r->pair[i].fd[1] = to;
	r->connections++;
}

void tap_turn(struct tap *r, int wait_ms)
{
	struct pollfd polls[1 + 2 * PAIRS] = { { .fd = r->listener, .events = POLLIN } };

	for (unsigned i = 0; i < 2 * PAIRS; i++) {
		const struct pair *p = &r->pair[i / 2];
		const struct way *in = &p->way[i % 2], *out = &p->way[!(i % 2)];

		polls[1 + i] = (struct pollfd){ .fd = p->fd[i % 2],
						.events = (short)((in->at == in->len ? POLLIN : 0) |
								  (out->at < out->len ? POLLOUT : 0)) };
	}
	if (poll(polls, ARRAY_LEN(polls), wait_ms) <= 0)
		return;
	for (unsigned i = 0; i < PAIRS; i++) {
		struct pair *p = &r->pair[i];

		if (p->fd[0] >= 0 && (!pass(r, p, 0) || !pass(r, p, 1)))
			hang_up(p);
	}
	if (polls[0].revents)
		take_connection(r);
}

void tap_work(struct tap *r)
{
	pid_t pid = rig_fork();

	if (pid == 0)
		for (;;)
			tap_turn(r, 100);
	r->pid = pid;
	close(r->listener);
}
