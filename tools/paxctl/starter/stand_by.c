/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/starter/stand_by.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tools/paxctl/common/print_name.h"
#include "tools/paxctl/supervise/guard.h"

#define LOOK_MS 1000
#define QUICK_LOOK_MS 2
#define QUEUED_WITHIN_MS 10000u
#define STATUS_TRIES 100u

bool stand_by_starter_has_ended(const struct stand_by *sb)
{
	return sb->lifeline && poll(&(struct pollfd){ .fd = sb->lifeline, .events = POLLIN }, 1, 0) == 1;
}

static bool is_unconfirmed(const struct stand_by *sb)
{
	return sb->recruited_for && !sb->is_confirmed;
}

/* Sets `lost_place` if this host has a new incarnation, because its waiters ended with the old one. Returns this host's
 * id, or 0 if the tables cannot be read just now. */
static uint32_t check_incarnation(struct stand_by *sb)
{
	struct paxshm_status here = PAXSHM_INIT(here);
	int rc = -EAGAIN;

	for (unsigned i = 0; i < STATUS_TRIES && rc == -EAGAIN; i++)
		rc = paxshm_status(sb->s, 0, &here);
	if (rc)
		return 0;
	sb->lost_place |= sb->incarnation && here.incarnation != sb->incarnation;
	sb->incarnation = here.incarnation;
	return here.host_id;
}

/* Confirms a recruited guard once it is queued, if the program for which it was recruited still runs. The queue is read
 * before the name, so a stop that the name does not show yet is certain to find this guard queued. */
static void confirm(struct stand_by *sb)
{
	struct paxshm_name_info name = PAXSHM_INIT(name);
	struct queue queue;

	if (queue_read(sb->s, sb->key, &queue) < 0 || !queue.has_session || !queue.has_host ||
	    name_look(sb->s, sb->key, &name) < 0) {
		sb->leaves = guard_now_ms() - sb->begin_ms > QUEUED_WITHIN_MS;
		return;
	}
	sb->is_confirmed = name.who.token == sb->recruited_for && name.state != PAXSHM_NAME_STOPPING;
	sb->leaves = !sb->is_confirmed;
	if (sb->is_confirmed) {
		(void)!send(*sb->tell, &(int32_t){ -EBUSY }, sizeof(int32_t), MSG_NOSIGNAL);
		close(*sb->tell);
		*sb->tell = 0;
	}
}

/* Tracks how long the current program has run. Returns whether another host has published a program, or a failure to
 * start one. */
static bool watch_program(struct stand_by *sb, uint32_t self)
{
	struct paxshm_name_info name = PAXSHM_INIT(name);

	if (name_look(sb->s, sb->key, &name) < 0 || !name.state)
		return false;
	sb->saw_program |= name.state != PAXSHM_NAME_STOPPING;
	if (name.who.host_id == self)
		return false;
	if (name.who.token != sb->token || name.state == PAXSHM_NAME_WAITING)
		sb->token_since_ms = guard_now_ms();
	sb->token = name.who.token;
	sb->watched_ms = guard_now_ms() - sb->token_since_ms;
	return true;
}

/* Applies the rules of stand_by.h about an ended starter and a lost place. `is_settled` means that the name has had a
 * new holder since, so this guard's former standbys have had their chance to take over. */
static bool must_leave(const struct stand_by *sb, bool is_settled)
{
	if (stand_by_starter_has_ended(sb))
		return true;
	if (!sb->lost_place)
		return false;
	return sb->recruited_for || (is_settled && queue_has_survivor(sb->successors, sb->s));
}

/* Returns whether the name was stopped while this guard was out of the queue. The guard must hold the name and have
 * published nothing yet, because that would clear the record of the stop. */
static bool has_missed_stop(const struct stand_by *sb)
{
	struct paxshm_name_info name = PAXSHM_INIT(name);
	int rc;

	if (!sb->saw_program || !sb->lost_place)
		return false;
	while ((rc = name_look(sb->s, sb->key, &name)) == -EAGAIN || rc == PAXSHM_NO_QUORUM)
		usleep(QUICK_LOOK_MS * 1000);
	return rc == 0 && name.reason == -ESHUTDOWN;
}

static void *stand_by_main(void *context)
{
	struct stand_by *sb = context;

	do {
		uint32_t self = check_incarnation(sb);

		sb->leaves = must_leave(sb, self && watch_program(sb, self));
		if (!sb->leaves && is_unconfirmed(sb))
			confirm(sb);
	} while (!sb->leaves && helper_thread_sleep(&sb->thread, is_unconfirmed(sb) ? QUICK_LOOK_MS : LOOK_MS,
						    sb->lifeline ? sb->lifeline : -1));
	while (sb->leaves && helper_thread_sleep(&sb->thread, QUICK_LOOK_MS, -1))
		paxshm_cancel(sb->s); /* repeated, because the acquire may not have begun yet */
	return NULL;
}

int stand_by_begin(struct stand_by *sb, paxshm_session *s)
{
	sb->s = s;
	sb->begin_ms = guard_now_ms();
	sb->incarnation = sb->token = sb->watched_ms = 0;
	(void)check_incarnation(sb);
	return helper_thread_start(&sb->thread, stand_by_main, sb);
}

int stand_by_end(struct stand_by *sb, int rc)
{
	helper_thread_stop(&sb->thread, sb->s);
	if (rc == 0) {
		sb->lost_place |= !check_incarnation(sb);
		if (has_missed_stop(sb))
			return -ESHUTDOWN;
		sb->leaves |= is_unconfirmed(sb) || must_leave(sb, true);
	}
	if (sb->leaves)
		return -ESTALE;
	if (rc == 0) {
		sb->recruited_for = 0;
		sb->lost_place = false;
	}
	return rc;
}
