/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/each/each_team.h"

#include <inttypes.h>

#include "lib/locks/lock.h"
#include "lib/each/each_plan.h"

#define KEY_BYTES 64
#define PATIENCE_NS (30 * NS_PER_S)
#define PATIENCE_PER_PIECE_NS NS_PER_MS /* A survey may have to look at every output. */
#define SLICE_NS (5 * NS_PER_S)         /* A longer wait for a lock would print a notice. */

void each_team_init(struct each_team *t, struct each_notes *notes)
{
	*t = (struct each_team){ .notes = notes,
				 .id = notes->list->id,
				 .patience_ns = PATIENCE_NS + notes->list->n_pieces * PATIENCE_PER_PIECE_NS };
}

/* ---- locks ---- */

/* `number` is 0 for a key that has none. */
static const char *make_key(const struct each_team *t, const char *kind, uint64_t number, char ret[KEY_BYTES])
{
	int len = snprintf(ret, KEY_BYTES, "each:%016" PRIx64 ":%s", t->id, kind);

	if (number)
		snprintf(ret + len, KEY_BYTES - (size_t)len, ":%016" PRIx64, number);
	return ret;
}

static int acquire(const struct each_team *t, const char *key, struct paxshm_acquire how, struct wait_limit limit,
		   struct paxshm_grant *grant, paxshm_lock_handle **ret_lock)
{
	paxshm_lock_handle *l;
	int rc = handle_ref(t->s, key, strlen(key), &l);

	if (rc < 0)
		return rc;
	how.size = sizeof(how);
	rc = lock_acquire_within(l, &how, limit, grant);
	if (rc == 0)
		*ret_lock = l;
	else
		paxshm_lock_unref(l);
	return rc;
}

static struct wait_limit at_most(struct wait_limit limit, uint64_t ns)
{
	limit.deadline_ns = MIN(limit.deadline_ns, sys_now_ns() + ns);
	return limit;
}

/* Acquires a lock that is hardly ever contended, or with PAXSHM_NOWAIT tries one. */
static int acquire_briefly(const struct each_team *t, const char *key, uint32_t flags, struct paxshm_grant *grant,
			   paxshm_lock_handle **ret_lock)
{
	struct paxshm_acquire how = { .flags = flags, .no_quorum = PAXSHM_RETURN };

	return acquire(t, key, how, (struct wait_limit){ .deadline_ns = sys_now_ns() + SLICE_NS }, grant, ret_lock);
}

static void release(paxshm_lock_handle **l)
{
	if (!*l)
		return;
	(void)lock_release_now(*l);
	paxshm_lock_unref(*l);
	*l = nullptr;
}

/* ---- plans and their cursors ---- */

/* An empty text erases the value. */
static int set_cursor(const struct each_team *t, uint64_t plan, const char *text)
{
	char key[KEY_BYTES];
	paxshm_lock_handle *l = nullptr;
	int rc = acquire_briefly(t, make_key(t, "cursor", plan, key), 0, nullptr, &l);

	if (rc == 0)
		rc = paxshm_lock_set_value(l, text, strlen(text));
	release(&l);
	return rc == -ETIMEDOUT ? -EAGAIN : rc;
}

static void delete_plan(const struct each_team *t, struct each_team_plan plan)
{
	if (!plan.id || !plan.n_undone)
		return;
	(void)set_cursor(t, plan.id, "");
	each_plan_remove(t->notes, plan.id);
}

int each_team_read_plan(struct each_team *t, struct each_team_plan *ret)
{
	size_t len = 0;
	int rc = paxshm_lock_value(t->turn, ret, sizeof(*ret), &len);
	bool has_no_plan = rc == -ENODATA || rc == -ENOTRECOVERABLE || rc == -ERANGE;

	if (rc < 0 && !has_no_plan)
		return rc;
	if (len != sizeof(*ret))
		*ret = (struct each_team_plan){};
	return 0;
}

/* A cursor exists only while the turn's value names it, so that a kill between two steps leaves no value behind. */
int each_team_publish(struct each_team *t, struct each_team_plan plan, struct each_team_plan old)
{
	delete_plan(t, old);
	int rc = paxshm_lock_set_value(t->turn, &plan, sizeof(plan));

	if (rc != 0 || !plan.n_undone)
		return rc;
	return set_cursor(t, plan.id, "0");
}

int each_team_advance(struct each_team *t, uint64_t plan, uint32_t n, uint32_t *ret_position)
{
	char key[KEY_BYTES];
	int64_t position = -1;

	make_key(t, "cursor", plan, key);
	int rc = paxshm_count(t->s, key, strlen(key), n, sys_now_ns() + t->patience_ns, &position);

	if (rc == -ETIMEDOUT || rc == -ECONNRESET)
		return -EAGAIN;
	bool has_no_cursor = rc == -ENODATA || rc == -ENOTRECOVERABLE || rc == -EILSEQ;

	if (rc < 0 && !has_no_cursor)
		return rc;
	*ret_position = position < 0 ? UINT32_MAX : (uint32_t)MIN(position, UINT32_MAX);
	return 0;
}

/* ---- joining and leaving ---- */

/* The caller is the only member. */
static void erase_values(struct each_team *t)
{
	struct each_team_plan plan;
	char key[KEY_BYTES];

	if (acquire_briefly(t, make_key(t, "turn", 0, key), 0, nullptr, &t->turn) < 0)
		return;
	if (each_team_read_plan(t, &plan) == 0 && plan.id) {
		delete_plan(t, plan);
		(void)!paxshm_lock_set_value(t->turn, nullptr, 0);
	}
	release(&t->turn);
}

