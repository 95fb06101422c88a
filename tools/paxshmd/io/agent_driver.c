/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/agent_driver.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "lib/base/base.h"
#include "lib/base/clock.h"
#include "lib/process/soft_pidfd.h"
#include "shm/gate/arena.h"
#include "shm/atom.h"
#include "shm/sys.h"
#include "tools/paxshmd/common/log.h"
#include "tools/paxshmd/probe.h"
#include "tools/paxshmd/io/peers/peer_list.h"
#include "tools/paxshmd/io/reactor_internal.h"
#include "tools/paxshmd/io/sigbus.h"

#define TURNS_MAX 16u /* steps in a row, before the loop polls its descriptors again */

/* ---- actions ---- */

static bool is_addressed(const struct peers *p, uint16_t host, uint16_t to)
{
	return to == PAXOS_TO_ALL || p->votes[host] == (to == PAXOS_TO_VOTERS);
}

/* A frame that finds no link, or a full one, is a lost message, which the agents tolerate. */
static void send_frame(struct reactor *r, const struct agent_action *action)
{
	int (*queue)(struct links *, uint16_t, const void *, size_t) = action->is_held ? links_hold : links_send;

	if (!r->peers.links || r->journal.drops_frames)
		return;
	if (action->to < HOSTS_MAX) {
		queue(r->peers.links, action->to, action->bytes, action->len);
		return;
	}
	for (unsigned i = 0; i < r->peers.n; i++)
		if (is_addressed(&r->peers, r->peers.at[i].host, action->to))
			queue(r->peers.links, r->peers.at[i].host, action->bytes, action->len);
}

static void push_held(struct reactor *r, uint16_t to)
{
	if (r->peers.links && to == PAXOS_TO_ALL)
		links_push_all(r->peers.links);
	else if (r->peers.links)
		links_push(r->peers.links, to);
}

/* Wakes a thread of this session. If that thread slept on the agent's core, the agent must give the core up instead of
 * polling (spin.h). */
static void wake(struct reactor *r, const struct session_rings *rings, uint32_t *bell)
{
	if (sys_futex_wake(bell, 1) > 0 && atom_load_relaxed(&rings->sleeper_core) == sys_core())
		spin_woke_program(&r->spin, r->tables->requests);
}

static void wake_session(struct reactor *r, uint32_t slot, uint32_t call)
{
	struct session_rings *rings = r->sessions[slot].rings.at;

	PROBE2(woken, slot, call);
	if (r->sessions[slot].used)
		wake(r, rings, &rings->bell[call]);
}

static void wake_for_message(void *reactor, uint32_t slot, uint32_t place)
{
	struct reactor *r = reactor;
	const struct segment *s = &r->sessions[slot].rings;
	struct mailbox *box = r->sessions[slot].used ? mailbox_behind(s->at) : NULL;

	if (box)
		wake(r, s->at, place < MESSAGE_CALLS ? &box->places[place].bell.rung : &box->bell.rung);
}

bool agent_driver_wake_for_message(struct reactor *r)
{
	return message_wakes_turn(&r->driver.message_wakes, wake_for_message, r);
}

bool agent_driver_take_memory(void *reactor, uint32_t slot, uint64_t from, uint64_t to)
{
	const struct reactor *r = reactor;

	return segment_take(&r->sessions[slot].rings, from, to) == 0;
}

/* Tells the program to check shared memory. A failed send is harmless: if the socket is full, the unread messages wake
 * the program. */
static void tell_to_look(const struct reactor *r, uint32_t slot)
{
	const char look[] = { SOCKET_LOOK, 0 };

	if (r->sessions[slot].socket >= 0)
		(void)!send(r->sessions[slot].socket, look, sizeof(look), MSG_DONTWAIT | MSG_NOSIGNAL);
}

/* Asks for a named program to be stopped. Normally the process that opened the session terminates it. If that process
 * was killed, the processes that it adopted still hold the name but know nothing of paxshm, so the agent terminates
 * them itself. */
