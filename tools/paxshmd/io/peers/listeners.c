/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/peers/listeners.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "tools/paxshmd/common/log.h"
#include "tools/paxshmd/io/reactor_internal.h"

#define RETRY_MIN_NS NS_PER_S
#define RETRY_MAX_NS (30 * NS_PER_S)

static bool listens_at(const struct listeners *l, const union address *a)
{
	for (unsigned i = 0; i < l->n; i++)
		if (address_same(&l->at[i].address, a))
			return true;
	return false;
}

static void add(struct reactor *r, const union address *a, int fd)
{
	r->listeners.at[r->listeners.n++] = (struct listener){ .address = *a, .fd = fd };
	r->listeners.keeper_socket_used |= fd == r->peer_fd;
	if (r->peers.links)
		links_listen(r->peers.links, fd);
}

/* Uses the keeper's socket as a listener if it is already bound, which a port other than 0 shows. */
static void inherit(struct reactor *r)
{
	union address at = { 0 };
	socklen_t len = sizeof(at);

	if (!getsockname(r->peer_fd, &at.any, &len) && at.v4.sin_port)
		add(r, &at, r->peer_fd);
}

static int socket_option(int fd, int option)
{
	int value = 0;
	socklen_t len = sizeof(value);

	return getsockopt(fd, SOL_SOCKET, option, &value, &len) ? -1 : value;
}

static int listen_at(struct reactor *r, const union address *a)
{
	bool is_keepers = !r->listeners.keeper_socket_used && socket_option(r->peer_fd, SO_DOMAIN) == a->any.sa_family;
	int fd = is_keepers ? r->peer_fd : socket(a->any.sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	int rc = fd < 0 ? -errno : address_listen(a, fd);
	char text[ADDRESS_TEXT];

	if (rc) {
		if (fd >= 0 && !is_keepers)
			close(fd);
		return rc;
	}
	add(r, a, fd);
	log_line(LOG_NOTICE, "event=address.listens address=%s", log_quote(address_text(a, text)));
	return 0;
}

/* Closes the listeners at addresses to which the host's name no longer resolves. The keeper's socket stays bound. */
static void close_unwanted(struct reactor *r)
{
	struct listeners *l = &r->listeners;

	for (unsigned i = 0; i < l->n; i++) {
		if (l->at[i].fd == r->peer_fd || addresses_have(l->wanted, &l->at[i].address))
			continue;
		if (r->peers.links)
			links_unlisten(r->peers.links, l->at[i].fd);
		close(l->at[i].fd);
		l->at[i--] = l->at[--l->n];
	}
}

static void log_waiting(const struct reactor *r, int rc)
{
	const struct config *c = r->config;
	const struct config_host *h = &c->hosts[c->self];

	log_line(LOG_WARNING,
		 "event=address.waits address=%s error=%s text=\"no address of this host is up: the host joins the "
		 "cluster as soon as an address is up. If %s:%u is wrong, correct that line, or choose this host's "
		 "entry with --host\"",
		 log_quote(h->address_text),
		 log_quote(addresses_count(r->listeners.wanted) ? strerror(-rc) : "the name is not found"), c->file,
		 h->line);
}

void listeners_set_addresses(struct listeners *l, const union address addresses[ADDRESSES_MAX])
{
	memcpy(l->wanted, addresses, sizeof(l->wanted));
	l->retry_at_ns = 0;
}

const union address *listeners_address(const struct reactor *r, unsigned i)
{
	const struct listeners *l = &r->listeners;

	if (r->config->space) /* the site's agent listens for it */
		return i < addresses_count(l->wanted) ? &l->wanted[i] : NULL;
	return i < l->n ? &l->at[i].address : NULL;
}

uint64_t listeners_tick(struct reactor *r)
{
	struct listeners *l = &r->listeners;
	bool missing = false;
	int rc = 0;

	if (r->driver.now_ns < l->retry_at_ns)
		return l->retry_at_ns;
	if (!l->n)
		inherit(r);
	for (unsigned i = 0; i < addresses_count(l->wanted) && l->n < LISTENERS_MAX; i++) {
		int failed = listens_at(l, &l->wanted[i]) ? 0 : listen_at(r, &l->wanted[i]);

		missing |= failed != 0;
		rc = failed ? failed : rc;
	}
	if (!missing && l->n)
		close_unwanted(r);
	if (!l->n && !l->retry_pause_ns)
		log_waiting(r, rc);
	l->retry_pause_ns = l->n ? MIN(MAX(2 * l->retry_pause_ns, RETRY_MIN_NS), RETRY_MAX_NS) : RETRY_MIN_NS;
	l->retry_at_ns = missing || !l->n ? r->driver.now_ns + l->retry_pause_ns : NEVER;
	return l->retry_at_ns;
}
