/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/pool/ownership.h"

#include "net/paxos/drift.h"

#define WATCH_NS (250 * NS_PER_MS)
#define SILENT_NS \
	(8 * NS_PER_S) /* longer than two syncs of a slow disk; short enough for others to keep their leases */
#define REFRESH_NS (86400 * NS_PER_S)

void ownership_init(struct ownership *o, const struct ownership_config *config, uint64_t now_ns)
{
	*o = (struct ownership){ .task = OWNERSHIP_LIST,
				 .config = *config,
				 .stepped_ns = now_ns,
				 .slot = config->slot,
				 .write = OWNERSHIP_WAIT };
}

static enum ownership_task end(struct ownership *o, int error)
{
	o->error = error;
	return OWNERSHIP_END;
}

static enum ownership_task stop(struct ownership *o, int error)
{
	o->error = error;
	return OWNERSHIP_STOP;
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
	o->name = o->next;
	return OWNERSHIP_ROSTER;
}

/* NFS may report a failure for a rename that it has made. A listing may be outdated, but then it shows a lower count. */
static enum ownership_task listed_after_failure(struct ownership *o, const struct ownership_result *r)
{
	if (!r->error && r->name.owner == o->config.self && r->name.count == o->next.count)
		return renamed(o);
	if (o->state == OWNERSHIP_TAKING)
		return end(o, o->rename_error == -ENOENT ? 0 : o->rename_error);
	if (r->error != -ENOENT && (r->error || r->name.count <= o->name.count))
		return OWNERSHIP_WAIT;
	o->state = OWNERSHIP_LOST;
	return OWNERSHIP_STOP;
}

/* ---- before the first rename ---- */

static enum ownership_task watch(struct ownership *o, const struct ownership_result *r)
{
	bool is_new = !r->error && r->name.count > o->name.count;
	/* The owner has probably waited for the directory as well. If it has not, this node is too slow for a voter. */
	bool has_stalled = r->now_ns - o->stepped_ns >= OWNERSHIP_NOTICE_NS;

	if (r->error && r->error != -EAGAIN)
		return end(o, r->error);
	if (is_new && o->name.count && r->name.owner && r->now_ns >= o->config.watch_until_ns)
		return end(o, 0);
	if (is_new || has_stalled || !o->seen_ns)
		o->seen_ns = r->now_ns;
	if (is_new)
		o->name = r->name;
	uint64_t due_ns = o->seen_ns + o->config.delay_ns + (o->name.owner || !o->name.count ? OWNERSHIP_NOTICE_NS : 0);

	if (r->now_ns < due_ns)
		return wait_until(o, MIN(r->now_ns + WATCH_NS, due_ns));
	if (!o->name.count)
		return end(o, -ENOENT);
	o->state = OWNERSHIP_TAKING;
	o->journal = o->synced_journal = o->name.journal;
	o->slot = MAX(o->slot, o->name.slot);
	return rename_to(o, o->config.self, r->now_ns);
}

/* ---- as the owner ---- */

/* An owner whose limit has passed may have a successor, whose address it must not overwrite. */
static enum ownership_task start_write(struct ownership *o, uint64_t now_ns)
{
	if (!o->has_voter || o->write != OWNERSHIP_WAIT)
		return OWNERSHIP_WAIT;
	if (now_ns >= o->publish_ns && now_ns < o->limit_ns)
		o->write = OWNERSHIP_PUBLISH;
	else if (o->synced_journal != o->name.journal)
		o->write = OWNERSHIP_SYNC;
	o->syncing_journal = o->name.journal;
	return o->write;
}

/* The first grant lets the voter begin its journal. It gets the next only when the jobs can find it, because it would
 * take their silence for their end. */
static enum ownership_task grant(struct ownership *o, uint64_t now_ns)
{
	if (now_ns < o->limit_ns && (o->has_voter ? o->is_published : now_ns >= o->opens_ns))
		return OWNERSHIP_GRANT;
	return start_write(o, now_ns);
}

static enum ownership_task read_roster(struct ownership *o, const struct ownership_result *r)
{
	if (r->error)
		return r->error == -ECANCELED ? stop(o, r->error) : OWNERSHIP_WAIT;
	if (r->names_voter && r->requested > o->config.priority)
		return stop(o, -ECANCELED);
	if (!o->opens_ns)
		o->opens_ns = r->now_ns + r->wait_ns;
	o->is_published = r->names_voter;
	if (!o->is_published) /* also later: an earlier owner that was frozen may still write its own address */
		o->publish_ns = 0;
	o->limit_ns = o->begun_ns + paxos_less_drift(OWNERSHIP_NOTICE_NS, o->config.drift_ppm);
	return grant(o, r->now_ns);
}

