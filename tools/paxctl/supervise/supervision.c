/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/supervise/supervision.h"

#include "lib/base/base.h"
#include "lib/base/lease_times.h"
#include "lib/base/print.h"
#include "lib/process/compat_pidfd.h"
#include "tools/common/first_process.h"

/* SIGKILL is repeated, because a process may have just forked. The delay doubles between these limits. */
#define KILL_AGAIN_MS 10u
#define KILL_AGAIN_MAX_MS 500u

static struct paused_list paused; /* static, so that its pages stay untouched without a pause */

/* The descendants of a watched command that loses its lease. They are listed in advance, because nothing leads to them
 * after its death. */
static struct paused_list doomed;
static enum launcher_fate doomed_launchers = LAUNCHERS_ARE_TOLD;

/* Signals a command that is no child of this process. SIGKILL also reaches the descendants that it has had since the
 * loss of its lease became certain. */
static void signal_watched(const struct supervision *s, int sig)
{
	if (s->g->end.denied & END_MAY_PAUSE) {
		struct process_root tree = *s->watched;

		tree.runs_on = true; /* The processes are only listed, and not stopped. */
		process_pause(&doomed, &tree);
	}
	if (sig == SIGTERM && launcher_is(s->watched->pid))
		doomed_launchers = LAUNCHERS_ARE_KILLED;
	if (sig == SIGKILL)
		process_kill_paused(&doomed, doomed_launchers);
	if (sig == SIGKILL && s->c->pid == FIRST_PROCESS)
		first_process_signal(sig);
	else
		compat_pidfd_signal(s->c->pidfd, s->c->pid, sig);
}

static void signal_command(const struct supervision *s, int sig)
{
	if (s->watched)
		signal_watched(s, sig);
	else if (s->c->pid > 0)
		kill(s->c->pid, sig);
}

static void kill_by(struct supervision *s, uint64_t at)
{
	s->kill_at = MIN(s->kill_at, at);
}

/* Begins the grace time, unless one has begun. end_grace() may repeat it. */
static void begin_grace(struct supervision *s, uint64_t now)
{
	if (s->grace_at)
		return;
	s->grace_at = now;
	s->grace_end = now + s->g->stop_grace_ms;
	kill_by(s, MAX(s->grace_end, now + s->g->launcher_ms));
}

static bool is_near(const struct supervision *s, uint64_t now)
{
	return now + s->g->grace_ms >= s->end;
}

/* Returns why a deadline that is near ends the command. */
static enum end_reason reason_of_deadline(const struct supervision *s, uint64_t now, bool was_paused)
{
	bool has_passed_unseen = now >= s->end && (was_paused || s->suspension.excused_ms > s->end);

	if (*s->g->stall.cause)
		return END_STALLED;
	if (has_passed_unseen)
		return END_LOST_IN_PAUSE;
	return END_CUT_OFF;
}

/* Does what the reasons of guard_end() demand: it sets the time of SIGKILL, and sends SIGTERM once. */
static void terminate(struct supervision *s, uint64_t now)
{
	unsigned denied = s->g->end.denied;
	bool was_told = s->is_told;

	s->is_told = true;
	if (!(denied & END_AWAITS_LAUNCHER))
		begin_grace(s, now);
	else if (denied & END_HAS_GRACE)
		kill_by(s, now);
	else
		kill_by(s, MIN(s->end, now + MAX(s->g->grace_ms, s->g->stop_grace_ms)));
	if (was_told || s->c->pid <= 0 || now >= MIN(s->end, s->kill_at))
		return;
	signal_command(s, SIGTERM);
	if (!s->is_stopped(s))
		signal_command(s, SIGCONT); /* a stopped process does not handle SIGTERM */
}

/* ---- pausing ---- */

/* Returns whether the deadline is near because the job was or is suspended, so that a renewal may soon follow. */
static bool awaits_renewal_after_suspension(struct supervision *s)
{
	if (suspension_patience_is_over(&s->suspension))
		return false;
	return s->is_paused || suspension_excuses(&s->suspension) || s->is_stopped(s);
}

/* Returns whether the process tree must be paused, and not terminated, because the deadline is near. A command
 * that was sent SIGTERM before a stall gets its grace time instead. `stall.pauses` records that a stall is the cause,
 * because such a pause has a longer limit than one after a suspension. */
static bool must_pause(struct supervision *s, uint64_t now)
{
	struct stall *stall = &s->g->stall;

	if (!is_near(s, now) || s->g->end.denied & END_MAY_PAUSE)
		return false;
	if (stall->is_throttle) {
		stall_note_throttle(stall, s->suspension.total_ms);
		return true;
	}
	if (s->g->always_pauses)
		return !s->g->is_final;
	if (stall_is_hopeless(stall, s->suspension.total_ms) || s->g->is_final)
		return false;
	if (!stall->pauses && awaits_renewal_after_suspension(s))
		return true;
	stall->pauses = !s->has_sigterm && stall_try_pause(stall, &paused);
	return stall->pauses;
}

static uint64_t watched_pauses_at(const struct supervision *s)
{
	return s->end + s->fence_ms;
}

static void show_pause(struct supervision *s, bool is_paused)
{
	if (s->show_pause)
		s->show_pause(s, is_paused);
}

static void pause_watched(struct supervision *s)
{
	show_pause(s, true);
	process_pause(&paused, s->watched);
}

/* Stops the processes that still run. A watched program is left to the fence at first. It is paused from here a little
 * later, because the fence may be frozen with its job. */
static void pause_program(struct supervision *s, uint64_t now)
{
	if (!s->watched)
		process_pause_own(&paused);
	else if (now >= watched_pauses_at(s))
		pause_watched(s);
}

