/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tests/lib/fake_names.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

#include "shm/atom.h"
#include "shm/state/name_table.h"
#include "shm/sys.h"
#include "tests/lib/fake_locks.h"

static const void *bytes_of(const char *key, uint32_t *ret_len)
{
	*ret_len = (uint32_t)strlen(key);
	return key;
}

static bool read_name(struct fake *f, const char *key, struct name_seen *ret)
{
	uint32_t len;
	const void *bytes = bytes_of(key, &len);

	return name_table_read(tables_names(f->tables), bytes, len, ret, true) == 1;
}

/* ---- who has it, who waits ---- */

static struct fake_name *holder_of(struct fake *f, const char *key)
{
	for (unsigned i = 0; i < FAKE_NAMES; i++)
		if (f->names[i].kind == FAKE_NAME_HAS && strcmp(f->names[i].key, key) == 0)
			return &f->names[i];
	return NULL;
}

static struct fake_name *remember(struct fake *f, enum fake_name_kind kind, uint32_t session,
				  const struct ring_request *r)
{
	for (unsigned i = 0; i < FAKE_NAMES; i++) {
		struct fake_name *n = &f->names[i];

		if (n->kind)
			continue;
		*n = (struct fake_name){ .kind = kind,
					 .session = session,
					 .call = r->call,
					 .claim = kind == FAKE_NAME_WATCHES ? r->version : ++f->last_claim };
		memcpy(n->key, r->key, r->key_len);
		return n;
	}
	cr_assert_fail("the fake agent has no room for another name");
	abort();
}

/* ---- changes ---- */

/* Answers all who watch a name that has changed. */
static void changed(struct fake *f)
{
	for (unsigned i = 0; i < FAKE_NAMES; i++) {
		struct fake_name *n = &f->names[i];
		struct name_seen seen;

		if (n->kind != FAKE_NAME_WATCHES)
			continue;
		if ((read_name(f, n->key, &seen) ? name_version(&seen.value, &seen.row) : 0) == n->claim)
			continue;
		n->kind = 0;
		fake_answer(f, n->session, n->call, 0);
	}
}

static bool delegate(struct fake *f, uint16_t host, const char *key)
{
	struct lock_request q = {
		.host = host, .mode = LOCK_MODE_EX, .try_only = true, .incarnation = FAKE_INCARNATION
	};
	uint32_t row, len;
	const void *bytes = bytes_of(key, &len);

	if (holder_of(f, key))
		return false;
	return name_table_acquire(tables_names(f->tables), NULL, &q, bytes, len, &row) == LOCK_GRANTED;
}

static void undelegate(struct fake *f, const char *key)
{
	struct name_seen seen;
	uint32_t row, len;
	const void *bytes = bytes_of(key, &len);

	cr_assert(read_name(f, key, &seen));
	struct lock_release release = { .delegation = seen.value.delegation, .used = 1000 };
	name_table_release(tables_names(f->tables), NULL, seen.value.host, bytes, len, &release, &row);
}

static void grant(struct fake *f, struct fake_name *n)
{
	struct name_seen seen;

	cr_assert(read_name(f, n->key, &seen));
	n->kind = FAKE_NAME_HAS;
	n->token = seen.value.base;
	fake_complete(
		f, n->session,
		&(struct ring_completion){
			.call = n->call, .claim = n->claim, .token = n->token, .incarnation = f->tables->incarnation });
}

/* The name is free: the next in line gets it. */
static void settle(struct fake *f, const char *key)
{
	for (unsigned i = 0; i < FAKE_NAMES; i++)
		if (f->names[i].kind == FAKE_NAME_WAITS && strcmp(f->names[i].key, key) == 0 &&
		    delegate(f, FAKE_HOST, key)) {
			grant(f, &f->names[i]);
			break;
		}
	changed(f);
}

static void give_up(struct fake *f, struct fake_name *n)
{
	n->kind = 0;
	undelegate(f, n->key);
	settle(f, n->key);
}

