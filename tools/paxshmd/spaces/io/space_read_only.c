/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/spaces/io/space_read_only.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>

#include "lib/base/base.h"
#include "shm/gate/lease_check.h"
#include "shm/table/table.h"
#include "tools/paxshmd/common/unwanted_fds.h"
#include "tools/paxshmd/io/reactor_internal.h"
#include "tools/paxshmd/io/session_queue.h"
#include "tools/paxshmd/io/unread_sockets.h"
#include "tools/paxshmd/spaces/io/empty_space.h"

#define ASK_EVERY_NS (100 * NS_PER_MS)
#define PATIENCE_NS NS_PER_S /* for the voters' answer; longer than a change of leader takes */

struct watched_space {
	uint64_t space;
	unsigned clients;   /* 0: unused */
	bool is_due;        /* a client has come since the last question */
	uint64_t asked_ns;  /* of the last question */
	uint64_t absent_ns; /* of the last question that was answered; 0: nothing is known */
	struct empty_space empty;
};

struct client {
	int socket;
	uint32_t uid;
	uint64_t since_ns;             /* since when it waits for its welcome; 0: it does not */
	struct watched_space *watched; /* NULL: the agent has hung up */
};

static struct {
	struct watched_space spaces[SPACE_READ_ONLY_MAX];
	struct client at[SPACE_READ_ONLY_MAX];
	unsigned n;
	bool some_wait;    /* a client waits for its welcome, so every turn of the loop checks for an answer */
	uint64_t check_ns; /* when the connections are checked next */
} clients;

/* ---- the voters ---- */

static void take_answer(const struct reactor *r, struct watched_space *w)
{
	struct space_question question = { .kind = SPACE_ASK_LOOK, .space = w->space };
	enum space_answer answer = space_start_verdict(r, &question, w->asked_ns).answer;

	if (w->absent_ns == w->asked_ns || (answer != SPACE_NONE && answer != SPACE_FULL && answer != SPACE_UNDECLARED))
		return;
	w->absent_ns = w->asked_ns;
	atom_store_relaxed(&tables_names(w->empty.tables.at)->obstacle,
			   answer == SPACE_FULL ? OBSTACLE_SPACES : OBSTACLE_NONE);
	empty_space_update(&w->empty, r->tables, w->absent_ns);
}

/* Asks the voters periodically whether the space exists. A new client causes an early question only when the last one
 * is answered, so that a stream of clients cannot outrun the answers. */
static void watch(struct reactor *r, struct watched_space *w)
{
	struct space_question question = { .kind = SPACE_ASK_LOOK, .space = w->space };

	take_answer(r, w);
	if (r->driver.now_ns < w->asked_ns + ASK_EVERY_NS && !(w->is_due && w->absent_ns == w->asked_ns))
		return;
	if (w->absent_ns != w->asked_ns)
		empty_space_update(&w->empty, r->tables, w->absent_ns); /* the site may have lost its quorum */
	w->is_due = false;
	w->asked_ns = r->driver.now_ns;
	space_start_ask(r, &question);
	take_answer(r, w); /* if this host is the leader, the answer is already there */
}

/* ---- connections ---- */

static void hang_up(struct client *l)
{
	if (--l->watched->clients == 0)
		empty_space_release(&l->watched->empty);
	l->watched = NULL;
	l->since_ns = 0;
	unwanted_fds_drain(l->socket);
	shutdown(l->socket, SHUT_RDWR);
}

/* Gives a waiting program the empty tables once the voters have said that the space does not exist. Only the answer to
 * a question asked after the program connected counts. If none comes, the tables say "no quorum". */
static void welcome_if_due(struct reactor *r, struct client *l)
{
	struct watched_space *w = l->watched;
	bool has_no_quorum = r->tables->incarnation && r->tables->quorum == QUORUM_NONE;

	if (w->absent_ns < l->since_ns) {
		if (!has_no_quorum && r->driver.now_ns < l->since_ns + PATIENCE_NS)
			return;
		w->absent_ns = 0;
		empty_space_update(&w->empty, r->tables, 0);
	}
	l->since_ns = 0;
	if (handshake_welcome_absent(l->socket, &r->accept.agent, w->empty.fds))
		hang_up(l);
}