/* A write whose error may pass is repeated after the next rename. */
static enum ownership_task written(struct ownership *o, int error, uint64_t now_ns)
{
	enum ownership_task write = o->write;

	ASSERT(write == OWNERSHIP_PUBLISH || write == OWNERSHIP_SYNC);
	o->write = OWNERSHIP_WAIT;
	if (pool_error_may_pass(error))
		return OWNERSHIP_WAIT;
	if (error && (write == OWNERSHIP_SYNC || !o->is_published))
		return stop(o, error);
	if (write == OWNERSHIP_PUBLISH) {
		o->is_published = true;
		o->publish_ns = now_ns + REFRESH_NS;
	} else {
		o->synced_journal = o->syncing_journal;
	}
	o->silent_ns = 0;
	return grant(o, now_ns);
}

static void take_report(struct ownership *o, const struct ownership_result *r)
{
	if (r->has_report)
		o->silent_ns = 0;
	if (!r->name.journal)
		return;
	o->journal = r->name.journal;
	o->slot = r->name.slot;
}

/* The voter reports whenever its limit has passed. One that hangs, or gets no limit in time, must not keep other jobs
 * from the pool. */
static enum ownership_task waited(struct ownership *o, const struct ownership_result *r)
{
	if (r->name.journal && r->name.journal != o->journal)
		o->wake_ns = 0;
	take_report(o, r);
	if (r->error)
		return stop(o, r->error);
	if (r->has_written)
		return written(o, r->write_error, r->now_ns);
	if (o->silent_ns >= SILENT_NS + o->config.idle_ns)
		return stop(o, -ETIMEDOUT);
	return r->now_ns >= o->wake_ns ? rename_to(o, o->config.self, r->now_ns) : OWNERSHIP_WAIT;
}

static enum ownership_task stopped(struct ownership *o, const struct ownership_result *r)
{
	if (o->state == OWNERSHIP_LOST)
		return OWNERSHIP_END;
	take_report(o, r);
	o->state = OWNERSHIP_FREEING;
	return rename_to(o, 0, r->now_ns);
}

/* ---- the step ---- */

static enum ownership_task next_task(struct ownership *o, const struct ownership_result *r)
{
	switch (o->task) {
	case OWNERSHIP_LIST: return o->state == OWNERSHIP_WATCHING ? watch(o, r) : listed_after_failure(o, r);
	case OWNERSHIP_RENAME:
		o->rename_error = r->error;
		if (r->error == -ENOENT && o->state == OWNERSHIP_FREEING)
			o->state = OWNERSHIP_LOST;
		if (o->state >= OWNERSHIP_FREEING)
			return OWNERSHIP_END;
		return r->error ? OWNERSHIP_LIST : renamed(o);
	case OWNERSHIP_ROSTER: return read_roster(o, r);
	case OWNERSHIP_GRANT: o->has_voter = true; return r->error ? stop(o, r->error) : start_write(o, r->now_ns);
	case OWNERSHIP_PUBLISH:
	case OWNERSHIP_SYNC: return r->error ? written(o, r->error, r->now_ns) : OWNERSHIP_WAIT;
	case OWNERSHIP_WAIT:
		if (o->state == OWNERSHIP_WATCHING)
			return r->error ? end(o, r->error) : OWNERSHIP_LIST;
		return waited(o, r);
	case OWNERSHIP_STOP: return stopped(o, r);
	case OWNERSHIP_END: break;
	}
	return OWNERSHIP_END;
}

/* A single long task shows that the directory or this whole job stood still, and says little about the voter. */
void ownership_step(struct ownership *o, const struct ownership_result *result)
{
	if (o->state == OWNERSHIP_OWNING && result->now_ns >= o->opens_ns)
		o->silent_ns += MIN(result->now_ns - o->stepped_ns, OWNERSHIP_NOTICE_NS);
	o->task = next_task(o, result);
	o->stepped_ns = result->now_ns;
}

/* The error of a process that has lost the pool means nothing: its successor may have removed the files that it missed. */
enum ownership_outcome ownership_outcome(const struct ownership *o)
{
	ASSERT(o->task == OWNERSHIP_END);
	if (o->state == OWNERSHIP_LOST || o->error == -ECANCELED || pool_error_may_pass(o->error))
		return OWNERSHIP_GIVEN_UP;
	if (o->error == -ENOENT || o->error == -EBADMSG || o->error == -EPROTONOSUPPORT)
		return OWNERSHIP_DAMAGED;
	return o->error ? OWNERSHIP_UNABLE : OWNERSHIP_OF_ANOTHER;
}
