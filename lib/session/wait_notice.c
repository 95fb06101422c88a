/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/session/wait_notice.h"

#include "lib/base/lease_times.h"
#include "lib/base/print.h"
#include "lib/job/advice.h"
#include "lib/job/batch_job.h"
#include "lib/private.h"
#include "lib/process/process_suspension.h"
#include "lib/session/owner.h"
#include "lib/session/silent_host.h"
#include "shm/table/table.h"

#define LOOK_NS (990 * NS_PER_MS) /* just under a second, so that a check once a second always counts */
#define VOTER_LOOKS 5u
#define HOLDER_LOOKS 10u
#define UNPROBED_LOOKS 20u     /* the line about a silent holder waits this long for the voter's probe */
#define FULL_TABLE (NEVER - 1) /* a cause that is neither a time nor an incarnation */

static long_wait_hook *name_holder;

void paxshm_on_long_wait(long_wait_hook *hook)
{
	name_holder = hook;
}

/* The hosts that have a lock. A semaphore has an entry for each permit. */
struct holders {
	struct lock_value value;
	uint32_t n;
	struct table_wait at[HOSTS_MAX];
};

static bool is_in_pool(const struct wait_notice *n)
{
	return cluster_kind(n->session->cluster) == CLUSTER_OF_POOL;
}

static bool may_print(void)
{
	return !batch_warnings_silenced() && print_error_has_room();
}

/* Returns whether this thread should print the notice. The threads of a process print only one line for each outage,
 * which `cause` identifies. */
static bool may_tell(struct wait_notice *n, uint64_t cause)
{
	static uint64_t last_cause = NEVER;

	n->is_told = true;
	return may_print() && atom_exchange_seq_cst(&last_cause, cause) != cause;
}

/* ---- the pool ---- */

static bool has_voter(const struct tables *t)
{
	uint64_t renewal_ns = atom_load_relaxed(&t->host_lease_ns) / LEASE_RENEWALS;

	return atom_load_relaxed(&tables_host(t, atom_load_relaxed(&t->leader))->linked) &&
	       sys_now_ns() < atom_load_relaxed(&t->fresh_as_of_ns) + renewal_ns;
}

static bool lacks_room(const struct wait_notice *n)
{
	const struct tables *t = n->session->tables;
	struct lock_value value;

	if (n->is_name || !n->key_len)
		return false;
	if (atom_load_relaxed(&t->agreed.waits_used) >= t->n_waits)
		return true;
	return atom_load_relaxed(&t->agreed.rows_used) >= t->n_rows && table_read(t, n->key, n->key_len, &value) == 0;
}

static void tell_of_pool(struct wait_notice *n)
{
	const struct tables *t = n->session->tables;

	if (atom_load_relaxed(&tables_names(t)->obstacle) == OBSTACLE_JOURNAL_FULL) {
		if (may_tell(n, ~atom_load_relaxed(&t->agreed.applied)))
			print_error("paxshm: waiting: " ADVICE_POOL_DISK_FULL "\n");
	} else if (n->looks_without_voter >= VOTER_LOOKS) {
		if (may_tell(n, atom_load_relaxed(&t->fresh_as_of_ns)))
			print_error("paxshm: waiting for the pool's voter to respond (see paxctl status)\n");
	} else if (!n->looks_without_voter && n->looks >= VOTER_LOOKS && lacks_room(n)) {
		if (may_tell(n, FULL_TABLE))
			print_error(
				"paxshm: the pool's lock table is full; waiting for other jobs to release locks (see "
				"paxctl ls)\n");
	}
}

/* ---- the holders ---- */

static const char *what_is_held(const struct wait_notice *n, const struct holders *h)
{
	if (n->is_name)
		return "name";
	return lock_value_limit(&h->value) ? "permit" : "lock";
}

