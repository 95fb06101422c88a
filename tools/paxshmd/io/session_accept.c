/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/io/session_accept.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "lib/base/base.h"
#include "lib/job/advice.h"
#include "lib/job/batch_job.h"
#include "shm/atom.h"
#include "shm/gate/arena.h"
#include "shm/session/ring.h"
#include "shm/sys.h"
#include "tools/paxshmd/common/log.h"
#include "tools/paxshmd/common/unwanted_fds.h"
#include "tools/paxshmd/io/reactor_internal.h"
#include "tools/paxshmd/io/session_queue.h"
#include "tools/paxshmd/io/shown_process.h"
#include "tools/paxshmd/io/unread_sockets.h"
#include "tools/paxshmd/spaces/io/space_orders.h"
#include "tools/paxshmd/spaces/io/space_read_only.h"
#include "tools/paxshmd/spaces/io/space_route.h"

#define GREETING_TIMEOUT_NS (2 * NS_PER_S)
#define ADMITTED_A_TURN 16u /* waiting programs that are admitted in one turn; each costs some 50 us */
#define NO_DESCRIPTOR "the agent has no file descriptor left: raise ulimit -Hn, or LimitNOFILE of its service"

void session_accept_start(struct reactor *r)
{
	const struct config_host *self = &r->config->hosts[r->config->self];
	struct session_accept *a = &r->accept;

	a->agent = (struct agent_identity){ .cluster = r->config->cluster, .host_name = self->name, .host = self->id };
	handshake_read_namespaces(&a->agent);
	if (r->config->spaces)
		unread_sockets_begin();
	a->reserve_fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
	for (unsigned i = 0; i < PENDING_MAX; i++)
		a->pending[i].fd = -1;
}

/* ---- a session for the client ---- */

/* Gives the client a session. On success it has taken over `socket` and the client's pidfd. 0 or -errno. */
static int open_session(struct reactor *r, const struct client_process *client, int socket, uint32_t slot,
			bool is_read_only)
{
	struct client_session *s = &r->sessions[slot];
	struct segment rings = SEGMENT_NONE;
	int liveness_fd = handshake_open_liveness(r->liveness_fd), rc;

	if (liveness_fd < 0)
		return liveness_fd;
	rc = segment_create_partly(&rings, "paxshm-session", align_up(MESSAGE_SEGMENT, 4096),
				   align_up(MESSAGE_SEGMENT_FIRST, 4096));
	if (rc) {
		close(liveness_fd);
		return rc;
	}
	struct session_rings *at = rings.at;

	rings_format(at, slot, atom_load_acquire(&r->tables->incarnation));
	batch_job_name(at->agent_job.id, sizeof(at->agent_job.id));
	/* The keeper gets the descriptors before the agent state changes, so the session survives if this process is
	 * killed at any later point. */
	client_session_open(r, slot, client, socket, rings);
	s->is_read_only = is_read_only;
	if (!is_read_only)
		r->accept.used_ns = r->driver.now_ns;
	agent_driver_step(r, &(struct agent_event){ .kind = AGENT_SESSION_OPEN,
						    .slot = slot,
						    .rings = rings.at,
						    .mailbox = mailbox_behind(rings.at),
						    .identity = client->identity });
	if (is_ending(r) || !s->used) {
		close(liveness_fd);
		return 0;
	}
	loop_forget(r->loop, socket); /* ends the WATCH_GREETING */
	rc = client_session_watch(r, slot);
	if (!rc)
		rc = client_session_welcome(r, slot, liveness_fd);
	else
		close(liveness_fd);
	if (rc && s->used)
		/* The client never received the session, so it holds no lock, and the session can end at once. */
		agent_driver_step(r, &(struct agent_event){ .kind = AGENT_SESSION_GONE, .slot = slot });
	return 0;
}

