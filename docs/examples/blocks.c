/* SPDX-License-Identifier: Apache-2.0 */
/* Requests the locks of eight blocks at once, and works on each block as soon as its lock is free. */
#include <err.h>
#include <errno.h>
#include <paxshm.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#define BLOCKS 8

static paxshm_lock_handle *blocks[BLOCKS];

static void check(int rc, const char *what)
{
	if (rc < 0)
		errx(1, "%s: %s", what, paxshm_strerror(rc));
}

static void work_and_release(paxshm_lock_handle *l)
{
	for (int i = 0; i < BLOCKS; i++)
		if (blocks[i] == l)
			printf("block %d\n", i); /* Your computation goes here. */
	fflush(stdout);
	check(paxshm_lock_release(l), "unlock");
}

/* Returns how many acquires are in flight. */
static int request_all(paxshm_session *s)
{
	struct paxshm_acquire how = PAXSHM_INIT(how);
	int in_flight = 0;

	how.flags = PAXSHM_ASYNC;
	for (int i = 0; i < BLOCKS; i++) {
		char key[32];

		snprintf(key, sizeof(key), "block.%d", i);
		check(paxshm_lock_ref(s, key, strlen(key), &blocks[i]), "handle");
		int rc = paxshm_lock_acquire(blocks[i], &how, NULL);

		if (rc == -EINPROGRESS) {
			in_flight++;
		} else {
			check(rc, "lock");
			work_and_release(blocks[i]);
		}
	}
	return in_flight;
}

/* Returns how many acquires have ended. */
static int take_events(paxshm_session *s)
{
	struct paxshm_event event = PAXSHM_INIT(event);
	int ended = 0, rc;

	while ((rc = paxshm_next_event(s, &event)) == 1) {
		if (event.kind == PAXSHM_EVENT_REFUSED)
			check(-(int)event.grant.flags, "lock");
		if (event.kind == PAXSHM_EVENT_GRANTED) {
			work_and_release(event.lock);
			ended++;
		}
	}
	check(rc, "event");
	return ended;
}

int main(void)
{
	paxshm_session *s;

	if (paxshm_open(&s, NULL) < 0)
		errx(1, "%s", paxshm_open_reason());
	struct pollfd events = { .fd = paxshm_fd(s), .events = POLLIN };

	check(events.fd, "descriptor");
	for (int in_flight = request_all(s); in_flight > 0; in_flight -= take_events(s))
		poll(&events, 1, -1);
	paxshm_close(s);
}
