/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/session/owner.h"

#include "shm/atom.h"
#include "shm/session/session_row.h"
#include "shm/sys.h"

#define TICK_NS (10 * NS_PER_MS) /* one tick of a kernel with HZ=100, the lowest setting */
#define TRIES 8u                 /* few are needed, because the agent writes a session's row in a few instructions */

static_assert(PAXSHM_PROGRAM_BYTES == sizeof(((struct session_row *)0)->program), "layout");

/* ---- names ---- */

/* Names are written once, before a host is used. The copy always ends with a zero byte. */
void name_copy(char ret[PAXSHM_NAME_BYTES], const char *name)
{
	memcpy(ret, name, PAXSHM_NAME_BYTES);
	ret[PAXSHM_NAME_BYTES - 1] = '\0';
}

void host_name(const struct paxshm_session *s, uint32_t host, char ret[PAXSHM_NAME_BYTES])
{
	if (host == s->host)
		name_copy(ret, s->host_name);
	else if (host && host < s->tables->n_hosts)
		name_copy(ret, tables_host(s->tables, host)->name);
	else
		memset(ret, 0, PAXSHM_NAME_BYTES);
}

uint32_t host_by_name(const struct paxshm_session *s, const char *name, size_t len)
{
	char has[PAXSHM_NAME_BYTES];

	for (uint32_t host = 1; host < s->tables->n_hosts; host++) {
		host_name(s, host, has);
		if (len && strlen(has) == len && memcmp(has, name, len) == 0)
			return host;
	}
	return 0;
}

void who_from_answer(const struct paxshm_session *s, const struct ring_completion *answer, struct paxshm_who *ret)
{
	*ret = (struct paxshm_who){
		.size = sizeof(*ret),
		.host_id = answer->holder_host,
		.pid = answer->holder_pid,
		.session = answer->holder_session,
		.start_time = answer->holder_start,
		.token = answer->holder_token,
		.since_ns = since_checked(s->tables, answer->holder_since_ns),
	};
	host_name(s, ret->host_id, ret->host);
	memcpy(ret->program, answer->holder_program, sizeof(ret->program) - 1);
}

/* ---- processes of this host ---- */

bool who_from_session(const struct paxshm_session *s, uint32_t slot, struct paxshm_who *ret)
{
	struct session_row row;
	bool known = false;

	if (slot == 0 || slot > s->tables->n_sessions)
		return false;
	for (unsigned i = 0; i < TRIES && !known; i++)
		known = session_row_read(tables_session(s->tables, slot), &row);
	ret->session = slot;
	ret->pid = known ? row.pid : 0;
	ret->start_time = row.start;
	memcpy(ret->program, row.program, sizeof(row.program));
	ret->program[PAXSHM_PROGRAM_BYTES - 1] = '\0';
	return known;
}

/* A time up to one tick in the future is accepted as now, because it may come from a clock that is ahead of the coarse
 * one. */
uint64_t since_checked_by_clock(uint64_t since_ns)
{
	uint64_t now_ns = sys_coarse_ns();

	if (since_ns <= now_ns)
		return since_ns;
	return since_ns - now_ns <= TICK_NS ? now_ns : 0;
}

/* Clears all fields but the host's name, which the caller writes. Clearing that too would cost as much as copying
 * it. */
static void who_clear(uint32_t host, struct paxshm_who *ret)
{
	static_assert(sizeof(*ret) == 40 + PAXSHM_NAME_BYTES + PAXSHM_PROGRAM_BYTES,
		      "no field but the host's name is forgotten");
	ret->size = sizeof(*ret);
	ret->host_id = host;
	ret->pid = ret->session = 0;
	ret->start_time = ret->token = ret->since_ns = 0;
	memset(ret->program, 0, sizeof(ret->program));
}

void who_from_host(const struct paxshm_session *s, uint32_t host, struct paxshm_who *ret)
{
	who_clear(host, ret);
	host_name(s, host, ret->host);
}

bool who_from_claim(const struct paxshm_session *s, const struct claim_seen *claim, struct paxshm_who *ret)
{
	who_from_host(s, s->tables->self, ret);
	ret->since_ns = since_checked(s->tables, claim->since_ns);
	return who_from_session(s, claim->slot, ret);
}

static enum owner_seen owner_at_gate(const struct paxshm_session *s, uint32_t gate, const struct gate_shown *shown,
				     struct paxshm_who *ret)
{
	if (shown->owner == 0)
		return OWNER_NONE;
	if (shown->owner == GATE_AGENT || !who_from_session(s, shown->owner, ret))
		return OWNER_HOST;
	/* While a session owns a gate, its slot goes to no other session. */
	if (!gate_read_holds(&s->view, gate, shown))
		return OWNER_MOVED;
	ret->token = shown->token;
	ret->since_ns = since_checked(s->tables, shown->since_ns);
	return OWNER_KNOWN;
}

enum owner_seen owner_read(const struct paxshm_session *s, const struct lock_value *value, struct paxshm_who *ret,
			   struct gate_shown *ret_shown)
{
	const struct tables *t = s->tables;
	enum owner_seen seen = OWNER_HOST;
	bool found = false;

	if (value->delegation && value->mode != LOCK_MODE_PR && value->host == t->self && value->gate) {
		found = gate_read(&s->view, value->gate, value->delegation, ret_shown) == 1;
		seen = found ? owner_at_gate(s, value->gate, ret_shown, ret) : OWNER_MOVED;
		if (seen == OWNER_KNOWN) {
			ret->size = sizeof(*ret);
			ret->host_id = value->host;
			return seen;
		}
	}
	if (!found)
		*ret_shown = (struct gate_shown){ .owner = GATE_AGENT };
	who_clear(value->delegation ? value->host : 0, ret);
	if (!value->delegation)
		return OWNER_NONE;
	return seen;
}

/* ---- shared locks and waiters ---- */

bool who_from_holders(const struct paxshm_session *s, const void *key, uint32_t len, const struct table_wait *hosts,
		      uint32_t n_hosts, struct paxshm_who *ret)
{
	struct claim_seen claim;
	uint32_t other = 0;
	bool ours = false;

	for (uint32_t i = 0; i < n_hosts; i++)
		if (hosts[i].host == s->tables->self)
			ours = true;
		else
			other = hosts[i].host;
	if (!ours || !sharers_here(s, key, len, &claim, 1) || !who_from_claim(s, &claim, ret))
		who_from_host(s, other, ret);
	return ours;
}

uint32_t waiters_at_gate(const struct paxshm_session *s, uint32_t gate)
{
	uint32_t waiting = 0;

	gate_read_queue(&s->view, gate, NULL, 0, &waiting);
	return waiting;
}

uint32_t waiters_here(const struct paxshm_session *s, const void *key, uint32_t len)
{
	int gate = table_read_own_gate(s->tables, key, len);

	return (gate > 0 ? waiters_at_gate(s, (uint32_t)gate) : 0) +
	       table_read_claims(s->tables, key, len, CLAIM_SHOWN_WAITS, NULL, 0);
}