/* Returns a free session slot, or 0 if there is none. */
static uint32_t free_slot(const struct reactor *r)
{
	return r->tables->sessions < r->tables->n_sessions ? agent_free_slot(r->agent) : 0;
}

/* ---- all sessions are in use ---- */

/* A reader cannot change any lock: its mapping of the arena is read-only. */
static int add_reader(struct reactor *r, int socket)
{
	int fds[] = { r->tables_fd, segment_open_readonly(&r->arena) };

	if (fds[1] < 0)
		return fds[1];
	if (!session_queue_add(socket, true)) {
		close(fds[1]);
		return -ENOSPC;
	}
	(void)handshake_welcome(socket, &r->accept.agent, 0, fds, 2); /* a reader that has ended is found later */
	close(fds[1]);
	return 0;
}

static int add_waiting(struct reactor *r, int socket, const struct session_identity *who)
{
	if (!session_queue_add(socket, false))
		return -ENOSPC;
	handshake_answer(socket, &r->accept.agent, WELCOME_QUEUED, "");
	log_peer(
		"queue", sys_now_ns(), LOG_WARNING,
		"event=session.waits peer=uid:%u pid=%u waiting=%u text=\"all %u sessions of this host are in use: the "
		"program waits until a session ends%s\"",
		who->uid, who->pid, session_queue_length(), config_limits(r->config).sessions,
		r->config->space ? "; to allow more, " ADVICE_SESSIONS_OF_SPACE
				 : advice_of_site(r->config->cluster, "; to allow more, raise the setting sessions"));
	return 0;
}

/* ---- greetings ---- */

/* Gives the client a session. If none is free, the client becomes a reader or is queued, as the flags of its greeting
 * ask. On success `socket` is taken over. */
static int admit(struct reactor *r, const struct client_process *client, int socket, uint32_t flags)
{
	/* The arena's header is written again, because no program could open a session if another had overwritten
	 * it. */
	arena_write_header(r->arena.at, r->tables);
	uint32_t slot = session_queue_length() ? 0 : free_slot(r); /* those that wait come first */
	int rc = slot ? open_session(r, client, socket, slot, flags & GREETING_READ_ONLY) : -ENOSPC;

	/* If the agent lacks memory or descriptors for a session, a reader is admitted without one. */
	if (!rc || (slot && !(flags & GREETING_READ_ONLY)))
		return rc;
	loop_forget(r->loop, socket);
	if (flags & GREETING_READ_ONLY)
		rc = add_reader(r, socket);
	else if (flags & GREETING_WAITS)
		rc = add_waiting(r, socket, &client->identity);
	if (!rc)
		close(client->pidfd);
	return rc;
}

/* Explains `rc` in `why`, and returns the error that the client is sent. */
static int explain(const struct reactor *r, int rc, char *why)
{
	if (rc == -ESRCH)
		return because(why, -EPERM,
			       "the agent runs in a PID namespace from which it cannot see this program: start the "
			       "agent outside its container, or the program inside");
	if (rc == -EMFILE || rc == -ENFILE)
		return because(why, rc, NO_DESCRIPTOR);
	if (rc == -ENOSPC)
		return because(why, rc, "all %u sessions of this host are in use: close some%s",
			       config_limits(r->config).sessions,
			       r->config->space
				       ? ", or ask the administrator to " ADVICE_SESSIONS_OF_SPACE
				       : advice_of_site(r->config->cluster,
							", or raise \"sessions\" in the agent's configuration"));
	return because(why, rc, "the agent cannot open another session: %s", strerror(-rc));
}

/* Returns the uid of the socket's peer, or -1 if it is unknown. */
static uid_t user_of(int socket)
{
	struct ucred peer;
	socklen_t len = sizeof(peer);

	return getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &len) ? (uid_t)-1 : peer.uid;
}

static void end_connection(struct reactor *r, int *socket)
{
	unwanted_fds_drain(*socket);
	close_watched(r->loop, socket);
}

