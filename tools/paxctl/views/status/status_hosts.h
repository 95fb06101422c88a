/* SPDX-License-Identifier: Apache-2.0 */
/* status_hosts: what `paxctl status` says of the hosts: a table, or counts and the hosts that need attention. */
#ifndef PAXSHM_TOOLS_PAXCTL_VIEWS_STATUS_STATUS_HOSTS_H
#define PAXSHM_TOOLS_PAXCTL_VIEWS_STATUS_STATUS_HOSTS_H

#include <jansson.h>

#include "tools/paxctl/common/paxctl.h"

enum host_state {
	HOST_IS_HERE,
	HOST_IS_LINKED,
	HOST_IS_UNLINKED, /* up: it and this host are observers, and need no link */
	HOST_IS_IDLE,     /* up: it is an observer, and does not run this space */
	HOST_IS_DOWN,
};

struct host_list {
	struct listed_host {
		struct paxshm_host info;
		int link; /* PAXSHM_LINK_* flags */
		enum host_state state;
	} at[PAXSHM_HOST_IDS];
	unsigned n;
	unsigned voters, votes;
	uint32_t own_role; /* as configured */
};

void host_list_read(paxshm_session *s, const struct common *common, uint32_t self, struct host_list *ret);

const char *role_name(uint32_t role); /* for JSON */
const char *role_text(uint32_t role);

/* Prints the table of hosts. A large cluster gets a summary instead, unless `all` is set. */
void print_hosts(const struct host_list *hosts, bool all);
json_t *hosts_json(const struct host_list *hosts);

#endif
