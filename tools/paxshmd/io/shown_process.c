/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/shown_process.h"

#include <string.h>

#include "lib/base/base.h"
#include "shm/sys.h"
#include "tools/paxshmd/io/reactor_internal.h"

/* The pause between two reads of a process's name equals the time since its adoption, within these bounds. It grows
 * because each read wakes the agent, and idle commands should cost nothing. A short one ends before the second read. */
#define READ_MIN_NS (20 * NS_PER_MS)
#define READ_MAX_NS (600 * NS_PER_S)
#define READS_A_TURN 16u /* each takes some 10 us */

static struct shown {
	uint64_t since_ns;
	uint64_t read_at_ns; /* 0: its name does not change any more */
	struct session_identity identity;
} shown[SESSIONS_MAX + 1];
static uint64_t next_ns = NEVER;

/* Adopted processes are in the order of their adoption; see client_session_add_process(). */
static unsigned last_place(const struct client_session *s)
{
	unsigned place = IPC_PIDFDS - 1;

	while (place && (s->pidfd[place] < 0 || client_session_is_pipe(s->pidfd[place])))
		place--;
	return place;
}

static void show(struct reactor *r, uint32_t slot, const struct session_identity *identity)
{
	if (!memcmp(&shown[slot].identity, identity, sizeof(*identity)))
		return;
	shown[slot].identity = *identity;
	agent_driver_step(r, &(struct agent_event){ .kind = AGENT_SESSION_OPEN, .slot = slot, .identity = *identity });
}

/* A process that is just ending cannot be read. Its end is an event, and then another one is chosen. */
static void read_identity(struct reactor *r, uint32_t slot, uint64_t now_ns)
{
	const struct client_session *s = &r->sessions[slot];
	unsigned place = s->used ? last_place(s) : 0;
	struct session_identity identity = shown[slot].identity;
	bool is_known = place && identity.pid; /* without a place, it may be of an earlier session */
	int pidfd = s->pidfd[place];

	if (s->used &&
	    !(is_known ? process_identity_refresh(pidfd, &identity) : process_identity_of_pidfd(pidfd, &identity)))
		show(r, slot, &identity);
	shown[slot].read_at_ns = place ? now_ns + MIN(MAX(now_ns - shown[slot].since_ns, READ_MIN_NS), READ_MAX_NS) : 0;
	if (place)
		next_ns = MIN(next_ns, shown[slot].read_at_ns);
}

void shown_process_update(struct reactor *r, uint32_t slot)
{
	uint64_t now_ns = sys_now_ns();

	shown[slot] = (struct shown){ .since_ns = now_ns };
	read_identity(r, slot, now_ns);
}

void shown_process_restore(struct reactor *r, uint32_t slot)
{
	const struct client_session *s = &r->sessions[slot];

	if (!last_place(s) && tables_session(r->tables, slot)->pid == s->pid)
		return;
	next_ns = sys_now_ns();
	shown[slot] = (struct shown){ .since_ns = next_ns, .read_at_ns = next_ns };
}

/* A read counts as due a quarter of its pause early. Reads are thus batched, and a thousand commands wake the agent
 * little more often than one does. */
static bool is_due(const struct shown *s, uint64_t now_ns)
{
	return s->read_at_ns - MIN(s->read_at_ns - s->since_ns, READ_MAX_NS) / 4 <= now_ns;
}

uint64_t shown_process_tick(struct reactor *r)
{
	uint64_t now_ns = r->driver.now_ns;
	unsigned reads = 0;

	if (now_ns < next_ns)
		return next_ns;
	next_ns = NEVER;
	for (uint32_t slot = 1; slot <= r->sessions_high; slot++) {
		if (!shown[slot].read_at_ns)
			continue;
		if (is_due(&shown[slot], now_ns) && reads++ < READS_A_TURN)
			read_identity(r, slot, now_ns);
		else
			next_ns = MIN(next_ns, shown[slot].read_at_ns);
	}
	return next_ns;
}
