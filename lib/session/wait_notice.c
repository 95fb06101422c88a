/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/session/wait_notice.h"

#include "lib/base/lease_times.h"
#include "lib/base/print.h"
#include "lib/job/advice.h"
#include "lib/job/batch_job.h"
#include "lib/session/silent_host.h"
#include "shm/table/table.h"

#define LOOK_NS (990 * NS_PER_MS) /* just under a second, so that a check once a second always counts */
#define QUIET_LOOKS 5u
#define FULL_TABLE (NEVER - 1) /* a cause that is neither a time nor an incarnation */

/* Returns whether this thread should print the notice. The threads of a process print only one line for each outage,
 * which `cause` identifies. */
static bool may_tell(struct wait_notice *n, uint64_t cause)
{
	static uint64_t last_cause = NEVER;

	n->is_told = true;
	return !batch_warnings_silenced() && atom_exchange_seq_cst(&last_cause, cause) != cause;
}

/* Prints a notice if a holder's host is silent or cut off. It is not inlined, so that other waits do not need the stack
 * space for `holders`. */
static __attribute__((noinline)) void look_at_holders(struct wait_notice *n)
{
	const struct tables *t = n->session->tables, *names = &tables_names(t)->table;
	struct table_wait holders[HOSTS_MAX];
	struct lock_value value;
	char text[PAXSHM_SILENCE_BYTES];

	int found = table_read_holders(n->is_name ? names : t, n->key, n->key_len, &value, holders, HOSTS_MAX);
	bool lacks_room = (found == 0 && atom_load_relaxed(&t->agreed.rows_used) >= t->n_rows) ||
			  atom_load_relaxed(&t->agreed.waits_used) >= t->n_waits;

	if (lacks_room && !n->is_name && !n->is_told && may_tell(n, FULL_TABLE))
		print_error("paxshm: the pool's lock table is full; waiting for other jobs to release locks (see "
			    "paxctl ls)\n");
	if (found != 1)
		return;
	if (!value.holders) /* an exclusive holder is not in the list */
		holders[0] = (struct table_wait){ .host = value.host, .incarnation = value.incarnation };
	const char *what = n->is_name ? "name" : lock_value_limit(&value) ? "permit" : "lock";

	for (uint32_t i = 0; i < MAX(value.holders, 1u) && !n->knows_cut_off; i++) {
		n->knows_cut_off = silent_host_is_cut_off(n->session, holders[i].host);
		if ((n->knows_cut_off || !n->is_told) && silent_host_explain(n->session, holders[i].host, what, text) &&
		    may_tell(n, 2 * holders[i].incarnation + n->knows_cut_off))
			print_error("paxshm: %s\n", text);
	}
}

void wait_notice_look(struct wait_notice *n)
{
	const struct tables *t = n->session->tables;

	if (!n->session->explains_waits || n->knows_cut_off || sys_now_ns() < n->next_look_ns)
		return;
	uint64_t now_ns = sys_now_ns(), renewed_ns = atom_load_relaxed(&t->fresh_as_of_ns);
	bool has_voter = atom_load_relaxed(&tables_host(t, atom_load_relaxed(&t->leader))->linked) &&
			 now_ns < renewed_ns + atom_load_relaxed(&t->host_lease_ns) / LEASE_RENEWALS;

	n->next_look_ns = now_ns + LOOK_NS;
	n->looks++;
	n->looks_without_voter = has_voter ? 0 : n->looks_without_voter + 1;
	if (atom_load_relaxed(&tables_names(t)->obstacle) == OBSTACLE_JOURNAL_FULL && !n->is_told &&
	    may_tell(n, ~atom_load_relaxed(&t->agreed.applied)))
		print_error("paxshm: waiting: " ADVICE_POOL_DISK_FULL "\n");
	else if (n->looks_without_voter >= QUIET_LOOKS && !n->is_told && may_tell(n, renewed_ns))
		print_error("paxshm: waiting for the pool's voter to respond (see paxctl status)\n");
	else if (has_voter && n->looks >= QUIET_LOOKS && n->key_len)
		look_at_holders(n);
}