static void restart_run(struct each_team *t)
{
	each_notes_restart_run(t->notes);
}

/* Holds a lock shared. If nobody else has it, `if_first` runs before anybody else gets it. A worker that waits in vain
 * for that goes on without the lock. */
static int enter(struct each_team *t, const char *key, void (*if_first)(struct each_team *t), struct wait_limit limit,
		 paxshm_lock_handle **lock)
{
	if (*lock)
		return 0;
	int rc = acquire(t, key, (struct paxshm_acquire){ .flags = PAXSHM_NOWAIT }, limit, nullptr, lock);

	if (rc == 0) {
		if_first(t);
		if (paxshm_lock_convert(*lock, PAXSHM_PR, nullptr, nullptr) == 0)
			return 0;
		release(lock);
	} else if (rc != -EBUSY && rc != -ENETUNREACH) {
		return rc;
	}
	rc = acquire(t, key, (struct paxshm_acquire){ .mode = PAXSHM_PR }, at_most(limit, t->patience_ns), nullptr,
		     lock);
	if (rc == -ETIMEDOUT) /* This is an error only if the caller's own limit has ended the wait. */
		return wait_limit_over(limit);
	return rc;
}

/* The first member erases what killed workers have left. */
static int enter_members(struct each_team *t, struct wait_limit limit)
{
	char key[KEY_BYTES];

	return enter(t, make_key(t, "members", 0, key), erase_values, limit, &t->members);
}

int each_team_join(struct each_team *t, bool is_array, struct wait_limit limit)
{
	char key[KEY_BYTES];

	if (!is_array) {
		int rc = enter(t, make_key(t, "run", t->notes->run, key), restart_run, limit, &t->run);

		if (rc < 0)
			return rc;
	}
	return enter_members(t, limit);
}

static void leave_members(struct each_team *t)
{
	char key[KEY_BYTES];

	if (!t->members)
		return;
	release(&t->members);
	if (acquire_briefly(t, make_key(t, "members", 0, key), PAXSHM_NOWAIT, nullptr, &t->members) < 0)
		return;
	erase_values(t);
	each_notes_tidy(t->notes);
	release(&t->members);
}

void each_team_leave(struct each_team *t)
{
	release(&t->stay);
	release(&t->run);
	leave_members(t);
}

/* ---- the turn ---- */

/* Tries to get the turn. After -EBUSY, it has noted who has it. */
static int try_turn(struct each_team *t, const char *key, struct wait_limit limit, struct paxshm_grant *grant)
{
	int rc = acquire(t, key, (struct paxshm_acquire){ .flags = PAXSHM_NOWAIT }, limit, grant, &t->turn);

	if (rc != -EBUSY)
		return rc;
	if (!t->arrival && grant->holder.token)
		t->arrival = grant->holder.token + 1;
	/* A host that is stopped does not tell the token. */
	uint64_t holder = grant->holder.token ? grant->holder.token : grant->holder.host_id;

	if (!t->holder_seen_ns || holder != t->holder_token) {
		t->holder_token = holder;
		t->holder_seen_ns = sys_now_ns();
	}
	return rc;
}

/* All who have waited behind the same holder compute the same id. */
static int form_new_team(struct each_team *t, struct wait_limit limit)
{
	each_team_stop_staying(t);
	leave_members(t);
	t->id = hash_mix(t->id + t->holder_token + 1);
	t->arrival = t->holder_seen_ns = 0;
	return enter_members(t, limit);
}

/* Returns -EAGAIN if the turn has not come yet. */
static int await_turn(struct each_team *t, struct wait_limit limit, struct paxshm_grant *grant)
{
	char key[KEY_BYTES];
	int rc = try_turn(t, make_key(t, "turn", 0, key), limit, grant);

	if (rc == -EBUSY && sys_now_ns() - t->holder_seen_ns > t->patience_ns) {
		rc = form_new_team(t, limit);
		return rc < 0 ? rc : -EAGAIN;
	}
	if (rc == -EBUSY || rc == -ENETUNREACH)
		rc = acquire(t, key, (struct paxshm_acquire){}, at_most(limit, MIN(SLICE_NS, t->patience_ns)), grant,
			     &t->turn);
	if (rc == -ETIMEDOUT && wait_limit_over(limit) == 0) /* Only this slice of the wait is over. */
		return -EAGAIN;
	return rc;
}

int each_team_take_turn(struct each_team *t, struct wait_limit limit)
{
	struct paxshm_grant grant = PAXSHM_INIT(grant);
	int rc;

	do
		rc = await_turn(t, limit, &grant);
	while (rc == -EAGAIN);
	if (rc < 0)
		return rc;
	t->token = grant.token;
	t->holder_seen_ns = 0;
	if (!t->arrival)
		t->arrival = grant.token;
	return 0;
}

void each_team_end_turn(struct each_team *t)
{
	release(&t->turn);
}

/* ---- the worker that stays ---- */

/* If it is unknown whether another worker stays, this one does. */
bool each_team_stays(struct each_team *t)
{
	char key[KEY_BYTES];

	if (t->stay)
		return true;
	return acquire_briefly(t, make_key(t, "stay", t->notes->run, key), PAXSHM_NOWAIT, nullptr, &t->stay) != -EBUSY;
}

void each_team_stop_staying(struct each_team *t)
{
	release(&t->stay);
}
