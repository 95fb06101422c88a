/* SPDX-License-Identifier: Apache-2.0 */
/*
 * link_accept: accepts connections. A connection is pending until its hello fits, and at most LINK_PENDING_MAX are
 * pending. At that limit, further connections wait in the kernel, which buffers their data. A pending connection that
 * has had time to identify itself is then closed to make room. So returning hosts get in, however many connections
 * stay silent.
 *
 * A handshake is expensive, and a host whose connection is closed begins another one. So when many hosts connect at
 * once, a connection that has proved the key gets LINK_CROWD_MS. It is closed to make room only if no handshake at all
 * is completing.
 */
#include <errno.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include "net/link/internal.h"

#define SPOKEN_MS 100u     /* A reachable host sends its hello within this time. */
#define SPOKEN_TICKS 4u    /* Within this many ticks, this host has read what arrived. */
#define HANDSHAKE_MS 1500u /* time for a handshake, even if a thousand hosts return at once */
#define KERNEL_WAITS_S 10  /* how long the kernel holds back a connection that has sent nothing */

/* ---- listening sockets ---- */

/*
 * Starts accepting on `fd`. The dialler always sends first, so TCP_DEFER_ACCEPT can keep silent connections in the
 * kernel. The option only saves work, so its failure is ignored.
 */
static int watch(struct links *ls, int fd)
{
	int wait_s = KERNEL_WAITS_S;

	(void)setsockopt(fd, IPPROTO_TCP, TCP_DEFER_ACCEPT, &wait_s, sizeof(wait_s));
	return loop_accept(ls->loop, fd, LINK_TAG << 56 | LINK_LISTENER);
}

int links_listen(struct links *ls, int fd)
{
	int rc = ls->n_listening == ARRAY_LEN(ls->listening) ? -ENOSPC : 0;

	if (!rc && !ls->full)
		rc = watch(ls, fd);
	if (!rc)
		ls->listening[ls->n_listening++] = fd;
	return rc;
}

void links_unlisten(struct links *ls, int fd)
{
	for (unsigned i = 0; i < ls->n_listening; i++)
		if (ls->listening[i] == fd) {
			loop_forget(ls->loop, fd);
			ls->listening[i] = ls->listening[--ls->n_listening];
			return;
		}
}

/* ---- pending connections ---- */

bool link_was_read(const struct links *ls, const struct connection *c)
{
	return ls->ticks - c->begun_tick >= SPOKEN_TICKS;
}

/* Restarts the handshake timeout, because this host caused the delay so far. */
void link_await_handshake(struct links *ls, struct connection *c, uint64_t now_ns)
{
	c->is_patient = true;
	c->begun_ns = now_ns;
	c->begun_tick = ls->ticks;
	c->deadline_ns = now_ns + LINK_CROWD_MS * NS_PER_MS;
	TAILQ_REMOVE(&ls->pending, c, among);
	TAILQ_INSERT_TAIL(&ls->pending, c, among);
}

/* Returns the oldest pending connection of this kind, encrypted or not, that has exceeded its time, or NULL. */
static struct connection *find_slow(const struct links *ls, bool encrypted, uint64_t now_ns)
{
	uint64_t timeout_ns = (encrypted ? HANDSHAKE_MS : SPOKEN_MS) * NS_PER_MS;
	bool crowd_moves = now_ns < ls->admitted_ns + timeout_ns;
	struct connection *c;

	TAILQ_FOREACH(c, &ls->pending, among)
	{
		bool had_time = c->begun_ns + timeout_ns <= now_ns && link_was_read(ls, c);

		if (!had_time)
			return NULL;
		if (!c->tls != encrypted && !(c->is_patient && crowd_moves))
			return c;
	}
	return NULL;
}

uint64_t link_make_room(struct links *ls, uint64_t now_ns)
{
	struct connection *slow;

	if (!ls->full)
		return NEVER;
	while ((slow = find_slow(ls, false, now_ns)) ||
	       (ls->n_pending == LINK_PENDING_MAX && (slow = find_slow(ls, true, now_ns))))
		end(ls, slow, now_ns, "%s: closed to make room, because too many connections have not sent a hello",
		    slow->address);
	if (ls->n_pending == LINK_PENDING_MAX)
		return now_ns + SPOKEN_MS / 10 * NS_PER_MS;
	ls->full = false;
	for (unsigned i = 0; i < ls->n_listening; i++)
		if (watch(ls, ls->listening[i]) < 0)
			ls->full = true; /* out of memory */
	return ls->full ? now_ns + SPOKEN_MS * NS_PER_MS : NEVER;
}

void link_add_pending(struct links *ls, struct connection *c)
{
	TAILQ_INSERT_TAIL(&ls->pending, c, among);
	if (++ls->n_pending < LINK_PENDING_MAX)
		return;
	for (unsigned i = 0; i < ls->n_listening; i++)
		loop_forget(ls->loop, ls->listening[i]);
	ls->full = true;
	ls->next_ns = 0;
}

static struct connection *begin_pending(struct links *ls, int fd, uint64_t now_ns)
{
	struct connection *c = link_begin(ls, fd, GREETING, now_ns);
	union address address = { 0 };
	socklen_t len = sizeof(address);

	link_add_pending(ls, c);
	(void)getpeername(c->transport.fd, &address.any, &len);
	address_text(&address, c->address);
	if (loop_receive(ls->loop, c->transport.fd, c->transport.tag) < 0)
		end(ls, c, now_ns, "%s: out of memory", c->address);
	return c;
}

void link_accepted(struct links *ls, int result, uint64_t now_ns)
{
	char reason[REASON_MAX];

	if (result < 0) {
		snprintf(reason, sizeof(reason), "cannot accept connections: %s%s", strerror(-result),
			 result == -EMFILE ? ": raise the limit of open files (ulimit -Hn, LimitNOFILE=)" : "");
		link_tell_refused(ls, 0, reason);
		return;
	}
	ASSERT(ls->n_pending < LINK_PENDING_MAX); /* At the limit the listeners are not watched. */
	begin_pending(ls, result, now_ns);
}

void links_adopt(struct links *ls, int fd, const unsigned char *bytes, size_t len, uint64_t now_ns)
{
	if (ls->n_pending == LINK_PENDING_MAX)
		close(fd);
	else
		link_arrived(ls, begin_pending(ls, fd, now_ns), bytes, len, now_ns);
}
