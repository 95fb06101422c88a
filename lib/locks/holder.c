/* SPDX-License-Identifier: Apache-2.0 */
/*
 * holder: paxshm_holder(): the process that owns a lock now. An owner on this host is read from shared memory;
 * otherwise the agent asks the owner's host.
 */
#include <errno.h>

#include "lib/session/absent.h"
#include "lib/session/files.h"
#include "lib/session/lease.h"
#include "lib/session/owner.h"
#include "shm/atom.h"
#include "shm/session/session_row.h"
#include "shm/sys.h"
#include "shm/table/table_gate.h"

#define TRIES 16u

#define ASK_AGENT 1 /* read_tables(): a host has the lock; the tables do not say which process */

/* Describes the process that holds the gate while its word is `word`. Returns false if no session holds it, or if the
 * word has changed. While a session holds a gate, its slot is not reused and the token range is fixed, so an unchanged
 * word proves that the reads are consistent. */
static inline __attribute__((always_inline)) bool read_owner(const struct paxshm_session *s, uint32_t gate_at,
							     uint64_t word, struct paxshm_who *ret)
{
	const struct gate *gate = &s->view.gates[gate_at];
	const struct gate_terms *terms = &s->view.terms[gate_at];
	const struct tables *t = s->tables;
	uint32_t slot = gate_owner(word);

	if (unlikely(slot - 1 >= t->n_sessions)) /* the gate is free, the agent holds it, or the word is corrupt */
		return false;
	uint64_t token = token_of_gate_checked(terms, gate_count(word)), since_ns = atom_load_acquire(&gate->since_ns);
	struct session_row row;

	if (unlikely(!session_row_read(tables_session(t, slot), &row) || atom_load_acquire(&gate->word) != word))
		return false;
	ret->size = sizeof(*ret);
	ret->host_id = s->host;
	memcpy(ret->host, s->host_name, sizeof(ret->host));
	ret->pid = row.pid;
	ret->session = slot;
	ret->start_time = row.start;
	ret->token = token;
	ret->since_ns = since_checked(t, since_ns);
	memcpy(ret->program, row.program, sizeof(row.program));
	ret->program[PAXSHM_PROGRAM_BYTES - 1] = '\0';
	return true;
}

/* The fast path succeeds if a process of this host holds the lock and nothing changes meanwhile. The lease is checked
 * after the gate's word is read, which proves that it was valid at the time of the read. */
static inline __attribute__((always_inline)) bool read_local(struct paxshm_session *s, const void *key, uint32_t len,
							     struct paxshm_who *ret)
{
	uint64_t word;
	uint32_t gate;

	return table_gate_now(s->tables, s->view.gates, key, len, &gate, &word) && tables_fresh_at_once(s) &&
	       read_owner(s, gate, word, ret);
}

/* Returns as paxshm_holder(), but uses only the tables. It may also return ASK_AGENT, or -EAGAIN if the tables changed
 * during the read. */
static int read_tables(struct paxshm_session *s, const void *key, uint32_t len, struct paxshm_who *ret)
{
	struct lock_gate lock = table_read_gate(s->tables, key, len);

	if (!lock_has_gate(s->tables, lock)) {
		if (!tables_fresh(s))
			return -ENETUNREACH;
		return lock.gate == -ESRCH ? -ESRCH : ASK_AGENT;
	}
	/* The word is read before tables_fresh(). If it is unchanged afterwards, its owner held the lock at a time when
	 * the tables were fresh. */
	uint64_t word = gate_load_word(&s->view, (uint32_t)lock.gate);

	if (!tables_fresh(s))
		return -ENETUNREACH;
	if (atom_load_acquire(&s->view.terms[lock.gate].delegation) != lock.delegation)
		return -EAGAIN;
	if (read_owner(s, (uint32_t)lock.gate, word, ret))
		return 0;
	if (atom_load_acquire(&s->view.gates[lock.gate].word) != word)
		return -EAGAIN;
	return gate_owner(word) ? ASK_AGENT : -ESRCH;
}

/* Not inlined: its stack frame would slow the fast path down. */
static __attribute__((noinline)) int ask(struct paxshm_session *s, const void *key, uint32_t len, uint32_t flags,
					 struct paxshm_who *ret)
{
	struct ring_request request = {
		.op = REQUEST_HOLDER,
		.flags = flags & PAXSHM_LINEARIZABLE ? REQUEST_LINEARIZABLE : 0,
		.key_len = (uint8_t)len,
	};
	bool interrupted = false;
	struct ring_completion answer;
	int rc;

	memcpy(request.key, key, len);
	rc = call_run(s, &request, session_wait_limit(s, sys_now_ns() + s->agent_timeout_ns, &interrupted), &answer);
	if (rc == -ETIMEDOUT)
		return tables_fresh(s) ? -ENOTCONN : -ENETUNREACH;
	if (rc)
		return rc;
	if (answer.result)
		return answer.result < 0 ? answer.result : -EPROTO;
	if (!answer.holder_host)
		return -ESRCH;
	who_from_answer(s, &answer, ret);
	return 0;
}

/* Answers for a PAXSHM_LOOK session, which cannot ask the agent. For a holder on another host it reports only the
 * host. */
static int read_host(struct paxshm_session *s, const void *key, size_t len, struct paxshm_who *ret)
{
	struct paxshm_lock_info info = PAXSHM_INIT(info);
	int rc = paxshm_look(s, key, len, &info);

	if (rc && rc != -ESRCH)
		return rc;
	if (!tables_fresh(s))
		return -ENETUNREACH;
	if (!info.owner.host_id || info.flags & PAXSHM_KEPT)
		return -ESRCH;
	*ret = info.owner;
	return 0;
}

/* Not inlined, as ask(). */
static __attribute__((noinline)) int holder_slow(struct paxshm_session *s, const void *key, size_t len, uint32_t flags,
						 struct paxshm_who *ret)
{
	s = absent_follow(s);
	int rc = files_check_key(&s, key, len);

	if (rc)
		return rc;
	if (!ret || ret->size < sizeof(*ret) || flags & ~PAXSHM_LINEARIZABLE)
		return -EINVAL;
	if (session_ended(s))
		return -ENOTCONN;
	if (flags && s->absent.reopen)
		return absent_read_now(s, paxshm_holder, key, len, ret);
	if (!s->slot)
		return flags ? -EACCES : read_host(s, key, len, ret);
	if (flags & PAXSHM_LINEARIZABLE)
		return tables_fresh(s) ? ask(s, key, (uint32_t)len, flags, ret) : -ENETUNREACH;
	rc = -EAGAIN;
	for (unsigned i = 0; i < TRIES && rc == -EAGAIN; i++)
		rc = read_tables(s, key, (uint32_t)len, ret);
	return rc == -EAGAIN || rc == ASK_AGENT ? ask(s, key, (uint32_t)len, 0, ret) : rc;
}

int paxshm_holder(paxshm_session *s, const void *key, size_t len, uint32_t flags, struct paxshm_who *ret_who)
{
	if (unlikely(flags != 0))
		return holder_slow(s, key, len, flags, ret_who);
	bool plain = session_check(s) == 0 && key && len - 1 < KEY_SHORT && ret_who &&
		     ret_who->size >= sizeof(*ret_who) && !session_ended(s) && !files_are_elsewhere(s, key, len);

	if (__builtin_expect(plain && read_local(s, key, (uint32_t)len, ret_who), 1))
		return 0;
	return holder_slow(s, key, len, 0, ret_who);
}
