/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/pool/predecessor.h"

#include <errno.h>
#include <ifaddrs.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "tools/paxshmd/common/files.h"

struct place predecessor_place_here(void)
{
	struct utsname machine;
	const char *host = machine.nodename;
	struct stat st;

	uname(&machine);
	return (struct place){ .machine = hash_bytes(files_hash("/etc/machine-id"), host, strlen(host)),
			       .boot = files_hash(FILES_BOOT_ID),
			       .network = stat("/proc/self/ns/net", &st) ? 0 : st.st_ino };
}

/* Tests the port by listening at the wildcard address, which fails if any process listens on that port at any address
 * of the family. */
static bool is_port_free(const union address *a)
{
	union address any = { .v6 = { .sin6_family = a->any.sa_family, .sin6_port = a->v6.sin6_port } };
	int fd = socket(a->any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	bool is_free = fd >= 0 && !address_listen(&any, fd);

	fd_close(&fd);
	return is_free;
}

static bool is_own_address(const union address *a)
{
	struct ifaddrs *all;
	bool is_own = false;

	if (getifaddrs(&all))
		return false;
	for (const struct ifaddrs *i = all; i && !is_own; i = i->ifa_next) {
		union address has = { 0 };

		if (!i->ifa_addr || i->ifa_addr->sa_family != a->any.sa_family)
			continue;
		memcpy(&has, i->ifa_addr, address_size(a));
		has.v4.sin_port = a->v4.sin_port;
		is_own = address_same(&has, a);
	}
	freeifaddrs(all);
	return is_own;
}

/* This is the server's machine only if it also has all of the server's addresses. Nodes that boot one image may share
 * their machine id, their name and the address of a local bridge, but not all addresses. */
static bool is_this_machine(const struct server *s, const struct place *here)
{
	for (unsigned i = 0; i < addresses_count(s->addresses); i++)
		if (!is_own_address(&s->addresses[i]))
			return false;
	return s->place.machine == here->machine;
}

bool predecessor_has_ended(const struct server *s, const struct place *here)
{
	if (s->has_ended || !s->place.boot || !here->boot)
		return s->has_ended;
	if (s->place.boot != here->boot)
		return is_this_machine(s, here);
	return here->network && s->place.network == here->network && is_port_free(&s->addresses[0]);
}
