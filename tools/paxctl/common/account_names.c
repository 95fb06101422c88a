/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/common/account_names.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/base/base.h"
#include "lib/base/clock.h"
#include "lib/base/print.h"
#include "tools/common/name_service.h"

#define USER_PREFIX "user-"
#define LIMIT_NS NS_PER_S

struct account {
	struct account *next;
	uint32_t id;
	bool is_group;
	char name[NAME_SERVICE_BYTES]; /* "": not known */
};

static struct account *accounts; /* cache, because top asks for the same accounts in every sample */
static uint64_t spent_ns;
static bool ran_late;

static void *look_up(void *argument)
{
	struct account *a = argument;

	(void)(a->is_group ? name_service_group(a->id, a->name) : name_service_user(a->id, a->name));
	return NULL;
}

/* Looks the name up in a thread, because a lookup cannot be interrupted. Returns false on a timeout; the thread then
 * still owns `a`, and no further lookup is made. */
static bool look_up_in_time(struct account *a)
{
	uint64_t began_ns = paxshm_deadline_ms(0);
	struct timespec until = timespec_of(clock_ns(CLOCK_REALTIME) + LIMIT_NS - spent_ns);
	pthread_t thread;

	if (pthread_create(&thread, NULL, look_up, a))
		return true; /* the name stays unknown */
	ran_late = pthread_timedjoin_np(thread, NULL, &until) != 0;
	if (ran_late)
		pthread_detach(thread);
	spent_ns = ran_late ? LIMIT_NS : MIN(spent_ns + paxshm_deadline_ms(0) - began_ns, LIMIT_NS - 1);
	return !ran_late;
}

static const char *name_of(uint32_t id, bool is_group)
{
	struct account *a;

	for (a = accounts; a; a = a->next)
		if (a->id == id && a->is_group == is_group)
			return a->name;
	if (id == PAXSHM_NO_ID || spent_ns == LIMIT_NS || !(a = malloc(sizeof(*a))))
		return "";
	*a = (struct account){ .next = accounts, .id = id, .is_group = is_group };
	if (!look_up_in_time(a))
		return "";
	accounts = a;
	return a->name;
}

const char *user_name(uint32_t uid)
{
	return name_of(uid, false);
}

const char *group_name(uint32_t gid)
{
	return name_of(gid, true);
}

void account_names_forgo(void)
{
	spent_ns = LIMIT_NS;
}

bool account_names_ran_late(void)
{
	return ran_late;
}

static const char *after_user_prefix(const char *space)
{
	return space && !strncmp(space, USER_PREFIX, strlen(USER_PREFIX)) ? space + strlen(USER_PREFIX) : "";
}

static bool has_only_digits(const char *text)
{
	return !text[strspn(text, "0123456789")];
}

/* A user name that contains a space is left out, because it would shift the columns of a table. */
const char *space_with_user(const char *space, char out[SPACE_TEXT])
{
	const char *uid = after_user_prefix(space);
	const char *user = *uid && has_only_digits(uid) ? user_name((uint32_t)strtoul(uid, NULL, 10)) : "";

	if (!*user || strchr(user, ' '))
		return space;
	snprintf(out, SPACE_TEXT, "%s(%s)", space, user);
	return out;
}

const char *space_by_number(const char *space, char out[PAXSHM_NAME_BYTES])
{
	const char *name = after_user_prefix(space);
	uint32_t uid = has_only_digits(name) ? NAME_SERVICE_NO_ID : name_service_uid(name);

	if (uid == NAME_SERVICE_NO_ID)
		return space;
	snprintf(out, PAXSHM_NAME_BYTES, USER_PREFIX "%u", uid);
	return out;
}

void space_warn_if_name(const char *space)
{
	const char *name = after_user_prefix(space);
	bool is_unknown = *name && has_only_digits(name) && !*user_name((uint32_t)strtoul(name, NULL, 10));
	uint32_t uid = is_unknown && spent_ns < LIMIT_NS ? name_service_uid(name) : NAME_SERVICE_NO_ID;

	if (uid != NAME_SERVICE_NO_ID)
		print_error("paxctl: warning: %s means a uid; the user %s has user-%u\n", space, name, uid);
}
