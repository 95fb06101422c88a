/* SPDX-License-Identifier: Apache-2.0 */
/*
 * name_register: a running process takes a name, says where it is to be found, and gives the name back.
 */
#define _GNU_SOURCE
#include <stdlib.h>
#include <unistd.h>

#include "lib/locks/lock.h"
#include "lib/names/name_read.h"

/* ---- registering ---- */

/* Returns the link that points to the name's handle, or the end of the bucket's chain. The caller holds the mutex, also
 * for the next two functions. */
static struct paxshm_lock_handle **registered_find(struct paxshm_session *s, const void *key, size_t len)
{
	struct paxshm_lock_handle **at = &s->registered.buckets[hash_bytes(0, key, len) & (HANDLE_BUCKETS - 1)];

	while (*at && !((*at)->key_len == len && memcmp((*at)->key, key, len) == 0))
		at = &(*at)->bucket_next;
	return at;
}

static void registered_add(struct paxshm_lock_handle *l)
{
	struct registered_names *all = &l->session->registered;
	struct paxshm_lock_handle **place = registered_find(l->session, l->key, l->key_len);

	l->bucket_next = *place;
	*place = l;
	l->older = all->newest;
	l->older_link = &all->newest;
	if (l->older)
		l->older->older_link = &l->older;
	all->newest = l;
}

static struct paxshm_lock_handle *registered_remove(struct paxshm_session *s, const void *key, size_t len)
{
	struct paxshm_lock_handle **place = registered_find(s, key, len), *l = *place;

	if (!l)
		return NULL;
	*place = l->bucket_next;
	*l->older_link = l->older;
	if (l->older)
		l->older->older_link = l->older_link;
	return l;
}

static bool is_registered(struct paxshm_session *s, const void *key, size_t len)
{
	pthread_mutex_lock(&s->mutex);
	bool found = *registered_find(s, key, len);
	pthread_mutex_unlock(&s->mutex);
	return found;
}

/* Returns whether the report that came with the request was published with the grant. It was not if the request had to
 * wait. A name that is already told to stop also yields false, so that the caller learns of that from a second
 * report. */
static bool is_published(const struct paxshm_lock_handle *l)
{
	struct name_seen seen;

	return name_read(l->session, l->key, l->key_len, &seen, false) == 1 && seen.row.token == l->token &&
	       !name_stops(&seen);
}

/* Returns the deadline for the report, which is needed because the quorum may be lost after the grant. It leaves at
 * least one agent timeout, so that a grant that came just in time still gets its report. */
static uint64_t report_deadline(const struct paxshm_session *s, const struct paxshm_acquire *how)
{
	if (!how->deadline_ns && !(how->flags & PAXSHM_NOWAIT))
		return NEVER;
	return MAX(how->deadline_ns, session_agent_wait_limit(s).deadline_ns);
}

/* Acquires the name and publishes its process. If the name is free, both take one round trip to the leader. */
static int acquire_and_report(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, const char *address,
			      size_t address_len)
{
	struct name_report report = {
		.address_len = (uint16_t)address_len,
		.state = address ? PAXSHM_NAME_READY : PAXSHM_NAME_STARTING,
	};
	bool interrupted = false;

	name_report_self(l->session, &report);
	memcpy(report.address, address ? address : "", address_len);
	l->report = &report;
	int rc = paxshm_lock_acquire(l, how, NULL);
	l->report = NULL;
	if (rc || is_published(l))
		return rc;
	rc = name_publish(l->session, l->key, l->key_len, &report, address ? address : "",
			  session_wait_limit(l->session, report_deadline(l->session, how), &interrupted), NULL);
	if (rc)
		(void)lock_release_now(l);
	return rc == -ETIMEDOUT && how->flags & PAXSHM_NOWAIT ? -ENETUNREACH : rc;
}

static int register_with(struct paxshm_session *s, const void *key, size_t len, const struct paxshm_acquire *how,
			 const char *address)
{
	paxshm_lock_handle *l;
	size_t address_len;
	int rc = name_address_check(address, &address_len);

	if (rc == 0)
		rc = paxshm_name_ref(s, key, len, &l);
	if (rc)
		return rc;
	rc = is_registered(s, key, len) ? -EEXIST : acquire_and_report(l, how, address, address_len);
	if (rc) {
		paxshm_lock_unref(l);
		return rc == -EBUSY ? -EEXIST : rc;
	}
	pthread_mutex_lock(&s->mutex);
	registered_add(l);
	pthread_mutex_unlock(&s->mutex);
	return 0;
}

