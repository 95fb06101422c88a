/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/supervise/enclosing.h"

#include "lib/convention/enclosing.h"
#include "lib/job/cluster_kind.h"
#include "lib/process/proc_pids.h"
#include "lib/process/process_role.h"

/* Items from an earlier acquisition stay in the list. They are harmless, because their tokens no longer match a held
 * lock. If malloc() fails, the command still runs; only its deadlocks go unreported. */
void enclosing_export(const struct locked_command *h)
{
	struct paxshm_status status = PAXSHM_INIT(status);
	const char *outer = getenv(ENCLOSING_VARIABLE) ?: "";
	size_t cap = strlen(outer) + sizeof(status.cluster) + 1 + h->n_locks * ENCLOSING_ITEM_BYTES;
	char *text = malloc(cap);

	if (!text)
		return;
	size_t len = (size_t)snprintf(text, cap, "%s", outer);

	if (paxshm_status(h->s, 0, &status) == 0 && cluster_kind(status.cluster) == CLUSTER_OF_JOB &&
	    !strstr(text, status.cluster))
		len += (size_t)snprintf(text + len, cap - len, "%s%s", len ? " " : "", status.cluster);
	/* One permit stands for all, because the library reports only a few enclosing locks. */
	for (unsigned i = MAX(h->options->permits, 1) - 1; i < h->n_locks; i++) {
		const char *key = lock_options_key(h->options, i);

		len += (size_t)snprintf(text + len, cap - len, "%s" ENCLOSING_PRINT, len ? " " : "",
					enclosing_hash(paxshm_space(h->s), key, strlen(key)), h->grants[i].token);
	}
	setenv(ENCLOSING_VARIABLE, text, 1);
	free(text);
}

static bool has_guard_above(void)
{
	struct process_stat st;

	if (!process_stat(proc_self(), &st))
		return false;
	while (process_stat(st.parent, &st))
		if (process_guards_lock(&st))
			return true;
	return false;
}

/* Returns whether the lock is still held under this token. That the variable lists it is no proof, because a submitted
 * job inherits the variable. Shared holders cannot be told apart by their tokens, so for a shared lock it is enough
 * that a guard is among this process's ancestors. */
static bool is_held_with_token(paxshm_session *s, const char *key, uint64_t token)
{
	struct paxshm_lock_info info = PAXSHM_INIT(info);
	struct paxshm_who who = PAXSHM_INIT(who);

	if (paxshm_look(s, key, strlen(key), &info) == 0 && info.mode == PAXSHM_PR && info.holders)
		return has_guard_above();
	return paxshm_holder(s, key, strlen(key), 0, &who) == 0 && who.token == token;
}

bool enclosing_holds_around_job(paxshm_session *job, paxshm_session *files, const char *key)
{
	struct paxshm_status status = PAXSHM_INIT(status);
	uint64_t wanted = enclosing_hash(paxshm_space(files), key, strlen(key)), hash, token;
	const char *at = getenv(ENCLOSING_VARIABLE);

	if (!at || paxshm_status(job, 0, &status) < 0)
		return false;
	/* The locks that precede the job's name in the list were acquired before the job began. */
	const char *inside_job = strstr(at, status.cluster);

	if (!inside_job)
		inside_job = at + strlen(at);
	while (enclosing_next(&at, &hash, &token) && at <= inside_job)
		if (hash == wanted && is_held_with_token(files, key, token))
			return true;
	return false;
}
