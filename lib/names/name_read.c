/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/names/name_read.h"

#include <time.h>
#include <unistd.h>

#include "lib/session/owner.h"
#include "shm/sys.h"

#define TRIES 100u
#define POLL_NS 500000l

int name_read(const struct paxshm_session *s, const void *key, size_t len, struct name_seen *ret, bool with_address)
{
	const struct names *n = tables_names(s->tables);
	int rc = -EAGAIN;

	for (unsigned i = 0; i < TRIES && rc == -EAGAIN; i++)
		rc = name_table_read(n, key, (uint32_t)len, ret, with_address);
	return rc;
}

bool name_lives(const struct paxshm_session *s, const struct name_seen *seen)
{
	return name_runs(s, seen) && (seen->value.host != s->host || s->self.foreign_pids ||
				      name_process_lives(seen->row.pid, seen->row.start));
}

int name_read_living(const struct paxshm_session *s, const void *key, size_t len, uint64_t wait_ns,
		     struct name_seen *ret, bool with_address, bool *ret_lives)
{
	for (uint64_t until_ns = 0;;) {
		int rc = name_read(s, key, len, ret, with_address);

		*ret_lives = rc == 1 && name_lives(s, ret);
		if (rc != 1 || *ret_lives || !name_runs(s, ret) || name_stops(ret))
			return rc;
		uint64_t now_ns = sys_now_ns();

		if (!until_ns)
			until_ns = now_ns + wait_ns;
		if (now_ns >= until_ns)
			return rc;
		nanosleep(&(struct timespec){ .tv_nsec = POLL_NS }, NULL);
	}
}

/* ---- describing the process ---- */

void name_who(const struct paxshm_session *s, const struct name_seen *seen, struct paxshm_who *ret)
{
	const struct name_process is = {
		.incarnation = seen->value.incarnation,
		.start = seen->row.start,
		.token = seen->row.token,
		.host = seen->value.host,
		.pid = seen->row.pid,
		.mailbox = seen->row.mailbox,
	};

	name_process_who(s, &is, ret);
}

/* If a session of this host holds the name, adds since when it does. If that session is the published process, also
 * adds its program name. */
static void add_holder(const struct paxshm_session *s, struct paxshm_name_info *info)
{
	struct paxshm_who holder = PAXSHM_INIT(holder);
	struct claim_seen claim;

	if (!table_read_name_holder(s->tables, info->key, info->key_len, &claim))
		return;
	info->who.since_ns = since_checked(s->tables, claim.since_ns);
	if (info->who.pid && who_from_session(s, claim.slot, &holder) && holder.pid == info->who.pid)
		memcpy(info->who.program, holder.program, sizeof(holder.program));
}

void name_describe(const struct paxshm_session *s, const struct name_seen *seen, bool lives,
		   struct paxshm_name_info *ret)
{
	bool here = seen->value.host == s->host;

	if (lives)
		name_who(s, seen, &ret->who);
	else
		who_from_host(s, seen->value.host, &ret->who);
	ret->who.token = seen->row.token; /* a failed start has a token too, and the next start has a greater one */
	ret->who.since_ns = 0;
	if (here)
		add_holder(s, ret);
	if (lives && here && !s->self.foreign_pids)
		sys_program((pid_t)ret->who.pid, ret->who.program, sizeof(ret->who.program));
	ret->uid = seen->row.uid;
	ret->state = seen->row.state == NAME_STOPPING_NEXT ? PAXSHM_NAME_STOPPING : seen->row.state;
	ret->reason = seen->row.reason;
	ret->retry_ms = seen->row.retry_ms;
	ret->failures = seen->row.failures;
	ret->waiting = seen->value.waiting;
	ret->address_len = seen->row.address_len;
	memcpy(ret->address, seen->address, ret->address_len);
	ret->address[ret->address_len] = '\0';
}