static void tell_to_stop(const struct reactor *r, uint32_t slot)
{
	const struct client_session *s = &r->sessions[slot];
	struct pollfd opener = { .fd = s->pidfd[0], .events = POLLIN };

	tell_to_look(r, slot);
	if (s->used && (opener.fd < 0 || soft_pidfd_poll(&opener, 1, 0) > 0))
		client_session_end_adopted(s);
}

static void drop_link(struct reactor *r, uint16_t host, const char *reason)
{
	if (r->peers.links)
		links_drop(r->peers.links, host, reason);
}

/* Programs and peers can provoke some of the agent's lines, so each kind ("event=…") has its own limit. */
static void log_action(const struct agent_action *a)
{
	char event[32];

	snprintf(event, sizeof(event), "%.*s", (int)strcspn(a->text, " "), a->text);
	log_peer(event, sys_now_ns(), a->level, "%s", a->text);
}

static void write_record(struct reactor *r, const struct agent_action *a)
{
	int rc = era_file_writer_write(&r->era_file_writer, a->era, a->history, a->voters);

	if (!rc && loop_poll(r->loop, era_file_writer_fd(&r->era_file_writer), watch_tag(WATCH_ERA_FILE, 0, 0)))
		rc = era_file_writer_finish(&r->era_file_writer);
	r->driver.record_error = rc;
}

static void carry_out(struct reactor *r, const struct agent_action *a)
{
	struct wire_hello hello;
	const char *peer;

	switch (a->kind) {
	case ACTION_SEND: send_frame(r, a); break;
	case ACTION_PUSH: push_held(r, a->to); break;
	case ACTION_WAKE: wake_session(r, a->slot, a->call); break;
	case ACTION_WAKE_WAITER: sys_futex_wake(&arena_view(r->arena.at, r->tables).records[a->record].bell, 1); break;
	case ACTION_CLOSED: client_session_close(r, a->slot); break;
	case ACTION_BANNED: client_session_ban(r, a->slot, a->text); break;
	case ACTION_BAD_PEER:
		peer = tables_host(r->tables, a->to)->name;
		log_peer(peer, sys_now_ns(), LOG_WARNING, "event=peer.bad peer=%s reason=%s", log_quote(peer),
			 log_quote(a->text));
		drop_link(r, a->to, a->text);
		break;
	case ACTION_HELLO:
		hello = agent_hello(r->agent);
		if (r->peers.links)
			links_set_hello(r->peers.links, &hello);
		break;
	case ACTION_RELINK: drop_link(r, a->to, "this host reconnects to announce its new state"); break;
	case ACTION_LINK: peer_list_link_to_observer(r, a->to); break;
	case ACTION_UNLINK: drop_link(r, a->to, "this host has no use for the link"); break;
	case ACTION_WAKE_MESSAGE:
		if (!message_wakes_add(&r->driver.message_wakes, a->slot, a->call))
			wake_for_message(r, a->slot, a->call);
		break;
	case ACTION_LOOK: tell_to_look(r, a->slot); break;
	case ACTION_STOP: tell_to_stop(r, a->slot); break;
	case ACTION_WRITE_ERA_FILE: write_record(r, a); break;
	case ACTION_LOG: log_action(a); break;
	case ACTION_FATAL:
		log_line(LOG_CRIT, "event=agent.fatal text=%s", log_quote(a->text));
		keeper_link_exit(&r->keeper, AGENT_EXIT_FATAL);
		break;
	}
}

/* ---- time ---- */

/* Returns CLOCK_REALTIME minus CLOCK_MONOTONIC, from the coarse clocks, as programs measure it. The difference changes
 * when the machine is suspended. */
static uint64_t clock_gap_ns(void)
{
	uint64_t real_ns = clock_ns(CLOCK_REALTIME_COARSE);

	return real_ns - sys_coarse_ns();
}

/*
 * CLOCK_BOOTTIME is read after `now_ns`, so the agent's time is never earlier than the arrival of an event.
 * `suspended_ns` is exact only if both clocks were read together, so it is kept unless it has grown by over 1 ms.
 *
 * The clock gap is read first. If the machine is suspended between now and the publication of a lease, programs then
 * measure a different gap, and check the lease against CLOCK_BOOTTIME, which runs on during a suspension.
 */
