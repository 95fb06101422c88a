/* SPDX-License-Identifier: Apache-2.0 */
/*
 * link_peers: the hosts that may link. Those of the configuration are known from the start. Others are guests, which
 * the `admits` callback must approve for each connection. With open membership the key is enough. A guest is dialled
 * only if the caller has supplied its address.
 */
#include <errno.h>

#include "net/link/internal.h"

static struct peer *add_peer(struct links *ls, const struct link_peer *is)
{
	struct peer *p = &ls->peers[ls->n_peers];

	p->is = *is;
	p->dial = (struct dial){ .at_ns = NEVER, .yields = ls->config.hello.from > is->host };
	ls->peer_of[is->host] = (uint16_t)++ls->n_peers;
	return p;
}

int link_add_peers(struct links *ls, const struct link_peer *peers, unsigned n)
{
	for (unsigned i = 0; i < n; i++) {
		uint16_t host = peers[i].host;

		if (host == 0 || host >= LINK_HOSTS_MAX || host == ls->config.hello.from || ls->peer_of[host])
			return -EINVAL;
		add_peer(ls, &peers[i]);
	}
	return 0;
}

static bool is_admitted(const struct links *ls, uint16_t host)
{
	return ls->config.admits && ls->config.admits(ls->context, host);
}

bool link_is_welcome(const struct links *ls, const struct peer *p)
{
	return !p->is.guest || is_admitted(ls, p->is.host);
}

static bool may_be_guest(const struct links *ls, const struct wire_hello *hello, bool has_key)
{
	return hello->cluster_id == ls->config.hello.cluster_id && hello->from && hello->from < LINK_HOSTS_MAX &&
	       hello->from != ls->config.hello.from && ((has_key && ls->config.answer) || is_admitted(ls, hello->from));
}

struct peer *link_admit(struct links *ls, const struct wire_hello *hello, bool has_key)
{
	struct peer *p = find_peer(ls, hello->from);

	if (p && !p->is.guest)
		return p;
	if (!may_be_guest(ls, hello, has_key))
		return NULL;
	return p ? p : add_peer(ls, &(struct link_peer){ .host = hello->from, .guest = true });
}

void links_moved(struct links *ls, uint16_t host, const union address addresses[ADDRESSES_MAX])
{
	struct peer *p = find_peer(ls, host);

	if (!p)
		return;
	memcpy(p->is.addresses, addresses, sizeof(p->is.addresses));
	p->dial.address = 0;
	if (p->connection || !ls->begun)
		return;
	dial_begin(&p->dial, &p->is, 0, 0);
	ls->next_ns = MIN(ls->next_ns, p->dial.at_ns);
}

static struct peer *find_or_add_guest(struct links *ls, uint16_t host)
{
	struct peer *p = find_peer(ls, host);

	ASSERT(host && host < LINK_HOSTS_MAX);
	ASSERT(host != ls->config.hello.from);
	return p ? p : add_peer(ls, &(struct link_peer){ .host = host, .guest = true });
}

void links_seek(struct links *ls, uint16_t host, const union address addresses[ADDRESSES_MAX])
{
	struct peer *p = find_or_add_guest(ls, host);

	p->is.reverse = p->is.eager = !p->is.dial;
	links_moved(ls, host, addresses);
}

void links_connect_once(struct links *ls, uint16_t host, const union address addresses[ADDRESSES_MAX])
{
	struct peer *p = find_or_add_guest(ls, host);

	if (p->connection || p->is.dial || p->is.reverse)
		return;
	p->is.once = true;
	links_moved(ls, host, addresses);
}

void links_stop_reverse_connect(struct links *ls, uint16_t host)
{
	struct peer *p = find_peer(ls, host);

	if (!p || !p->is.reverse)
		return;
	p->is.reverse = false;
	if (!p->connection && !p->is.dial)
		p->dial.at_ns = NEVER;
}
