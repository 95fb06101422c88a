/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/spaces/space_users.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "tools/paxctl/common/print_process.h"

#define ANSWER_MS 3000u /* for the space's agent */

struct search {
	paxshm_session *s;
	struct space_users *users;
	uint32_t own_host;
	bool is_silent[PAXSHM_HOST_IDS]; /* that host did not name a holder in time, and is not asked again */
};

/* ---- the list ---- */

static int add(struct space_users *users, struct space_user user)
{
	if (users->n == users->room) {
		size_t room = 2 * users->room + 16;
		struct space_user *more = reallocarray(users->at, room, sizeof(*more));

		if (!more)
			return -ENOMEM;
		users->at = more;
		users->room = room;
	}
	users->at[users->n++] = user;
	return 0;
}

static int compare_users(const void *left, const void *right)
{
	const struct paxshm_who *a = &((const struct space_user *)left)->who;
	const struct paxshm_who *b = &((const struct space_user *)right)->who;

	if (a->host_id != b->host_id)
		return a->host_id < b->host_id ? -1 : 1;
	return (a->pid > b->pid) - (a->pid < b->pid);
}

static void merge(struct space_users *users)
{
	size_t n = 0;

	if (users->n)
		qsort(users->at, users->n, sizeof(*users->at), compare_users);
	for (size_t i = 0; i < users->n; i++) {
		const struct space_user *user = &users->at[i];

		if (n && compare_users(&users->at[n - 1], user) == 0) {
			users->at[n - 1].locks += user->locks;
			users->at[n - 1].waits += user->waits;
			users->at[n - 1].names += user->names;
		} else {
			users->at[n++] = *user;
		}
	}
	users->n = n;
}

/* ---- the tables ---- */

/* Adds the waiters for a key. This host's own entry is skipped, because its waiting threads are listed one by one. */
static int add_waiters(struct search *search, const void *key, size_t len, enum people_who which)
{
	struct people people = { 0 };
	int rc = people_find(search->s, key, len, which, &people);

	for (size_t i = 0; i < people.n && rc == 0; i++)
		if (people.at[i].who.pid || people.at[i].who.host_id != search->own_host)
			rc = add(search->users, (struct space_user){ .who = people.at[i].who, .waits = 1 });
	free(people.at);
	return rc;
}

/* Adds all holders of a shared lock. `known` is one of them, whose pid its host has already reported. */
static int add_sharers(struct search *search, const struct paxshm_lock_info *lock, const struct paxshm_who *known)
{
	struct people people = { 0 };
	int rc = people_find(search->s, lock->key, lock->key_len, SHARE_LOCK, &people);

	for (size_t i = 0; i < people.n && rc == 0; i++) {
		const struct paxshm_who *who = &people.at[i].who;

		if (!who->pid && who->host_id == known->host_id)
			who = known;
		rc = add(search->users, (struct space_user){ .who = *who, .locks = 1 });
	}
	free(people.at);
	return rc;
}

/* Adds the holders of a lock. The lock table names only their hosts, where the lock may be idle, so the holder's host
 * is asked for the process. */
static int add_holders(struct search *search, const struct paxshm_lock_info *lock)
{
	struct paxshm_who who = lock->owner;

	if (!who.pid && !search->is_silent[who.host_id % PAXSHM_HOST_IDS]) {
		who.size = sizeof(who);
		int rc = paxshm_holder(search->s, lock->key, lock->key_len, 0, &who);

		if (rc < 0)
			return rc == -ESRCH ? 0 : rc;
		search->is_silent[who.host_id % PAXSHM_HOST_IDS] = !who.pid;
	}
	return lock->mode == PAXSHM_PR ? add_sharers(search, lock, &who)
				       : add(search->users, (struct space_user){ .who = who, .locks = 1 });
}

static int search_locks(struct search *search)
{
	struct paxshm_lock_info lock = PAXSHM_INIT(lock);
	int rc;

	for (uint32_t cursor = 0; (rc = paxshm_next_lock(search->s, &cursor, &lock)) > 0;) {
		search->users->values += lock.value_len > 0;
		if (lock.holders)
			rc = add_holders(search, &lock);
		if (rc >= 0 && (lock.waiting || lock.waiters))
			rc = add_waiters(search, lock.key, lock.key_len, WAIT_FOR_LOCK);
		if (rc < 0)
			return rc;
	}
	return rc;
}