/* ---- requests ---- */

static int publish(struct fake *f, const char *key, const struct name_row *row, const void *address)
{
	uint32_t i, len;
	const void *bytes = bytes_of(key, &len);
	struct name_seen seen;

	if (!read_name(f, key, &seen))
		return -ESTALE;
	struct name_row out = *row;
	out.delegation = seen.value.delegation;
	switch (name_table_publish(tables_names(f->tables), NULL, seen.value.host, bytes, len, &out, address, &i)) {
	case LOCK_PUBLISHED: return 0;
	case LOCK_BUSY: return -ESHUTDOWN;
	case LOCK_FULL: return -ENOSPC;
	default: return -ESTALE;
	}
}

static struct name_row row_of(uint32_t session, const struct name_report *in, uint64_t token)
{
	return (struct name_row){
		.token = token,
		.start = in->start,
		.pid = in->pid,
		.uid = getuid(),
		.mailbox = session,
		.reason = in->reason,
		.retry_ms = in->retry_ms,
		.address_len = in->address_len,
		.state = in->state,
		.failures = in->failures,
	};
}

static void acquire(struct fake *f, uint32_t session, const struct ring_request *r, const struct name_report *in)
{
	struct fake_name *n = remember(f, FAKE_NAME_WAITS, session, r);

	if (delegate(f, FAKE_HOST, n->key)) {
		if (r->more) {
			struct name_row row = row_of(session, in, 0);

			name_table_publish_granted(tables_names(f->tables), NULL, FAKE_HOST, r->key, r->key_len, &row,
						   in->address);
		}
		grant(f, n);
		changed(f);
	} else if (r->flags & REQUEST_TRY) {
		n->kind = 0;
		fake_answer(f, session, r->call, -EBUSY);
	}
}

static int report(struct fake *f, uint32_t session, const struct ring_request *r, const struct name_report *in,
		  uint64_t *ret_token)
{
	char key[KEY_MAX + 1] = { 0 };
	struct fake_name *n;
	struct name_seen seen;

	memcpy(key, r->key, r->key_len);
	n = holder_of(f, key);
	if (!n || (in->token ? in->token != n->token : n->session != session))
		return -ESTALE;
	if (in->state == NAME_STARTING && read_name(f, key, &seen) && seen.row.token)
		n->token++;
	struct name_row row = row_of(session, in, n->token);
	if (!row.pid && in->state != NAME_WAITING && read_name(f, key, &seen)) {
		row.pid = seen.row.pid;
		row.start = seen.row.start;
	}
	*ret_token = n->token;
	return publish(f, key, &row, in->address);
}

static void stop(struct fake *f, uint32_t session, const struct ring_request *r)
{
	char key[KEY_MAX + 1] = { 0 }, look[2] = { SOCKET_LOOK, 0 };
	uint32_t row;

	memcpy(key, r->key, r->key_len);
	struct fake_name *n = holder_of(f, key);
	if (name_table_stop(tables_names(f->tables), NULL, r->key, r->key_len, 0, r->options & STOP_NEXT, &row) !=
	    LOCK_PUBLISHED) {
		fake_answer(f, session, r->call, -ESRCH);
		return;
	}
	for (unsigned i = 0; i < FAKE_NAMES && !(r->options & STOP_NEXT); i++)
		if (f->names[i].kind == FAKE_NAME_WAITS && strcmp(f->names[i].key, key) == 0) {
			f->names[i].kind = 0;
			fake_answer(f, f->names[i].session, f->names[i].call, -ESHUTDOWN);
		}
	if (n)
		send(f->sessions[n->session].socket, look, sizeof(look), MSG_NOSIGNAL);
	fake_answer(f, session, r->call, 0);
	changed(f);
}

