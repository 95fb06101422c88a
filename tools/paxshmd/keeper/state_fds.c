/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/keeper/state_fds.h"

#include "tools/paxshmd/common/files.h"

void state_fds_init(struct state_fds *s)
{
	s->config_fd = s->client_fd = s->peer_fd = s->liveness_fd = -1;
	for (unsigned i = 0; i < AGENT_SEGMENTS; i++)
		s->segment[i] = -1;
	s->nonce = s->heir_of = 0;
	s->bootstrap = false;
	session_fds_init(&s->sessions);
}

void state_fds_drop(struct state_fds *s)
{
	session_fds_release(&s->sessions);
	for (unsigned i = 0; i < AGENT_SEGMENTS; i++)
		fd_close(&s->segment[i]);
	fd_close(&s->liveness_fd);
}

void state_fds_release(struct state_fds *s)
{
	state_fds_drop(s);
	fd_close(&s->client_fd);
	fd_close(&s->peer_fd);
	fd_close(&s->config_fd);
}

int state_fds_send(const struct state_fds *s, int socket)
{
	struct ipc_message m = { .kind = IPC_CONFIG };
	const int listen[] = { s->client_fd, s->liveness_fd, s->peer_fd };
	int rc = keeper_ipc_send(socket, &m, &s->config_fd, 1);

	m = (struct ipc_message){ .kind = IPC_SEGMENTS,
				  .nonce = s->nonce,
				  .heir_of = s->heir_of,
				  .bootstrap = s->bootstrap,
				  .gone_ns = s->gone_ns };
	if (!rc)
		rc = keeper_ipc_send(socket, &m, s->segment, AGENT_SEGMENTS);
	m = (struct ipc_message){ .kind = IPC_LISTEN };
	if (!rc)
		rc = keeper_ipc_send(socket, &m, listen, s->peer_fd < 0 ? 2 : 3);
	if (!rc)
		rc = session_fds_send(&s->sessions, socket);
	return rc < 0 ? rc : rc + 3;
}

/* Closes the `wanted` descriptors in places[] and replaces them by the first ones of fds[]. Closes the rest of
 * fds[]. */
static void replace(int *const places[], unsigned wanted, int *fds, unsigned n)
{
	for (unsigned i = 0; i < wanted; i++) {
		fd_close(places[i]);
		if (i < n)
			*places[i] = fds[i];
	}
	while (n > wanted)
		close(fds[--n]);
}

void state_fds_take(struct state_fds *s, const struct ipc_message *m, int *fds, unsigned n)
{
	int *const segments[] = { &s->segment[0], &s->segment[1], &s->segment[2], &s->segment[3] };
	int *const listen[] = { &s->client_fd, &s->liveness_fd, &s->peer_fd };
	int *const config[] = { &s->config_fd };

	static_assert(AGENT_SEGMENTS == 4, "all segments are in use");
	switch (m->kind) {
	case IPC_CONFIG: replace(config, 1, fds, n); break;
	case IPC_LISTEN: replace(listen, 3, fds, n); break;
	case IPC_SEGMENTS:
		replace(segments, AGENT_SEGMENTS, fds, n);
		s->nonce = m->nonce;
		s->heir_of = m->heir_of;
		s->bootstrap = m->bootstrap;
		break;
	default: session_fds_handle(&s->sessions, m, fds, n);
	}
}

bool state_fds_complete(const struct state_fds *s)
{
	/* A state without roles must not be discarded as incomplete: see STATE_IS_TOO_OLD. */
	for (unsigned i = 0; i < AGENT_SEGMENT_ROLES; i++)
		if (s->segment[i] < 0)
			return false;
	return s->config_fd >= 0 && s->client_fd >= 0 && s->liveness_fd >= 0;
}