static int search_names(struct search *search)
{
	struct paxshm_name_info name = PAXSHM_INIT(name);
	int rc;

	for (uint32_t cursor = 0; (rc = paxshm_next_name(search->s, &cursor, &name)) > 0;) {
		if (name.who.host_id)
			rc = add(search->users, (struct space_user){ .who = name.who, .names = 1 });
		if (rc >= 0)
			rc = add_waiters(search, name.key, name.key_len, WAIT_FOR_NAME);
		if (rc < 0)
			return rc;
	}
	return rc;
}

/* A linearizable lookup of any name brings this host's tables up to date, or shows that the space has no quorum. */
static int search_tables(paxshm_session *s, struct space_users *users)
{
	struct paxshm_status st = PAXSHM_INIT(st);
	struct paxshm_who who = PAXSHM_INIT(who);
	struct paxshm_next next = PAXSHM_INIT(next);
	struct search search = { .s = s, .users = users };
	int rc = paxshm_lookup(s, "-", 1, PAXSHM_LINEARIZABLE, &who);

	if (rc == 0 || rc == -ESRCH)
		rc = paxshm_status(s, 0, &st);
	if (rc < 0)
		return rc;
	search.own_host = st.host_id;
	users->sessions = st.sessions - (st.session != 0);
	users->changes_voters = paxshm_next_voters(s, &next) > 0;
	rc = search_locks(&search);
	return rc < 0 ? rc : search_names(&search);
}

/* Records why the space could not be read. The usual text for "no quorum" is replaced, because the site's voters have
 * just answered and it would mislead. */
static void note_unknown(struct space_users *users, int rc, const char *text)
{
	if (rc == -ENETUNREACH)
		text = "the space has no quorum now, as for about a host lease after a resize; try again";
	snprintf(users->unknown, sizeof(users->unknown), "%s", text);
}

void space_users_find(struct space_users *ret, const struct common *common, const char *space)
{
	struct paxshm_options options = session_options(common, PAXSHM_LOOK);
	paxshm_session *s;

	*ret = (struct space_users){ 0 };
	options.space = space;
	options.agent_timeout_ms = ANSWER_MS;
	int rc = paxshm_open(&s, &options);

	if (rc < 0) {
		note_unknown(ret, rc, open_error_text(rc));
		return;
	}
	rc = search_tables(s, ret);
	paxshm_close(s);
	if (rc < 0)
		note_unknown(ret, rc, paxshm_strerror(rc));
	merge(ret);
}

void space_users_release(struct space_users *users)
{
	free(users->at);
	*users = (struct space_users){ 0 };
}

/* ---- output ---- */

bool space_users_are_none(const struct space_users *users)
{
	return !users->n && !users->sessions && !users->values && !*users->unknown;
}

void space_users_print(const struct space_users *users)
{
	char program[PROGRAM_TEXT];

	if (*users->unknown)
		print("Its programs and values are not known: %s\n", users->unknown);
	else if (space_users_are_none(users))
		print("No program holds or waits for anything in it, and it has no values.\n");
	if (users->n)
		print("These programs lose their sessions, locks and names:\n  %-16s %8s %6s %6s %6s  %s\n", "HOST",
		      "PID", "LOCKS", "WAITS", "NAMES", "PROGRAM");
	for (const struct space_user *user = users->at; user < users->at + users->n; user++)
		print("  %-16s %8s %6u %6u %6u  %s\n", user->who.host, column(user->who.pid), user->locks, user->waits,
		      user->names, program_text(&user->who, program));
	if (users->sessions)
		print("Sessions that end on this host: %u\n", users->sessions);
	if (users->values)
		print("Values and counters that are lost: %u\n", users->values);
}

void space_users_add_json(json_t *object, const struct space_users *users)
{
	json_t *programs = *users->unknown ? json_null() : json_array();

	for (size_t i = 0; i < users->n && !*users->unknown; i++) {
		json_t *program = who_json(&users->at[i].who);

		json_object_set_new(program, "locks", json_integer(users->at[i].locks));
		json_object_set_new(program, "waits", json_integer(users->at[i].waits));
		json_object_set_new(program, "names", json_integer(users->at[i].names));
		json_array_append_new(programs, program);
	}
	json_object_set_new(object, "programs", programs);
	json_object_set_new(object, "sessions", *users->unknown ? json_null() : json_integer(users->sessions));
	json_object_set_new(object, "values", *users->unknown ? json_null() : json_integer(users->values));
}