int paxshm_register(paxshm_session *s, const void *key, size_t len)
{
	struct paxshm_acquire how = PAXSHM_INIT(how);

	how.flags = PAXSHM_NOWAIT;
	how.no_quorum = PAXSHM_RETURN;
	return register_with(s, key, len, &how, NULL);
}

int paxshm_register_wait(paxshm_session *s, const void *key, size_t len, const char *address, uint64_t deadline_ns)
{
	struct paxshm_acquire how = PAXSHM_INIT(how);

	if (!deadline_ns || deadline_ns > sys_now_ns()) {
		how.deadline_ns = deadline_ns;
		return register_with(s, key, len, &how, address);
	}
	/* The deadline has passed, so this makes one attempt without waiting. With that deadline, the request would be
	 * cancelled before even a free name is granted. */
	how.flags = PAXSHM_NOWAIT;
	how.no_quorum = PAXSHM_RETURN;
	int rc = register_with(s, key, len, &how, address);
	return rc == -ENETUNREACH || (rc == -EEXIST && !is_registered(s, key, len)) ? -ETIMEDOUT : rc;
}

/* Waits until nobody finds this process by the name any more, or the agent is silent. */
static void await_withdrawn(struct paxshm_session *s, const void *key, size_t len, uint64_t delegation)
{
	struct wait_limit wait_limit = session_agent_wait_limit(s);
	struct name_seen seen;

	while (name_read(s, key, len, &seen, false) == 1 && seen.value.delegation == delegation)
		if (name_await_change(s, key, len, name_version(&seen.value, &seen.row), wait_limit) < 0)
			return;
}

int paxshm_unregister(paxshm_session *s, const void *key, size_t len)
{
	struct paxshm_lock_handle *l;
	struct name_seen seen;
	int rc = session_check_key(s, key, len);

	if (rc)
		return rc;
	pthread_mutex_lock(&s->mutex);
	l = registered_remove(s, key, len);
	pthread_mutex_unlock(&s->mutex);
	if (!l)
		return -ESRCH;
	bool known = name_read(s, key, len, &seen, false) == 1;
	rc = paxshm_lock_release(l);
	paxshm_lock_unref(l);
	if (rc == 0 && known)
		await_withdrawn(s, key, len, seen.value.delegation);
	return rc;
}

/* ---- publishing ---- */

/* The name that this session registered last. */
static bool registered_last(struct paxshm_session *s, uint8_t ret_key[KEY_MAX], size_t *ret_len)
{
	pthread_mutex_lock(&s->mutex);
	const struct paxshm_lock_handle *l = s->registered.newest;
	if (l) {
		*ret_len = l->key_len;
		memcpy(ret_key, l->key, l->key_len);
	}
	pthread_mutex_unlock(&s->mutex);
	return l;
}

/* The name of a started program, from its environment, and the token of this start. */
static int started_as(uint8_t ret_key[KEY_MAX], size_t *ret_len, uint64_t *ret_token)
{
	const char *key = secure_getenv("PAXSHM_NAME"), *token = secure_getenv("PAXSHM_NAME_TOKEN");
	char *end;

	if (!key || !token)
		return -ESRCH;
	errno = 0;
	*ret_token = strtoull(token, &end, 10);
	*ret_len = strnlen(key, KEY_MAX + 1);
	if (!*ret_token || *end || errno)
		return -EINVAL;
	if (key_check(key, *ret_len))
		return key_check(key, *ret_len);
	memcpy(ret_key, key, *ret_len);
	return 0;
}

int paxshm_publish(paxshm_session *s, const char *address)
{
	struct name_report report = { .state = PAXSHM_NAME_READY };
	bool interrupted = false;
	uint8_t key[KEY_MAX];
	size_t len, address_len;
	int rc = session_check(s);

	if (rc == 0)
		rc = name_address_check(address, &address_len);
	if (rc)
		return rc;
	report.address_len = (uint16_t)address_len;
	if (registered_last(s, key, &len)) {
		name_report_self(s, &report);
	} else if ((rc = started_as(key, &len, &report.token)) < 0) {
		return rc;
	}
	return name_publish(s, key, len, &report, address ? address : "", session_wait_limit(s, NEVER, &interrupted),
			    NULL);
}

int paxshm_ready(paxshm_session *s)
{
	return paxshm_publish(s, NULL);
}
