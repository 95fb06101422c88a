/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/spaces/io/space_route.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <sys/socket.h>

#include "lib/base/base.h"
#include "tools/paxshmd/io/peers/peer_list.h"
#include "tools/paxshmd/io/reactor_internal.h"
#include "tools/paxshmd/spaces/config/space.h"
#include "tools/paxshmd/spaces/io/user_names.h"

#ifndef SO_PEERGROUPS
#define SO_PEERGROUPS 59 /* Linux 4.13 */
#endif

int space_route_read_caller(const struct config *c, int socket, struct space_caller *ret)
{
	static gid_t groups[NGROUPS_MAX];
	struct ucred peer;
	socklen_t len = sizeof(peer), groups_len = sizeof(groups);

	if (getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &len))
		return -errno;
	if (!c->n_entries || getsockopt(socket, SOL_SOCKET, SO_PEERGROUPS, groups, &groups_len))
		groups_len = 0;
	*ret = (struct space_caller){ .uid = peer.uid,
				      .gid = peer.gid,
				      .groups = groups,
				      .n_groups = groups_len / sizeof(groups[0]),
				      .is_administrator = peer.uid == 0 || peer.uid == geteuid() };
	return 0;
}

/* ---- the list of spaces ---- */

struct listing {
	const struct reactor *r;
	const struct space_caller *caller;
	struct space_list *list;
	unsigned n;
};

static void add_row(struct listing *l, uint64_t space, bool runs)
{
	const struct config *c = l->r->config;
	const struct config_space *entry = space_entry(c, space);
	struct space_row *row = &l->list->rows[l->n];

	if (!space_admits(c, space, l->caller) || l->n == ARRAY_LEN(l->list->rows))
		return;
	bool only_root = space ? space_is_of_group(space) && entry->gid == SPACE_NO_ID : c->default_is_user;

	*row = (struct space_row){ .uid = only_root ? 0 : space_uid(space),
				   .gid = entry ? entry->gid : SPACE_NO_ID,
				   .flags = (runs ? SPACE_RUNS : 0) |
					    (space == space_default(c, l->caller) ? SPACE_CALLERS : 0) };
	if (space)
		row->generation = space_start_record(l->r, space).generation;
	else
		row->spaces_max = c->spaces;
	space_name(c, space, row->name);
	l->n++;
}

static void add_if_stopped(struct listing *l, uint64_t space)
{
	if (space && !space_channels_has(&l->r->space_channels, space))
		add_row(l, space, false);
}

static void send_list(const struct reactor *r, int socket, const struct space_caller *caller)
{
	static struct space_list list; /* large */
	const struct config *c = r->config;
	struct listing l = { .r = r, .caller = caller, .list = &list };

	add_row(&l, 0, true);
	for (unsigned i = 0; i < r->space_channels.n; i++)
		add_row(&l, r->space_channels.at[i].space, true);
	if (c->spaces)
		add_if_stopped(&l, space_of_user(caller->uid));
	for (uint32_t i = 0; i < c->n_entries; i++)
		if (space_is_of_group(c->entries[i].space))
			add_if_stopped(&l, c->entries[i].space);
	list.welcome = handshake_welcome_for(&r->accept.agent, WELCOME_SPACES);
	peer_list_mark_hosts_up(r, list.welcome.hosts_up);
	send(socket, &list, offsetof(struct space_list, rows) + l.n * sizeof(list.rows[0]),
	     MSG_DONTWAIT | MSG_NOSIGNAL);
}

/* ---- connections ---- */

int space_route_program(struct reactor *r, int socket, struct greeting *greeting, char *why)
{
	struct space_caller caller = { 0 };
	uint64_t space;
	int rc = space_route_read_caller(r->config, socket, &caller);

	if (rc)
		return because(why, rc, "the agent cannot learn this program's user: %s", strerror(-rc));
	if (!strcmp(greeting->space, SPACE_LIST)) {
		send_list(r, socket, &caller);
		return ROUTE_DONE;
	}
	if (r->config->spaces)
		rc = user_names_replace(greeting->space, caller.uid, r->driver.now_ns, why);
	if (rc == -ETIMEDOUT)
		return greeting->flags & GREETING_AWAITS_QUORUM ? -EAGAIN : -EACCES;
	if (!rc)
		rc = space_choose(r->config, &caller, greeting->space, &space, why);
	if (rc || space == r->config->space)
		return rc ? rc : ROUTE_HERE;
	if (r->config->space) /* a reload has changed what the name means; the program tries again */
		return ROUTE_DONE;
	enum handed_kind kind = space_requests_is_cut_off(r) ? HANDED_PROGRAM_CUT_OFF : HANDED_PROGRAM;

	if (space_channels_hand_over(&r->space_channels, space, kind, socket, greeting, sizeof(*greeting)))
		return ROUTE_HANDED_OVER;
	if (space_channels_has(&r->space_channels, space)) /* its channel is full */
		return ROUTE_DONE;
	rc = space_requests_wanted(r, space, socket, greeting, caller.is_administrator, why);
	return rc ? rc : ROUTE_HANDED_OVER;
}

/* Passes a host's connection to the agent of its space, which does the TLS handshake. The cluster id is not
 * authenticated yet, so such a connection never starts a space. */
bool space_route_host(void *context, uint64_t cluster_id, int fd, const unsigned char *record, size_t len)
{
	const struct reactor *r = context;
	uint64_t space = space_of_cluster_id(r->config, cluster_id);

	if (space)
		space_channels_hand_over(&r->space_channels, space, HANDED_HOST, fd, record, len);
	return space;
}