/* Takes `socket` over. */
static void refuse(struct reactor *r, int socket, int rc, const char *why)
{
	char peer[48];

	snprintf(peer, sizeof(peer), "uid:%u", (unsigned)user_of(socket));
	if (rc != -EAGAIN) /* the program asks again */
		log_peer(peer, sys_now_ns(), LOG_WARNING, "event=session.refused peer=%s reason=%s", peer,
			 log_quote(why));
	handshake_answer(socket, &r->accept.agent, rc, why);
	end_connection(r, &socket);
}

static bool has_hung_up(int socket)
{
	struct pollfd p = { .fd = socket };

	return poll(&p, 1, 0) == 1;
}

/* Admits or refuses a client, and takes `socket` over. `greeting` is NULL for a program that has waited in the
 * queue. */
static void handle_client(struct reactor *r, int socket, const struct greeting *greeting)
{
	struct client_process client = { .pidfd = -1 };
	char why[CONFIG_WHY] = "";
	int rc = process_identity_of_peer(socket, &client);

	if (!rc) {
		if (greeting)
			rc = handshake_check(&r->accept.agent, (pid_t)client.identity.pid, greeting, why);
		if (!rc)
			rc = greeting ? admit(r, &client, socket, greeting->flags)
				      : open_session(r, &client, socket, free_slot(r), false);
		if (!rc)
			return;
		close(client.pidfd);
	}
	if (rc == -ESRCH && has_hung_up(socket)) { /* the program has ended */
		end_connection(r, &socket);
		return;
	}
	if (!why[0])
		rc = explain(r, rc, why);
	refuse(r, socket, rc, why);
}

void session_accept_take(struct reactor *r, int socket, const void *bytes, size_t len)
{
	struct greeting greeting;
	char why[CONFIG_WHY];
	int rc = handshake_read(&r->accept.agent, bytes, len, &greeting, why);

	if (!rc)
		rc = space_route_program(r, socket, &greeting, why);
	if (rc == ROUTE_HERE && unread_sockets_are_too_many())
		rc = because(why, -EMFILE,
			     "processes in this space keep the connections of %u ended sessions open: terminate those "
			     "processes",
			     UNREAD_SOCKETS_MAX);
	if (rc == ROUTE_HERE)
		handle_client(r, socket, &greeting);
	else if (rc == ROUTE_HANDED_OVER)
		close_watched(r->loop, &socket);
	else if (rc == ROUTE_DONE)
		end_connection(r, &socket);
	else
		refuse(r, socket, rc, why);
}

void session_accept_handle_greeting(struct reactor *r, uint32_t place)
{
	struct pending_connection *p = &r->accept.pending[place];
	char bytes[1024]; /* a greeting of a later layout may be longer, and is answered with its version */
	int socket = p->fd;
	ssize_t n = unwanted_fds_recv(socket, bytes, sizeof(bytes));

	if (n == -EAGAIN || n == -EINTR)
		return;
	if (n <= 0 && n != -EBADMSG) {
		end_connection(r, &p->fd);
		return;
	}
	if (n > 0 && space_orders_take(r, socket, bytes, (size_t)n)) {
		end_connection(r, &p->fd);
		return;
	}
	p->fd = -1;
	session_accept_take(r, socket, bytes, n > 0 ? (size_t)n : 0);
}

/* ---- new connections ---- */

/* Closes the oldest silent connection of the user who has the most, so that no user can keep another one out. Returns
 * its place. The library connects again. */
static unsigned make_room(struct reactor *r)
{
	struct pending_connection *all = r->accept.pending;
	unsigned chosen = 0, most = 0;

	for (unsigned i = 0; i < PENDING_MAX; i++) {
		unsigned same = 0;

		for (unsigned j = 0; j < PENDING_MAX; j++)
			same += all[j].uid == all[i].uid;
		if (same > most || (same == most && all[i].until_ns < all[chosen].until_ns)) {
			most = same;
			chosen = i;
		}
	}
	log_peer("pending", sys_now_ns(), LOG_WARNING,
		 "event=session.refused peer=uid:%u reason=\"%u connections have not sent a handshake yet\"",
		 all[chosen].uid, PENDING_MAX);
	end_connection(r, &all[chosen].fd);
	return chosen;
}

