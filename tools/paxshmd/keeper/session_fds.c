/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/keeper/session_fds.h"

#include <sys/socket.h>

#include "tools/paxshmd/common/files.h"
#include "tools/paxshmd/common/log.h"

/* Shuts the socket down before closing it, so that the program sees the end at once although the fdstore may still hold
 * a copy of the descriptor. */
static void end_socket(struct session_fds *s)
{
	if (s->socket >= 0)
		shutdown(s->socket, SHUT_RDWR);
	fd_close(&s->socket);
}

static void drop(struct session_fds *s)
{
	fd_close(&s->rings);
	fd_close(&s->socket);
	for (unsigned i = 0; i < IPC_PIDFDS; i++)
		fd_close(&s->pidfd[i]);
	s->used = s->welcomed = false;
}

void session_fds_init(struct session_table *sessions)
{
	sessions->high = 0;
}

/* Returns NULL if there is no such slot. */
static struct session_fds *reach(struct session_table *sessions, uint32_t slot)
{
	if (!slot || slot > SESSIONS_MAX)
		return NULL;
	while (sessions->high < slot) {
		struct session_fds *s = &sessions->at[++sessions->high];

		*s = (struct session_fds){ .rings = -1, .socket = -1 };
		for (unsigned p = 0; p < IPC_PIDFDS; p++)
			s->pidfd[p] = -1;
	}
	return &sessions->at[slot];
}

void session_fds_release(struct session_table *sessions)
{
	for (unsigned i = 1; i <= sessions->high; i++)
		drop(&sessions->at[i]);
}

unsigned session_fds_count(const struct session_table *sessions)
{
	unsigned n = 0;

	for (unsigned i = 1; i <= sessions->high; i++)
		n += sessions->at[i].used;
	return n;
}

unsigned session_fds_descriptors(const struct session_table *sessions)
{
	unsigned n = 0;

	for (unsigned i = 1; i <= sessions->high; i++) {
		if (!sessions->at[i].used)
			continue;
		n += 1 + (sessions->at[i].socket >= 0);
		for (unsigned p = 0; p < IPC_PIDFDS; p++)
			n += sessions->at[i].pidfd[p] >= 0;
	}
	return n;
}

static void begin_session(struct session_fds *s, const struct ipc_message *m, const int *fds)
{
	drop(s);
	s->used = true;
	s->rings = fds[0];
	s->pidfd[0] = fds[1];
	s->socket = fds[2];
	s->pid = m->pid;
	s->uid = m->uid;
}

static unsigned count_in(const struct ipc_message *m)
{
	return 1 + (unsigned)__builtin_popcount(m->pidfds & ((1u << IPC_PIDFDS) - 1)) + !!m->has_socket;
}

static void restore_session(struct session_fds *s, const struct ipc_message *m, const int *fds)
{
	drop(s);
	s->used = true;
	s->welcomed = m->welcomed;
	s->pid = m->pid;
	s->uid = m->uid;
	s->rings = *fds++;
	for (unsigned i = 0; i < IPC_PIDFDS; i++)
		if (m->pidfds & 1u << i)
			s->pidfd[i] = *fds++;
	if (m->has_socket)
		s->socket = *fds;
}

void session_fds_handle(struct session_table *sessions, const struct ipc_message *m, int *fds, unsigned n)
{
	struct session_fds *s = reach(sessions, m->slot);

	if (!s) {
		log_line(LOG_ERR, "event=keeper.nonsense kind=%u slot=%u", m->kind, m->slot);
	} else if (m->kind == IPC_SESSION_BEGINS && n == 3) {
		begin_session(s, m, fds);
		n = 0;
	} else if (m->kind == IPC_SESSION && n == count_in(m)) {
		restore_session(s, m, fds);
		n = 0;
	} else if (m->kind == IPC_WELCOMED) {
		s->welcomed = true;
	} else if (m->kind == IPC_PIDFD && n <= 1 && s->used && m->place < IPC_PIDFDS) {
		fd_close(&s->pidfd[m->place]);
		s->pidfd[m->place] = n ? fds[0] : -1;
		n = 0;
	} else if (m->kind == IPC_SOCKET_CLOSED) {
		end_socket(s);
	} else if (m->kind == IPC_SESSION_ENDED) {
		end_socket(s);
		drop(s);
	}
	while (n)
		close(fds[--n]);
}

static int send_session(const struct session_fds *s, uint32_t slot, int control)
{
	struct ipc_message m = {
		.kind = IPC_SESSION, .slot = slot, .welcomed = s->welcomed, .pid = s->pid, .uid = s->uid
	};
	int fds[IPC_FDS_MAX];
	unsigned n = 0;

	fds[n++] = s->rings;
	for (unsigned i = 0; i < IPC_PIDFDS; i++)
		if (s->pidfd[i] >= 0) {
			m.pidfds |= 1u << i;
			fds[n++] = s->pidfd[i];
		}
	if (s->socket >= 0) {
		m.has_socket = 1;
		fds[n++] = s->socket;
	}
	return keeper_ipc_send(control, &m, fds, n);
}

int session_fds_send(const struct session_table *sessions, int control)
{
	int rc = 0, sent = 0;

	for (uint32_t slot = 1; !rc && slot <= sessions->high; slot++)
		if (sessions->at[slot].used) {
			rc = send_session(&sessions->at[slot], slot, control);
			sent++;
		}
	return rc ? rc : sent;
}
