/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/pool/ownership.h"

#include <errno.h>

#include "net/paxos/drift.h"

#define WATCH_NS (250 * NS_PER_MS)

void ownership_init(struct ownership *o, uint64_t self, uint32_t drift_ppm, uint64_t slot)
{
	*o = (struct ownership){ .task = OWNERSHIP_LIST, .self = self, .drift_ppm = drift_ppm, .slot = slot };
}

static enum ownership_task end(struct ownership *o, int error)
{
	o->error = error;
	return OWNERSHIP_END;
}

static enum ownership_task wait_until(struct ownership *o, uint64_t wake_ns)
{
	o->wake_ns = wake_ns;
	return OWNERSHIP_WAIT;
}

/* ---- renaming ---- */

/* A rename whose result is unknown is repeated, and counts from its first call. */
static enum ownership_task rename_to(struct ownership *o, uint64_t owner, uint64_t now_ns)
{
	if (o->next.count <= o->name.count || o->next.owner != owner) {
		o->next = (struct owner_name){ owner, o->name.count + 1, o->journal, o->slot };
		o->begun_ns = now_ns;
	}
	o->wake_ns = now_ns + OWNERSHIP_RENAME_NS;
	return OWNERSHIP_RENAME;
}

static enum ownership_task renamed(struct ownership *o)
{
	o->state = OWNERSHIP_OWNING;
	o->error = 0;
	o->is_journal_name_dirty |= o->next.journal != o->name.journal;
	o->name = o->next;
	return o->is_journal_name_dirty ? OWNERSHIP_SYNC : OWNERSHIP_ROSTER;
}

/* NFS may report a failure for a rename that it has made. A listing may be outdated, but then it shows a lower count. */
static enum ownership_task listed_after_failure(struct ownership *o, const struct ownership_result *r)
{
	if (!r->error && r->name.owner == o->self && r->name.count == o->next.count)
		return renamed(o);
	if (o->state == OWNERSHIP_TAKING)
		return end(o, o->error == -ENOENT ? 0 : o->error);
	if (r->error != -ENOENT && (r->error || r->name.count <= o->name.count))
		return OWNERSHIP_WAIT;
	o->state = OWNERSHIP_LOST;
	return OWNERSHIP_STOP;
}

/* ---- before the first rename ---- */

static enum ownership_task watch(struct ownership *o, const struct ownership_result *r)
{
	bool is_new = !r->error && r->name.count > o->name.count;

	if (r->error && r->error != -EAGAIN)
		return end(o, r->error);
	if (is_new && o->name.count && r->name.owner)
		return end(o, 0);
	if (is_new || !o->seen_ns)
		o->seen_ns = r->now_ns;
	if (is_new)
		o->name = r->name;
	if ((o->name.owner || !o->name.count) && r->now_ns < o->seen_ns + OWNERSHIP_NOTICE_NS)
		return wait_until(o, MIN(r->now_ns + WATCH_NS, o->seen_ns + OWNERSHIP_NOTICE_NS));
	if (!o->name.count)
		return end(o, -ENOENT);
	o->state = OWNERSHIP_TAKING;
	o->journal = o->name.journal;
	o->slot = MAX(o->slot, o->name.slot);
	return rename_to(o, o->self, r->now_ns);
}

/* ---- the step ---- */

static void take_report(struct ownership *o, const struct ownership_result *r)
{
	if (!r->name.journal)
		return;
	o->journal = r->name.journal;
	o->slot = r->name.slot;
}

static enum ownership_task stopped(struct ownership *o, const struct ownership_result *r)
{
	if (o->state == OWNERSHIP_LOST)
		return end(o, 0);
	take_report(o, r);
	o->state = OWNERSHIP_FREEING;
	return rename_to(o, 0, r->now_ns);
}

static enum ownership_task waited(struct ownership *o, const struct ownership_result *r)
{
	bool has_new_journal = r->name.journal && r->name.journal != o->journal;

	if (o->state == OWNERSHIP_WATCHING)
		return r->error ? end(o, 0) : OWNERSHIP_LIST;
	take_report(o, r);
	if (r->error)
		return OWNERSHIP_STOP;
	return has_new_journal || r->now_ns >= o->wake_ns ? rename_to(o, o->self, r->now_ns) : OWNERSHIP_WAIT;
}

static enum ownership_task next_task(struct ownership *o, const struct ownership_result *r)
{
	switch (o->task) {
	case OWNERSHIP_LIST: return o->state == OWNERSHIP_WATCHING ? watch(o, r) : listed_after_failure(o, r);
	case OWNERSHIP_RENAME:
		o->error = r->error;
		if (r->error == -ENOENT && o->state == OWNERSHIP_FREEING)
			o->state = OWNERSHIP_LOST;
		if (o->state >= OWNERSHIP_FREEING)
			return end(o, 0);
		return r->error ? OWNERSHIP_LIST : renamed(o);
	case OWNERSHIP_SYNC:
		o->is_journal_name_dirty = r->error != 0;
		return r->error ? OWNERSHIP_WAIT : OWNERSHIP_ROSTER;
	case OWNERSHIP_ROSTER:
		if (r->error)
			return r->error == -ECANCELED ? OWNERSHIP_STOP : OWNERSHIP_WAIT;
		o->limit_ns = o->begun_ns + paxos_less_drift(OWNERSHIP_NOTICE_NS, o->drift_ppm);
		return OWNERSHIP_GRANT;
	case OWNERSHIP_GRANT: return r->error ? OWNERSHIP_STOP : OWNERSHIP_WAIT;
	case OWNERSHIP_WAIT: return waited(o, r);
	case OWNERSHIP_STOP: return stopped(o, r);
	case OWNERSHIP_END: break;
	}
	return OWNERSHIP_END;
}

void ownership_step(struct ownership *o, const struct ownership_result *result)
{
	o->task = next_task(o, result);
}
