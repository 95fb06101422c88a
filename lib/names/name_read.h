/* SPDX-License-Identifier: Apache-2.0 */
/*
 * name_read: a name as this host's tables show it: which process is behind it, in what state, and where it is reached.
 * The agent is not asked.
 *
 * What is published counts while the name is delegated as it was then, to a host that is not down. A program of this
 * host that has ended does not count, even before the agent knows of its end. A caller in another PID
 * namespace cannot tell that, and learns of the end from the agent, as those on other hosts do.
 *
 * Included by: lib/name*.c and resolve.c.
 */
#ifndef PAXSHM_LIB_NAMES_NAME_READ_H
#define PAXSHM_LIB_NAMES_NAME_READ_H

#include "shm/session/session_row.h"
#include "shm/table/table_process.h"
#include "lib/names/name.h"

/* 1: *ret is what it was at one instant; 0: nobody has the name; -ENETUNREACH: a snapshot is being installed;
 * -EAGAIN: it changes too fast. */
int name_read(const struct paxshm_session *s, const void *key, size_t len, struct name_seen *ret, bool with_address);

/* Whether a process is behind it. */
static inline bool name_runs(const struct paxshm_session *s, const struct name_seen *seen)
{
	uint32_t at = seen->value.host;

	if (!seen->row.pid || seen->row.state == NAME_WAITING || !at || at >= s->tables->n_hosts)
		return false;
	const struct host_row *host = tables_host(s->tables, at);
	return atom_load_acquire(&host->incarnation) == seen->value.incarnation && !atom_load_acquire(&host->down);
}
/* The same, and makes sure that a process of this host lives: some system calls. */
bool name_lives(const struct paxshm_session *s, const struct name_seen *seen);

/* As name_read(), and sets *ret_lives to name_lives(). If the published process is one of this host and has just ended,
 * the program may go on in another one, as a daemon does. Then this waits for the holder's report, for at most
 * `wait_ns`. */
int name_read_living(const struct paxshm_session *s, const void *key, size_t len, uint64_t wait_ns,
		     struct name_seen *ret, bool with_address, bool *ret_lives);
#define NAME_REPORT_NS (200 * NS_PER_MS) /* `wait_ns` of calls that do not wait otherwise */

/* Whether its program was told to end. */
static inline bool name_stops(const struct name_seen *seen)
{
	return seen->row.state == NAME_STOPPING || seen->row.state == NAME_STOPPING_NEXT;
}

/* Names the process. No system call. Writes each field once: paxshm_lookup() takes little longer than this. */
static inline __attribute__((always_inline)) void
name_process_who(const struct paxshm_session *s, const struct name_process *is, struct paxshm_who *ret)
{
	bool here = is->host == s->host && is->mailbox - 1 < s->tables->n_sessions;
	struct session_row session;

	ret->size = sizeof(*ret);
	ret->host_id = is->host;
	memcpy(ret->host, is->host == s->host ? s->host_name : tables_host(s->tables, is->host)->name,
	       sizeof(ret->host));
	ret->host[PAXSHM_NAME_BYTES - 1] = '\0';
	ret->pid = is->pid;
	ret->session = is->mailbox;
	ret->start_time = is->start;
	ret->token = is->token;
	ret->since_ns = 0;
	if (here && session_row_read(tables_session(s->tables, is->mailbox), &session) && session.pid == ret->pid)
		memcpy(ret->program, session.program, sizeof(ret->program));
	else
		memset(ret->program, 0, sizeof(ret->program));
	/* a plain store would make the copy one of 15 bytes, which is slower */
	atom_store_relaxed(&ret->program[PAXSHM_PROGRAM_BYTES - 1], '\0');
}

/* The same. It is there: name_runs(). */
void name_who(const struct paxshm_session *s, const struct name_seen *seen, struct paxshm_who *ret);

/* Fills in all but the size and the key, which are there. `lives`: name_lives(). */
void name_describe(const struct paxshm_session *s, const struct name_seen *seen, bool lives,
		   struct paxshm_name_info *ret);

/* ---- name_find.c ---- */

/* Waits until this host's tables are no older than the call. 0, -ENETUNREACH, or as call_run(). */
int name_catch_up(struct paxshm_session *s, const void *key, size_t len);

/* Waits a moment: the tables cannot be read, or are too old, or the session cannot ask the agent. 0, -ENOTCONN, or as
 * wait_limit_over(). */
int name_nap(struct paxshm_session *s, struct wait_limit wait_limit);

/* Waits until the name is another than when name_version() was `version`. 0, or as call_run(). */
int name_await_change(struct paxshm_session *s, const void *key, size_t len, uint64_t version,
		      struct wait_limit wait_limit);

#endif