/* Ends a pause, if there was one. A program that is about to be killed stays stopped. */
static void continue_program(struct supervision *s, uint64_t now)
{
	bool goes_on = !is_near(s, now) && now < s->kill_at && !s->g->end.reason;
	bool may_run = now < MIN(s->end, s->kill_at) && !(s->g->end.denied & END_HAS_GRACE);

	stall_end_pause(&s->g->stall, goes_on);
	s->suspension.total_ms = 0;
	if (may_run)
		process_continue_all(&paused);
	if (!paused.len)
		show_pause(s, false);
}

/* ---- time ---- */

static uint64_t next_look_in_pause(const struct supervision *s, uint64_t now)
{
	uint64_t at = now + (paused.has_stopped ? PAUSED_LOOK_MS : SUSPENSION_LOOK_MS);

	if (now < watched_pauses_at(s))
		return MIN(at, watched_pauses_at(s));
	return at;
}

/* Returns when the deadline requires the next look. */
static uint64_t next_look(const struct supervision *s, uint64_t now)
{
	if (s->is_paused)
		return next_look_in_pause(s, now);
	if (s->g->end.denied & END_MAY_PAUSE || s->end == GUARD_NO_END)
		return s->end;
	return s->end - s->g->grace_ms;
}

/* Returns whether the program has a launcher that has run for at least `age_ms`. */
static bool has_launcher(const struct supervision *s, uint64_t age_ms)
{
	struct launchers found = { 0 };

	if (s->watched && s->is_ordered)
		return launcher_is_below(s->watched->pid);
	if (s->watched)
		launchers_note(proc_pid_of(s->c->pid), &found);
	else
		process_tree_visit(launchers_note, &found);
	return found.has_any && found.age_ms >= age_ms;
}

/* Kills the program, or gives it another grace time if it has a launcher, whose tasks would survive the kill. A guard's
 * command that is no launcher is killed all the same, so that the guard then tells the launcher to end. A launcher that
 * has started after the SIGTERM does not count, because nothing has told it to end. */
static void end_grace(struct supervision *s, uint64_t now)
{
	bool waits = now < s->kill_at && has_launcher(s, now - s->grace_at);

	if (!waits) {
		s->grace_end = GUARD_NO_END;
		kill_by(s, now);
		return;
	}
	bool is_first_grace = s->grace_end == s->grace_at + s->g->stop_grace_ms;

	if (is_first_grace && !s->is_ordered)
		print_error("paxctl: waiting for a launcher such as srun to end; --grace limits this wait\n");
	s->grace_end = now + s->g->stop_grace_ms;
	if (!s->watched && s->c->pid > 0 && !launcher_is(proc_pid_of(s->c->pid)))
		signal_command(s, SIGKILL);
}

/* Sends SIGKILL to the program, and returns when to repeat that. */
static uint64_t kill_program(struct supervision *s, uint64_t now)
{
	signal_command(s, SIGKILL);
	if (!s->watched)
		process_tree_signal(SIGKILL);
	if (!s->killed_at)
		s->killed_at = now;
	return now + MIN(now - s->killed_at + KILL_AGAIN_MS, KILL_AGAIN_MAX_MS);
}

uint64_t supervision_look(struct supervision *s, bool waits)
{
	s->g->wake_ms = GUARD_NO_END;
	uint64_t end = s->g->must_end(s->g), now = guard_now_ms();
	bool was_told = s->is_told, was_paused = s->is_paused;
	bool is_settled = was_told && s->g->end.denied & END_MAY_PAUSE; /* no renewal can save the command */

	s->end = is_settled ? MIN(s->end, end) : end;
	suspension_look(&s->suspension, now, s->end, waits);
	s->is_paused = must_pause(s, now);
	now = guard_now_ms(); /* the search for launchers may have blocked */
	if (s->is_paused)
		pause_program(s, now);
	else
		continue_program(s, now);
	if (!s->is_paused && is_near(s, now) && !is_settled)
		guard_end(s->g, reason_of_deadline(s, now, was_paused));
	if (!s->is_paused && s->g->end.reason)
		terminate(s, now);
	bool was_just_told = s->is_told && !was_told;

	if (was_just_told && s->c->pid == 0 && now < s->kill_at)
		return now; /* The caller sends SIGTERM to the command's remaining descendants. */
	if (now >= s->grace_end)
		end_grace(s, now);
	if (now >= s->kill_at)
		return kill_program(s, now);
	return MIN(MIN(s->kill_at, s->grace_end), MIN(next_look(s, now), s->g->wake_ms));
}

void supervision_take_order(struct supervision *s)
{
	uint64_t now = guard_now_ms();

	s->is_ordered = true;
	s->g->stop_grace_ms = DEFAULT_GRACE_MS;
	s->g->launcher_ms = LAUNCHER_MS;
	begin_grace(s, now);
	s->grace_end = MIN(s->grace_end, now + DEFAULT_GRACE_MS);
}

/* The processes get SIGKILL at once if they are paused or their time is over, because they must not run, even to handle
 * SIGTERM. The deadline is read again, because the job may have been suspended since the last look. */
void supervision_end_rest(struct supervision *s)
{
	bool is_late = s->killed_at || s->g->end.denied & END_HAS_GRACE || s->g->must_end(s->g) <= guard_now_ms();

	s->rest_ends = true;
	process_tree_signal(s->is_paused || is_late ? SIGKILL : SIGTERM);
	if (!s->is_told)
		begin_grace(s, guard_now_ms());
}

bool supervision_has_stopped(void)
{
	return paused.has_stopped;
}

void supervision_finish(bool has_ended)
{
	if (has_ended)
		process_kill_paused(&doomed, doomed_launchers);
	process_continue_all(&paused);
}