/* Describes the holder that most needs a person's attention. Returns false if all holders answer the pool. */
static bool tell_of_silent_holder(struct wait_notice *n, const struct holders *h)
{
	const struct table_wait *worst = NULL;
	enum silence silence = SILENCE_NONE;
	char text[PAXSHM_SILENCE_BYTES];
	unsigned silent = 0;

	for (const struct table_wait *holder = h->at; holder < h->at + h->n; holder++) {
		enum silence its = silent_host_state(n->session, holder->host);

		silent += its != SILENCE_NONE;
		if (its > silence) {
			silence = its;
			worst = holder;
		}
	}
	if (!worst)
		return false;
	bool is_premature = silence == SILENCE_UNPROBED && n->looks < UNPROBED_LOOKS;

	if (is_premature || (n->is_told && !silence_lasts(silence)))
		return true;
	silence = silent_host_explain(n->session, worst->host, what_is_held(n, h), text);
	n->is_final = silence_lasts(silence);
	/* Each incarnation can cause two lines: that it is silent, and that it keeps the lock for good. */
	uint64_t cause = 2 * worst->incarnation + n->is_final;

	if (silence == SILENCE_NONE || !may_tell(n, cause))
		return true;
	if (h->n > 1)
		print_error("paxshm: %s (silent holders: %u of %u)\n", text, silent, h->n);
	else
		print_error("paxshm: %s\n", text);
	return true;
}

/* Describes a holder of this host if it is suspended. Of several, it looks at the one that has held longest. */
static void tell_of_suspended_process(struct wait_notice *n, const struct holders *h)
{
	struct paxshm_who who = { 0 };
	struct gate_shown shown;
	char key[ESCAPED_MAX];

	if (h->value.holders)
		(void)who_from_holders(n->session, n->key, n->key_len, h->at, h->n, &who);
	else
		(void)owner_read(n->session, &h->value, &who, &shown);
	const char *advice = process_suspension_advice(process_suspension((pid_t)who.pid, who.start_time));

	if (!advice)
		return;
	n->is_final = true;
	if (may_tell(n, hash_mix(who.start_time) ^ who.pid))
		print_error("paxshm: waiting for %s: pid %u (%s) on %.*s %s\n", escape_key(n->key, n->key_len, key),
			    who.pid, who.program, (int)strcspn(n->session->host_name, "+"), n->session->host_name,
			    advice);
}

static void tell_of_holders(struct wait_notice *n, struct holders *h)
{
	const struct tables *t = n->is_name ? &tables_names(n->session->tables)->table : n->session->tables;

	if (table_read_holders(t, n->key, n->key_len, &h->value, h->at, HOSTS_MAX) != 1)
		return;
	if (!h->value.holders) /* an exclusive holder is not in the list */
		h->at[0] = (struct table_wait){ .host = h->value.host, .incarnation = h->value.incarnation };
	h->n = MIN(MAX(h->value.holders, 1u), HOSTS_MAX);
	if (is_in_pool(n) && tell_of_silent_holder(n, h))
		return;
	if (n->is_name) /* A long wait for a name is normal: a standby does nothing else. */
		return;
	if (name_holder && !n->has_named_holder && !n->is_told && may_print()) {
		n->has_named_holder = true;
		n->is_final = name_holder(n->session, n->key, n->key_len);
	} else {
		tell_of_suspended_process(n, h);
	}
}

void wait_notice_look(struct wait_notice *n)
{
	const struct paxshm_session *s = n->session;

	if (n->is_final || sys_now_ns() < n->next_look_ns)
		return;
	n->next_look_ns = sys_now_ns() + LOOK_NS;
	n->looks++;
	if (is_in_pool(n) && !has_voter(s->tables))
		n->looks_without_voter++;
	else
		n->looks_without_voter = 0;
	if (s->explains_waits && !n->is_told)
		tell_of_pool(n);
	bool has_subject = n->key_len && (!n->is_name || s->explains_waits);

	if (!has_subject || n->looks < HOLDER_LOOKS || n->looks_without_voter)
		return;
	struct holders *holders = malloc(sizeof(*holders)); /* A waiting thread may have a small stack. */

	if (holders)
		tell_of_holders(n, holders);
	free(holders);
}
