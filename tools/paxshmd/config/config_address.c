/* SPDX-License-Identifier: Apache-2.0 */
/* config_address: the addresses of hosts: parsed, resolved, and checked whether other hosts can reach them. */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <net/if.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tools/paxshmd/config/config_internal.h"

#include "lib/base/number.h"

/* "HOST:PORT" split, without the brackets of an IPv6 address. */
struct parts {
	char text[sizeof(((struct config_host *)0)->address_text)];
	const char *host, *port;
	bool bracketed;
};

/* False if there is no port. */
static bool split(struct parts *ret, const char *address)
{
	char *colon;

	snprintf(ret->text, sizeof(ret->text), "%s", address);
	colon = strrchr(ret->text, ':');
	if (!colon || colon == ret->text || !colon[1])
		return false;
	*colon = 0;
	ret->port = colon + 1;
	ret->bracketed = ret->text[0] == '[' && colon[-1] == ']';
	if (ret->bracketed)
		colon[-1] = 0;
	ret->host = ret->text + ret->bracketed;
	return true;
}

/* Whether `host` is numeric, but not four plain decimal numbers. The resolver accepts all that inet_aton(3) does, where
 * 010 is 8, 10.1 is 10.0.0.1, and 0x10 is 16. */
static bool is_odd_ipv4(const char *host)
{
	struct in_addr read;
	uint32_t meant = 0;
	char *at;

	if (!inet_aton(host, &read))
		return !host[strspn(host, "0123456789.")];
	for (unsigned i = 0; i < 4; i++, host = at + 1) {
		unsigned long part = strtoul(host, &at, 10);

		if (part > UINT8_MAX || *at != (i < 3 ? '.' : '\0'))
			return true;
		meant = meant << 8 | (uint32_t)part;
	}
	return meant != ntohl(read.s_addr);
}

static int check_written(const struct config_host *h, const struct parts *p)
{
	const char *zone = strchr(p->host, '%');

	if (!p->bracketed && strchr(p->host, ':'))
		return config_wrong(h->line,
				    "host \"%s\": address \"%s\" is ambiguous; write an IPv6 address as [ADDRESS]:PORT",
				    h->name, h->address_text);
	if (is_odd_ipv4(p->host))
		return config_wrong(h->line,
				    "host \"%s\": \"%s\" is not a plain IPv4 address; write four decimal numbers from "
				    "0 to 255, without leading zeros",
				    h->name, p->host);
	if (number_parse(p->port, 1, UINT16_MAX) < 0)
		return config_wrong(h->line, "host \"%s\": \"%s\" is not a port; choose one from 1 to 65535", h->name,
				    p->port);
	if (zone && !if_nametoindex(zone + 1) && !atoi(zone + 1))
		return config_wrong(
			h->line,
			"host \"%s\": this machine has no network interface \"%s\" (ip link shows them); correct it",
			h->name, zone + 1);
	return 0;
}

/* ---- looking up ---- */

/* Returns the address, with ::ffff:192.0.2.7 converted to 192.0.2.7, because a socket can listen only on the latter. */
static union address plain(const struct addrinfo *found)
{
	union address a = { 0 };

	memcpy(&a, found->ai_addr, found->ai_addrlen < sizeof(a) ? found->ai_addrlen : sizeof(a));
	if (a.any.sa_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&a.v6.sin6_addr)) {
		union address v4 = { .v4 = { .sin_family = AF_INET, .sin_port = a.v6.sin6_port } };

		memcpy(&v4.v4.sin_addr, &a.v6.sin6_addr.s6_addr[12], sizeof(v4.v4.sin_addr));
		return v4;
	}
	return a;
}

/* Whether the list can take another address of this family. One element is reserved for the other family. */
static bool has_room(const union address list[ADDRESSES_MAX], sa_family_t family)
{
	unsigned n = addresses_count(list), alike = 0;

	for (unsigned i = 0; i < n; i++)
		alike += list[i].any.sa_family == family;
	return n < ADDRESSES_MAX && alike < ADDRESSES_MAX - 1;
}

int config_resolve(const char *address, bool digits_only, union address ret[ADDRESSES_MAX])
{
	struct addrinfo *found = NULL, hints = { .ai_family = AF_UNSPEC,
						 .ai_socktype = SOCK_STREAM,
						 .ai_flags = AI_NUMERICSERV | (digits_only ? AI_NUMERICHOST : 0) };
	bool elsewhere = false;
	struct parts p;
	int rc;

	if (!split(&p, address))
		return EAI_NONAME;
	rc = getaddrinfo(p.host, p.port, &hints, &found);
	if (rc)
		return rc;
	memset(ret, 0, ADDRESSES_MAX * sizeof(*ret));
	for (const struct addrinfo *at = found; at; at = at->ai_next) {
		union address a = plain(at);

		elsewhere |= !address_is_loopback(&a);
	}
	/* If a name has both network and loopback addresses, other hosts can use only the former. */
	for (const struct addrinfo *at = found; at; at = at->ai_next) {
		union address a = plain(at);

		if (address_size(&a) && elsewhere != address_is_loopback(&a) && !addresses_have(ret, &a) &&
		    has_room(ret, a.any.sa_family))
			ret[addresses_count(ret)] = a;
	}
	freeaddrinfo(found);
	return addresses_count(ret) ? 0 : EAI_NONAME;
}

