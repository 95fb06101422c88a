/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/storm/episodes/role.h"

#include <errno.h>
#include <poll.h>
#include <unistd.h>

#include "lib/base/clock.h"

#define KEY stage->plan.key.text, stage->plan.key.len
#define PAST_NS 1u            /* a deadline that has passed */
#define FIRST_ADDRESS "first" /* what the first actor publishes with its name */
#define LATER_ADDRESS "later" /* what the others publish */

void role_step(const struct actor *a, const char *step)
{
	stage->step[a->index] = step;
	stage->steps++;
}

void role_expect(const struct actor *a, int rc)
{
	if (rc < 0)
		stage_fail("actor %u got %d: %s", a->index, rc, paxshm_strerror(rc));
}

unsigned role_pause_us(struct actor *a)
{
	unsigned limit_us = ONE_OF(&a->random, 1, 50, 150, 300, 300, 1000);

	return random_next(&a->random) % limit_us;
}

void role_nap(struct actor *a)
{
	unsigned us = role_pause_us(a);

	if (us)
		usleep(us);
}

/* `kinds` has a bit for each kind of event that ends the wait. */
static struct paxshm_event await_event(const struct actor *a, unsigned kinds)
{
	struct paxshm_event event = PAXSHM_INIT(event), awaited = { 0 };
	struct pollfd events = { .fd = paxshm_fd(a->session), .events = POLLIN };
	int rc;

	role_expect(a, events.fd);
	while (!awaited.kind) {
		poll(&events, 1, -1);
		while ((rc = paxshm_next_event(a->session, &event)) == 1)
			if (kinds & 1u << event.kind)
				awaited = event;
		role_expect(a, rc);
	}
	return awaited;
}

/* ---- locks ---- */

static int finish_async(struct actor *a, enum way way)
{
	if (way_gives_up(way))
		role_nap(a);
	if (way == WAY_CLOSES) {
		role_close(a);
		return -ECANCELED;
	}
	if (way == WAY_WITHDRAWS)
		paxshm_lock_cancel(a->handle);
	struct paxshm_event event = await_event(a, 1u << PAXSHM_EVENT_GRANTED | 1u << PAXSHM_EVENT_REFUSED);

	return event.kind == PAXSHM_EVENT_GRANTED ? 0 : -(int)event.grant.flags;
}

static int acquire(struct actor *a, enum way way, uint64_t deadline_ns)
{
	struct paxshm_acquire how = PAXSHM_INIT(how);

	how.mode = a->part->role == ROLE_READER ? PAXSHM_PR : 0;
	how.flags = way_is_async(way) ? PAXSHM_ASYNC : way == WAY_TRIES ? PAXSHM_NOWAIT : 0;
	how.deadline_ns = deadline_ns;
	int rc = paxshm_lock_acquire(a->handle, &how, NULL);

	if (rc == -EINPROGRESS)
		rc = finish_async(a, way);
	a->holds = rc == 0;
	return rc;
}

static int count(const struct actor *a, uint64_t deadline_ns)
{
	int64_t before;
	int rc = paxshm_count(a->session, KEY, 1, deadline_ns, &before);

	return rc == -ENODATA ? 0 : rc;
}

/* ---- names ---- */

static int register_name(struct actor *a, enum way way, uint64_t deadline_ns)
{
	const char *address = a->index ? LATER_ADDRESS : FIRST_ADDRESS;
	int rc = way == WAY_TRIES ? paxshm_register(a->session, KEY)
				  : paxshm_register_wait(a->session, KEY, address, deadline_ns);

	a->holds = rc == 0;
	return rc == -EEXIST ? -EBUSY : rc;
}

static int find(const struct actor *a, const char *address, uint64_t deadline_ns)
{
	struct paxshm_find how = { .size = sizeof(how), .flags = PAXSHM_FIND_READY, .deadline_ns = deadline_ns };
	struct paxshm_name_info info = PAXSHM_INIT(info);
	int rc;

	do {
		how.newer = info.who.token;
		rc = paxshm_find(a->session, KEY, &how, &info);
	} while (rc == -EAGAIN || (rc == 0 && strcmp(info.address, address) != 0));
	return rc;
}

/* ---- messages ---- */