/* Serves one client, and returns false if its socket was closed. A client that has not read its welcome keeps its
 * entry, and so still counts against the limits: see unread_sockets.h. */
static bool serve(struct reactor *r, struct client *l, bool checks)
{
	if (l->watched && (space_channels_has(&r->space_channels, l->watched->space) ||
			   (checks && !session_queue_is_open(l->socket))))
		hang_up(l);
	if (l->watched && l->since_ns)
		welcome_if_due(r, l);
	if (l->watched || unread_sockets_has_unread(l->socket))
		return true;
	close(l->socket);
	return false;
}

static void serve_all(struct reactor *r, bool checks)
{
	unsigned kept = 0;

	clients.some_wait = false;
	for (unsigned i = 0; i < clients.n; i++) {
		if (!serve(r, &clients.at[i], checks))
			continue;
		clients.some_wait |= clients.at[i].since_ns != 0;
		clients.at[kept++] = clients.at[i];
	}
	clients.n = kept;
}

uint64_t space_read_only_tick(struct reactor *r)
{
	bool checks = r->driver.now_ns >= clients.check_ns;

	if (clients.n && (checks || clients.some_wait)) {
		for (unsigned i = 0; i < ARRAY_LEN(clients.spaces); i++)
			if (clients.spaces[i].clients)
				watch(r, &clients.spaces[i]);
		serve_all(r, checks);
		if (checks)
			clients.check_ns = r->driver.now_ns + ASK_EVERY_NS;
	}
	return clients.n ? clients.check_ns : NEVER;
}

/* ---- a new one ---- */

static bool may_admit_client_of(uint32_t uid)
{
	unsigned own = 0;

	for (unsigned i = 0; i < clients.n; i++)
		own += clients.at[i].uid == uid;
	return clients.n < SPACE_READ_ONLY_MAX && own < SPACE_READ_ONLY_OF_USER;
}

/* Finds or creates the entry that watches `space`. One is always free, because there are as many entries as clients.
 * Returns 0 or -errno. */
static int begin_watching(const struct reactor *r, uint64_t space, struct watched_space **ret)
{
	struct watched_space *w = NULL;
	int rc = 0;

	for (unsigned i = 0; i < ARRAY_LEN(clients.spaces); i++)
		if (clients.spaces[i].clients ? clients.spaces[i].space == space : !w)
			w = &clients.spaces[i];
	ASSERT(w);
	if (!w->clients) {
		*w = (struct watched_space){ .space = space };
		rc = empty_space_init(&w->empty, r->config, space);
	}
	if (rc) {
		empty_space_release(&w->empty);
		return rc;
	}
	w->clients++;
	w->is_due = true;
	*ret = w;
	return 0;
}

int space_read_only_add(struct reactor *r, uint64_t space, int socket, const struct greeting *greeting, char *why)
{
	struct ucred peer = { .uid = (uid_t)-1 };
	socklen_t len = sizeof(peer);
	struct client l = { .since_ns = r->driver.now_ns };

	getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &len);
	int rc = handshake_check(&r->accept.agent, peer.pid, greeting, why);

	if (rc)
		return rc;
	if (!may_admit_client_of(peer.uid))
		serve_all(r, true);
	if (!may_admit_client_of(peer.uid))
		return because(why, -EAGAIN,
			       "too many programs of this host read spaces that do not exist: terminate some");
	l.uid = peer.uid;
	l.socket = fcntl(socket, F_DUPFD_CLOEXEC, 0);
	rc = l.socket < 0 ? -errno : begin_watching(r, space, &l.watched);
	if (rc) {
		if (l.socket >= 0)
			close(l.socket);
		return because(why, rc, "the agent cannot show a space that does not exist yet: %s", strerror(-rc));
	}
	clients.at[clients.n++] = l;
	clients.some_wait = true;
	return 0;
}