int config_locate(struct config_host *h, bool needed, bool *mute)
{
	struct parts p;
	int rc;

	if (!split(&p, h->address_text))
		return config_wrong(
			h->line, "host \"%s\": address \"%s\" has no port; write it as HOST:PORT, like 192.0.2.7:7411",
			h->name, h->address_text);
	if (check_written(h, &p))
		return -1;
	/* A name server that does not answer costs seconds, so it is not asked again for each host. */
	rc = config_resolve(h->address_text, *mute, h->addresses);
	*mute |= rc == EAI_AGAIN;
	if (rc && needed && !*mute)
		return config_wrong(h->line,
				    "host \"%s\": \"%s\" is not found (%s); correct the name, or write its IP address",
				    h->name, p.host, gai_strerror(rc));
	h->address_len = rc ? 0 : address_size(&h->addresses[0]);
	return 0;
}

int config_complete(const struct config *c, char *why)
{
	for (unsigned i = 0; i < c->n_hosts && !c->single; i++) {
		const struct config_host *h = &c->hosts[i];

		if (!h->address_len && (h->role == HOST_VOTER || i == c->self))
			return because(why, -EAGAIN,
				       "%s:%u: host \"%s\": \"%s\" is not found (the name server does not answer); "
				       "correct the name, or write its IP address",
				       c->file, h->line, h->name, h->address_text);
	}
	return 0;
}

/* ---- whether other hosts can reach it ---- */

/* Why no other host can connect to this address; NULL: it can. */
static const char *out_of_reach(const union address *a)
{
	uint32_t v4 = ntohl(a->v4.sin_addr.s_addr);

	if (a->any.sa_family == AF_INET)
		return !v4 ? "means every address of a machine, and other hosts cannot connect to it; write the "
			     "address at which they reach this host"
		       : v4 >> 28 >= 14
			       ? "is not an address of a single host; write the address at which the others reach it"
			       : NULL;
	if (IN6_IS_ADDR_UNSPECIFIED(&a->v6.sin6_addr))
		return "means every address of a machine, and other hosts cannot connect to it; write the address at "
		       "which they reach this host";
	if (IN6_IS_ADDR_MULTICAST(&a->v6.sin6_addr))
		return "is not an address of a single host; write the address at which the others reach it";
	if (IN6_IS_ADDR_LINKLOCAL(&a->v6.sin6_addr) && !a->v6.sin6_scope_id)
		return "is a link-local address, which is valid only together with an interface; write it as "
		       "[ADDRESS%INTERFACE]:PORT, if the interface has the same name on every host, or write another "
		       "address";
	return NULL;
}

bool config_permits(const struct config *c, const union address *a)
{
	return c->keys.n || c->insecure || address_is_loopback(a);
}

/* Writes the remedy for a link that would cross a network without a key. */
static void describe_missing_key(const struct config *c, char *ret, size_t cap)
{
	if (c->key_file[0])
		snprintf(ret, cap, "this user may not read %s: chown %u %s", c->key_file, (unsigned)geteuid(),
			 c->key_file);
	else
		snprintf(ret, cap,
			 "create one on one host (paxshmd --create-key) and copy " KEY_FILE_DEFAULT " to all hosts");
}

int config_check_address(const struct config *c, const struct config_host *h)
{
	char remedy[3 * CONFIG_PATH];

	for (unsigned i = 0; i < addresses_count(h->addresses); i++) {
		const char *why = out_of_reach(&h->addresses[i]);

		if (why)
			return config_wrong(h->line, "host \"%s\": %s %s", h->name, h->address_text, why);
		if (config_permits(c, &h->addresses[i]))
			continue;
		describe_missing_key(c, remedy, sizeof(remedy));
		return config_wrong(
			h->line,
			"host \"%s\": %s is reached over a network, and without a key anyone who can reach it could "
			"take any lock; %s. Only on a network that you trust, set insecure = yes instead",
			h->name, h->address_text, remedy);
	}
	return 0;
}

bool config_same_place(const struct config_host *a, const struct config_host *b)
{
	for (unsigned i = 0; i < addresses_count(a->addresses); i++)
		if (addresses_have(b->addresses, &a->addresses[i]))
			return true;
	return false;
}

const char *config_address(const struct config_host *h, char ret[CONFIG_ADDRESS])
{
	unsigned n = addresses_count(h->addresses);
	char text[ADDRESS_TEXT];
	size_t len = 0;

	snprintf(ret, CONFIG_ADDRESS, "not found");
	for (unsigned i = 0; i < n; i++)
		len += (size_t)snprintf(ret + len, CONFIG_ADDRESS - len, "%s%s", i ? ", " : "",
					address_text(&h->addresses[i], text));
	return ret;
}
