/* SPDX-License-Identifier: Apache-2.0 */
/*
 * resolve: paxshm_resolve(): which process an address stands for: the holder of a lock, the process behind a name, or
 * one that is named by host and pid.
 */
#include <errno.h>
#include <string.h>

#include "lib/messages/message.h"
#include "lib/session/absent.h"
#include "lib/session/owner.h"

/* Finds a process of this host by its session. */
static int find_session(const struct paxshm_session *s, uint32_t pid, struct paxshm_who *ret)
{
	struct paxshm_who who;

	who_from_host(s, s->host, &who);
	for (uint32_t slot = 1; slot <= s->tables->n_sessions; slot++)
		if (atom_load_relaxed(&tables_session(s->tables, slot)->pid) == pid &&
		    who_from_session(s, slot, &who) && who.pid == pid) {
			*ret = who;
			return 0;
		}
	return -ESRCH;
}

/* Finds a process of another host, which is known here only if it has a name. */
static int find_named(struct paxshm_session *s, uint32_t host, uint32_t pid, struct paxshm_who *ret)
{
	struct paxshm_name_info info = PAXSHM_INIT(info);
	uint32_t cursor = 0;
	int rc;

	while ((rc = paxshm_next_name(s, &cursor, &info)) == 1)
		if (info.who.host_id == host && info.who.pid == pid) {
			*ret = info.who;
			return 0;
		}
	return rc == 0 ? -ESRCH : rc;
}

static int resolve_pid(struct paxshm_session *s, const char *at, struct paxshm_who *ret)
{
	struct message_request to;
	int rc = message_process_address(s, at, &to);

	if (rc)
		return rc;
	return to.host == s->host ? find_session(s, to.pid, ret) : find_named(s, to.host, to.pid, ret);
}

int paxshm_resolve(paxshm_session *s, const char *address, struct paxshm_who *ret_who)
{
	s = absent_follow(s);
	int rc = session_check(s);

	if (rc == 0 && (!address || !ret_who || ret_who->size < sizeof(*ret_who)))
		rc = -EINVAL;
	if (rc)
		return rc;
	if (session_ended(s))
		return -ENOTCONN;
	if (strncmp(address, "lock:", 5) == 0)
		return paxshm_holder(s, address + 5, strlen(address + 5), 0, ret_who);
	if (strncmp(address, "name:", 5) == 0)
		return paxshm_lookup(s, address + 5, strlen(address + 5), 0, ret_who);
	if (strncmp(address, "pid:", 4) == 0)
		return resolve_pid(s, address + 4, ret_who);
	return -EINVAL;
}