static void add_pending(struct reactor *r, int fd)
{
	struct session_accept *a = &r->accept;
	unsigned i = 0;

	while (i < PENDING_MAX && a->pending[i].fd >= 0)
		i++;
	if (i == PENDING_MAX)
		i = make_room(r);
	a->pending[i] = (struct pending_connection){ .fd = fd,
						     .uid = user_of(fd),
						     .until_ns = sys_now_ns() + GREETING_TIMEOUT_NS };
	a->check_pending_at_ns = MIN(a->check_pending_at_ns, a->pending[i].until_ns);
	if (loop_poll(r->loop, fd, watch_tag(WATCH_GREETING, i, 0))) {
		end_connection(r, &a->pending[i].fd);
		return;
	}
	session_accept_handle_greeting(r, i); /* most clients have sent their greeting by now */
}

/* Refuses all waiting connections when no descriptor is left. It closes the reserved descriptor, so that it can accept
 * each one and tell it why. */
static void refuse_all(struct reactor *r)
{
	struct session_accept *a = &r->accept;
	int fd;

	log_peer("descriptors", sys_now_ns(), LOG_ERR,
		 "event=session.refused peer=unknown reason=\"" NO_DESCRIPTOR "\"");
	if (a->reserve_fd < 0)
		return;
	close(a->reserve_fd);
	while ((fd = accept4(r->client_fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK)) >= 0) {
		handshake_answer(fd, &a->agent, -EMFILE, NO_DESCRIPTOR);
		unwanted_fds_drain(fd); /* With unread bytes in the socket, the kernel would also discard the answer. */
		close(fd);
	}
	a->reserve_fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
}

void session_accept_handle_connect(struct reactor *r, int result)
{
	if (result >= 0)
		add_pending(r, result);
	else if (result == -EMFILE || result == -ENFILE)
		refuse_all(r);
	else
		log_peer("accept", sys_now_ns(), LOG_ERR, "event=door.failed error=%s", log_quote(strerror(-result)));
}

static uint64_t close_silent(struct reactor *r)
{
	struct session_accept *a = &r->accept;
	uint64_t now_ns = r->driver.now_ns;

	if (now_ns < a->check_pending_at_ns)
		return a->check_pending_at_ns;
	a->check_pending_at_ns = NEVER;
	for (unsigned i = 0; i < PENDING_MAX; i++) {
		struct pending_connection *p = &a->pending[i];

		if (p->fd < 0)
			continue;
		if (now_ns >= p->until_ns) {
			log_peer("silent", now_ns, LOG_WARNING,
				 "event=session.refused peer=unknown reason=\"the program sent no handshake in time\"");
			end_connection(r, &p->fd);
		} else {
			a->check_pending_at_ns = MIN(a->check_pending_at_ns, p->until_ns);
		}
	}
	return a->check_pending_at_ns;
}

/* Gives free sessions to the programs that wait in the queue. */
static void admit_waiting(struct reactor *r)
{
	for (unsigned i = 0; i < ADMITTED_A_TURN && session_queue_length() && !is_ending(r) && free_slot(r); i++) {
		int socket = session_queue_next();

		if (socket >= 0)
			handle_client(r, socket, NULL);
	}
}

uint64_t session_accept_tick(struct reactor *r)
{
	uint64_t silent_ns = close_silent(r), shown_ns = shown_process_tick(r), read_only_ns = space_read_only_tick(r);
	uint64_t until_ns = MIN(silent_ns, shown_ns);

	admit_waiting(r);
	return MIN(until_ns, read_only_ns);
}