/* By call: an acquire or a watch; by claim: a release. */
static struct fake_name *find(struct fake *f, uint32_t session, const struct ring_request *r)
{
	for (unsigned i = 0; i < FAKE_NAMES; i++) {
		struct fake_name *n = &f->names[i];
		bool has = n->kind == FAKE_NAME_HAS;

		if (n->kind && n->session == session &&
		    (r->op == REQUEST_RELEASE ? has && n->claim == r->claim : !has && n->call == r->cancelled_call))
			return n;
	}
	return NULL;
}

bool fake_names_act(struct fake *f, uint32_t session, const struct ring_request *r, const void *more)
{
	struct fake_name *n;
	uint64_t token = 0;
	int rc;

	switch (r->op) {
	case REQUEST_ACQUIRE:
		if (r->flags & REQUEST_NAME)
			acquire(f, session, r, more);
		return r->flags & REQUEST_NAME;
	case REQUEST_HOLDER:
		if (r->flags & REQUEST_NAME)
			fake_answer(f, session, r->call, f->holder_result);
		return r->flags & REQUEST_NAME;
	case REQUEST_RELEASE:
		n = find(f, session, r);
		if (n)
			give_up(f, n);
		return n;
	case REQUEST_CANCEL:
		n = find(f, session, r);
		if (n) {
			f->cancels++;
			n->kind = 0;
			fake_answer(f, session, n->call, r->reason);
		}
		return n;
	case REQUEST_REPORT:
		rc = report(f, session, r, more, &token);
		fake_complete(f, session, &(struct ring_completion){ .call = r->call, .result = rc, .token = token });
		changed(f);
		return true;
	case REQUEST_WATCH:
		f->watches++;
		remember(f, FAKE_NAME_WATCHES, session, r);
		changed(f);
		return true;
	case REQUEST_STOP: stop(f, session, r); return true;
	}
	return false;
}

void fake_names_bury(struct fake *f, uint32_t session)
{
	for (unsigned i = 0; i < FAKE_NAMES; i++)
		if (f->names[i].session == session && f->names[i].kind != FAKE_NAME_HAS)
			f->names[i].kind = 0;
	for (unsigned i = 0; i < FAKE_NAMES; i++)
		if (f->names[i].session == session && f->names[i].kind == FAKE_NAME_HAS)
			give_up(f, &f->names[i]);
}

/* ---- for tests ---- */

void fake_name_publish(struct fake *f, const char *key, uint8_t state, uint32_t pid, uint64_t start,
		       const char *address)
{
	struct name_row row = { .state = state, .pid = pid, .start = start, .address_len = (uint16_t)strlen(address) };
	struct name_seen seen;

	fake_lock(f);
	cr_assert(read_name(f, key, &seen));
	row.token = MAX(seen.row.token + 1, seen.value.base);
	cr_assert_eq(publish(f, key, &row, address), 0);
	changed(f);
	fake_unlock(f);
}

void fake_name_elsewhere(struct fake *f, const char *key, uint32_t pid, const char *address)
{
	fake_lock(f);
	tables_host(f->tables, FAKE_OTHER)->incarnation = FAKE_INCARNATION;
	name_table_host_changed(tables_names(f->tables), NULL, f->tables, FAKE_OTHER);
	cr_assert(delegate(f, FAKE_OTHER, key));
	changed(f);
	fake_name_publish(f, key, NAME_READY, pid, 55, address);
	fake_unlock(f);
}

void fake_name_free(struct fake *f, const char *key)
{
	fake_lock(f);
	undelegate(f, key);
	settle(f, key);
	fake_unlock(f);
}

void fake_until_watching(struct fake *f, const char *key, unsigned n)
{
	for (bool reached = false; !reached;) {
		unsigned have = 0;

		fake_lock(f);
		for (unsigned i = 0; i < FAKE_NAMES; i++)
			have += f->names[i].kind && f->names[i].kind != FAKE_NAME_HAS &&
				strcmp(f->names[i].key, key) == 0;
		pthread_mutex_unlock(&f->mutex);
		reached = have >= n;
		if (!reached)
			usleep(500);
	}
}
