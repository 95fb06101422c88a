/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/views/why/why_deadlock.h"

#include <stdio.h>
#include <string.h>

#include "lib/base/print.h"
#include "tools/paxctl/common/paxctl.h"

#define SEARCH_MS 1000u /* the search takes this long only if a host does not answer */

void why_deadlock_find(paxshm_session *s, const char *key, struct why_deadlock *ret)
{
	ret->members[0].size = sizeof(ret->members[0]);
	int n = paxshm_deadlock(s, key, strlen(key), paxshm_deadline_ms(SEARCH_MS), ret->members, PAXSHM_DEADLOCK_MAX);

	ret->n = n > 0 ? (unsigned)n : 0;
	ret->possible = false;
	for (unsigned i = 0; i < ret->n; i++)
		ret->possible |= ret->members[i].flags != 0;
}

static const struct paxshm_deadlock_member *next_of(const struct why_deadlock *d, unsigned i)
{
	return &d->members[(i + 1) % d->n];
}

void why_deadlock_print(const struct why_deadlock *d)
{
	if (d->n)
		print("  cycle    %s of %u %s\n", d->possible ? "possible deadlock" : "deadlock", d->n,
		      d->n == 1 ? "wait" : "waits");
	for (unsigned i = 0; i < d->n; i++) {
		const struct paxshm_deadlock_member *m = &d->members[i], *next = next_of(d, i);
		const char *holds = m->held_mode == PAXSHM_PR ? "shares" : "holds";
		char held[ESCAPED_MAX], wanted[ESCAPED_MAX];

		escape_key(m->key, m->key_len, held);
		escape_key(next->key, next->key_len, wanted);
		print("           ");
		print_process(&m->who);
		print(" on %s %s %s and waits %s %s\n", m->who.host,
		      m->flags & PAXSHM_ENCLOSED ? "runs under paxctl lock" : holds, held,
		      m->wanted_mode == PAXSHM_PR ? "to share" : "for", wanted);
	}
}

void why_deadlock_advise(const struct why_deadlock *d, char out[ADVICE_TEXT])
{
	snprintf(out, ADVICE_TEXT,
		 "%sterminate one program of the cycle; paxshm_deadlock(3) says how to avoid deadlocks",
		 d->possible ? "if it lasts, " : "");
}

static json_t *key_json(const struct paxshm_deadlock_member *m, uint32_t mode)
{
	json_t *out = json_object();

	json_add_key(out, m->key, m->key_len);
	json_object_set_new(out, "mode", json_string(mode_name(mode)));
	return out;
}

json_t *why_deadlock_json(const struct why_deadlock *d)
{
	if (!d->n)
		return json_null();
	json_t *out = json_object(), *cycle = json_array();

	for (unsigned i = 0; i < d->n; i++) {
		const struct paxshm_deadlock_member *m = &d->members[i];
		json_t *member = who_json(&m->who);

		json_object_set_new(member, "holds", key_json(m, m->held_mode));
		json_object_set_new(member, "waits_for", key_json(next_of(d, i), m->wanted_mode));
		json_object_set_new(member, "enclosed", json_boolean(m->flags & PAXSHM_ENCLOSED));
		json_array_append_new(cycle, member);
	}
	json_object_set_new(out, "certain", json_boolean(!d->possible));
	json_object_set_new(out, "cycle", cycle);
	return out;
}