/* A message is empty unless the receiver waits for it. So one whose sender gave up counts in no later episode. */
static int send_message(const struct actor *a, uint64_t deadline_ns)
{
	const struct part *receiver = &stage->plan.parts[0];
	struct paxshm_message reply = PAXSHM_INIT(reply);
	bool is_awaited = receiver->receives && !way_gives_up(a->part->way);
	size_t len = is_awaited ? 1 : 0;
	char address[PAXSHM_KEY_MAX + 8];

	snprintf(address, sizeof(address), "%s:%s", receiver->role == ROLE_REGISTRANT ? "name" : "lock",
		 stage->plan.key.text);
	if (is_awaited && receiver->role == ROLE_REGISTRANT) /* this host's tables may not show the name yet */
		role_expect(a, find(a, FIRST_ADDRESS, 0));
	int rc = a->part->role == ROLE_CALLER ? paxshm_call(a->session, address, "m", len, deadline_ns, &reply)
					      : paxshm_send(a->session, address, "m", len);

	return !is_awaited && (rc == -ESRCH || rc == -EPIPE) ? 0 : rc;
}

static int receive_messages(struct actor *a)
{
	for (unsigned left = a->part->receives; left;) {
		struct paxshm_message message = PAXSHM_INIT(message);
		int rc = paxshm_recv(a->session, &message, a->part->polls_mail ? PAST_NS : 0);

		if (rc == -ETIMEDOUT) {
			await_event(a, 1u << PAXSHM_EVENT_MAIL);
			continue;
		}
		role_expect(a, rc);
		role_nap(a);
		if (message.call)
			role_expect(a, paxshm_reply(a->session, &message, NULL, 0));
		left -= message.len != 0;
	}
	return 0;
}

/* This also opens the mailbox: a process gets messages only from its first paxshm_recv() on. */
static void empty_mailbox(const struct actor *a)
{
	struct paxshm_message message = PAXSHM_INIT(message);

	while (paxshm_recv(a->session, &message, PAST_NS) == 0)
		;
}

/* ---- all roles ---- */

void role_begin(struct actor *a)
{
	if (a->part->role == ROLE_PERMIT)
		role_expect(a, paxshm_semaphore_ref(a->session, KEY, stage->plan.permits, &a->handle));
	else
		role_expect(a, paxshm_lock_ref(a->session, KEY, &a->handle));
	if (stage->plan.subject == SUBJECT_MESSAGE && a->index == 0)
		empty_mailbox(a);
}

int role_wait(struct actor *a, enum way way)
{
	uint64_t deadline_ns = way == WAY_TIMES_OUT ? clock_ns(CLOCK_MONOTONIC) + 1000ull * role_pause_us(a) : 0;

	role_step(a, "waiting");
	switch (a->part->role) {
	case ROLE_COUNTER: return count(a, deadline_ns);
	case ROLE_REGISTRANT: return register_name(a, way, deadline_ns);
	case ROLE_FINDER: return find(a, LATER_ADDRESS, deadline_ns);
	case ROLE_STOPPER: return paxshm_stop(a->session, KEY, PAXSHM_STOP_NEXT, deadline_ns);
	case ROLE_SENDER:
	case ROLE_CALLER: return send_message(a, deadline_ns);
	case ROLE_RECEIVER: return receive_messages(a);
	default: return acquire(a, way, deadline_ns);
	}
}

void role_use(struct actor *a)
{
	if (a->part->role == ROLE_CONVERTER) {
		role_step(a, "converting");
		role_nap(a);
		role_expect(a, paxshm_lock_convert(a->handle, PAXSHM_PR, NULL, NULL));
	} else if (a->part->role == ROLE_VALUE_WRITER) {
		role_step(a, "writing the value");
		role_expect(a, paxshm_lock_set_value(a->handle, "1", 1));
		role_expect(a, paxshm_lock_set_value(a->handle, "", 0));
	} else if (a->part->receives) {
		role_step(a, "receiving");
		role_nap(a);
		receive_messages(a);
	} else if (a->part->awaits_stop) {
		role_step(a, "waiting to be stopped");
		await_event(a, 1u << PAXSHM_EVENT_WANTED);
	}
}

void role_release(struct actor *a)
{
	if (!a->holds)
		return;
	role_step(a, "releasing");
	role_expect(a, a->part->role == ROLE_REGISTRANT ? paxshm_unregister(a->session, KEY)
							: paxshm_lock_release(a->handle));
	a->holds = false;
}

void role_close(struct actor *a)
{
	role_step(a, "closing");
	paxshm_close(a->session);
	a->session = NULL;
	a->holds = false;
}