void agent_driver_set_time(struct reactor *r, uint64_t now_ns)
{
	struct agent_driver *d = &r->driver;

	d->clock_gap_ns = clock_gap_ns();
	d->now_ns = now_ns;
	d->boot_ns = sys_boot_ns();
	if (d->boot_ns - now_ns - d->suspended_ns > NS_PER_MS || !d->suspended_ns)
		d->suspended_ns = d->boot_ns - now_ns;
}

void agent_driver_read_clocks(struct reactor *r)
{
	r->driver.suspended_ns = 0;
	agent_driver_set_time(r, sys_now_ns());
}

/* ---- steps ---- */

/* Logs the shared pages that were replaced by zeros after a SIGBUS (sigbus.h). In a session's ring, the reader finds
 * the zeros and bans the session. In the arena, programs and agent no longer share the same locks, so the agent exits;
 * only a new incarnation of the host repairs that. */
static void check_lost_pages(struct reactor *r)
{
	unsigned area;

	while (sigbus_hit(&area)) {
		log_peer("memory", sys_now_ns(), LOG_ERR,
			 "event=memory.lost slot=%u text=\"a program removed a page that it shares with the agent, and "
			 "there is no free memory to replace it\"",
			 area);
		if (area == SIGBUS_ARENA)
			keeper_link_exit(&r->keeper, AGENT_EXIT_FATAL);
	}
}

void agent_driver_step(struct reactor *r, struct agent_event *e)
{
	struct agent_driver *d = &r->driver;
	struct agent_actions actions;

	agent_driver_wake_up(r);
	ASSERT(!d->stepping);
	d->stepping = true;
	e->now_ns = d->boot_ns;
	e->suspended_ns = d->suspended_ns;
	e->clock_gap_ns = d->clock_gap_ns;
	actions = agent_step(r->agent, e);
	/* Lost pages are checked before any action runs. A step that has read zeros in place of a lock may have
	 * produced a wrong action, such as the release of a lock that is held. */
	check_lost_pages(r);
	if (r->journal.link_fd && !is_ending(r) && !journal_writer_commit(&r->journal, r->agent))
		keeper_link_exit(&r->keeper, AGENT_EXIT_FATAL);
	for (unsigned i = 0; i < actions.n && !is_ending(r); i++)
		carry_out(r, &actions.at[i]);
	d->wake_at_ns =
		actions.wake_at_ns == NEVER ? NEVER : actions.wake_at_ns - MIN(actions.wake_at_ns, d->suspended_ns);
	d->again = actions.again;
	d->tidies = actions.tidies;
	d->stepping = false;
}

static void tell_recorded(struct reactor *r, int error)
{
	const struct era_entry *record = &r->era_file_writer.record;

	r->driver.record_error = 0;
	agent_driver_step(r, &(struct agent_event){ .kind = AGENT_ERA_FILE_WRITTEN,
						    .era = record->era,
						    .history = record->history,
						    .error = error });
}

void agent_driver_recorded(struct reactor *r)
{
	loop_forget(r->loop, era_file_writer_fd(&r->era_file_writer));
	tell_recorded(r, era_file_writer_finish(&r->era_file_writer));
}

void agent_driver_run(struct reactor *r)
{
	struct agent_driver *d = &r->driver;

	if (d->record_error)
		tell_recorded(r, d->record_error);
	if (d->now_ns >= d->wake_at_ns)
		agent_driver_step(r, &(struct agent_event){ .kind = AGENT_TIME });
	d->again = true;
	for (unsigned i = 0; i < (d->tidies ? 1 : TURNS_MAX) && d->again && !is_ending(r); i++)
		agent_driver_step(r, &(struct agent_event){ .kind = AGENT_TURN });
}

bool agent_driver_may_sleep(struct reactor *r)
{
	r->driver.asleep = agent_may_sleep(r->agent);
	return r->driver.asleep;
}

void agent_driver_wake_up(struct reactor *r)
{
	if (r->driver.asleep)
		agent_awake(r->agent);
	r->driver.asleep = false;
}
