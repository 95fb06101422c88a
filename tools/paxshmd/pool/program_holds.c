/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/pool/program_holds.h"

#include "lib/process/process_role.h"
#include "lib/session/owner.h"
#include "shm/sys.h"
#include "tools/common/process_pause.h"

#define SHARERS 256u /* so many shared holders of a lock are examined */

/* Returns whether a guard has paused the process. If the lock is lost, the guard kills it without letting it run. */
static bool is_paused(pid_t pid)
{
	struct process_stat st;

	if (!process_stat(pid, &st) || st.state != 'T')
		return false;
	while (process_stat(st.parent, &st) && !process_guards_lock(&st))
		;
	return process_guards_lock(&st);
}

static bool session_counts(const struct keeper_child *k, uint32_t slot, enum counting which)
{
	const struct tables *t = k->session->tables;
	struct process_stat guard;

	if (slot == 0 || slot > t->n_sessions)
		return false;
	uint32_t flags = session_role_flags(k->roles, slot);
	pid_t pid = (pid_t)tables_session(t, slot)->pid;

	if (which == COUNT_ALL)
		return true;
	if (flags & (SESSION_GUARDS_LOCK | SESSION_PAUSES_PROCESS) &&
	    process_stat_alive((pid_t)atom_load_relaxed(&k->roles->of[slot].opener), &guard))
		return false;
	bool is_fenced = !(flags & SESSION_KEEPS_RUNNING) && sys_boot_ns() >= session_roles_safe_until_ns(k->roles, t);

	if (which == COUNT_UNFENCED && is_fenced)
		return !process_is_stopped(pid);
	return !is_paused(pid);
}

/* Returns whether a shared holder on this host counts. The lock's mode does not tell, because a downgrade takes effect
 * here before the voter has it. */
static bool share_counts(const struct keeper_child *k, const struct paxshm_lock_info *lock, enum counting which)
{
	struct claim_seen sharers[SHARERS];
	uint32_t n = sharers_here(k->session, lock->key, lock->key_len, sharers, SHARERS);

	for (uint32_t i = 0; i < MIN(n, SHARERS); i++)
		if (session_counts(k, sharers[i].slot, which))
			return true;
	return n > SHARERS;
}

/* Gates are checked first, because the tables do not
 * show a lock that came by a direct hand-off. The tables give a holder's pid only if it runs on this host. An idle lock
 * counts while the lease is valid, because a program can then take it at its gate. The starter's name does not count,
 * because the list of names omits it. Other names count only at first, because their services must fail over. */
bool program_holds(const struct keeper_child *k, bool has_lease, enum counting which)
{
	paxshm_session *s = k->session;
	struct paxshm_lock_info lock = PAXSHM_INIT(lock);
	struct paxshm_name_info name = PAXSHM_INIT(name);

	for (uint32_t gate = 1; gate <= s->view.n_gates && !gate_is_unused(&s->view, gate); gate++)
		if (session_counts(k, gate_owner(gate_load_word(&s->view, gate)), which))
			return true;
	for (uint32_t cursor = 0; paxshm_next_lock(s, &cursor, &lock) == 1;)
		if (share_counts(k, &lock, which) || (has_lease && lock.flags & PAXSHM_KEPT))
			return true;
	for (uint32_t cursor = 0; which == COUNT_ALL && paxshm_next_name(s, &cursor, &name) == 1;)
		if (name.who.host_id == s->host && name.who.pid)
			return true;
	return false;
}
