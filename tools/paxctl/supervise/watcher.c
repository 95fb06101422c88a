/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/supervise/watcher.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/compat.h"
#include "lib/base/print.h"
#include "lib/process/proc_pids.h"
#include "lib/process/process_role.h"
#include "tools/paxctl/common/capacity.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/common/print_name.h"
#include "tools/paxctl/supervise/guard.h"
#include "tools/paxctl/supervise/lease.h"
#include "tools/paxctl/supervise/pause.h"
#include "tools/paxctl/supervise/process_tree.h"
#include "tools/paxctl/supervise/resident.h"

#define GRACE_MS 2000u     /* from SIGTERM to SIGKILL */
#define AGAIN_MS 1000u     /* between two tries to register again */
#define KILL_AGAIN_MS 200u /* SIGKILL is repeated while the program hangs in the kernel */
/* A user namespace shows this uid for every user that it does not map, which may include the watcher's own. */
#define OVERFLOW_UID 65534u

struct watcher {
	const struct watcher_plan *plan;
	paxshm_session *s; /* NULL: the session has ended, and the name is lost */
	paxshm_lock_handle *name;
	uint64_t token;
	int listener;
	uid_t uid;           /* of this process, as the agent sees it */
	struct lease lease;  /* as last read */
	uint64_t kill_at_ms; /* SIGTERM was sent, and SIGKILL follows; 0: neither */
	struct pause pause;
	bool holds, has_stopped; /* the program must stay stopped; the watcher itself has stopped it */
};

/* ---- the socket through which paxctl unregister dismisses the watcher ---- */

/* Builds the abstract address of the watcher's socket. It contains a hash of the key, because one program may have
 * several names, and their tokens may be equal. */
static socklen_t dismissal_address(uint64_t history, const char *key, uint32_t pid, uint64_t token,
				   struct sockaddr_un *ret)
{
	uint64_t name = hash_bytes(history, key, strlen(key));

	*ret = (struct sockaddr_un){ .sun_family = AF_UNIX };
	int n = snprintf(ret->sun_path + 1, sizeof(ret->sun_path) - 1,
			 "paxshm-name/%016" PRIx64 "/%" PRIu32 "/%" PRIu64, name, pid, token);

	return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)n);
}

/* Returns the listening socket, or -1. Then paxctl unregister fails, but all else works. */
static int listen_for_dismissal(struct watcher *w)
{
	struct paxshm_status st = PAXSHM_INIT(st);
	struct paxshm_name_info name = PAXSHM_INIT(name); /* has the pid that others see */
	struct sockaddr_un at;

	if (paxshm_status(w->s, 0, &st) < 0 || name_look(w->s, w->plan->common->key, &name) < 0)
		return -1;
	w->uid = st.uid;
	socklen_t len = dismissal_address(st.history, w->plan->common->key, name.who.pid, w->token, &at);
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd < 0 || (bind(fd, (struct sockaddr *)&at, len) == 0 && listen(fd, 4) == 0))
		return fd;
	close(fd);
	return -1;
}

static bool is_dismissed(const struct watcher *w)
{
	int fd = w->listener < 0 ? -1 : accept4(w->listener, NULL, NULL, SOCK_CLOEXEC);
	struct ucred peer = { .uid = (uid_t)-1 };
	socklen_t len = sizeof(peer);

	if (fd < 0)
		return false;
	getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len);
	close(fd);
	if (peer.uid == OVERFLOW_UID && w->uid != OVERFLOW_UID)
		return false;
	return peer.uid == 0 || peer.uid == geteuid();
}

int watcher_dismiss(uint64_t history, const char *key, const struct paxshm_who *program)
{
	struct sockaddr_un at;
	socklen_t len = dismissal_address(history, key, program->pid, program->token, &at);
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return -errno;
	int rc = connect(fd, (struct sockaddr *)&at, len) == 0 ? 0 : -errno;
	close(fd);
	return rc == -ECONNREFUSED ? -ESRCH : rc;
}

/* ---- the name ---- */

static void lose(struct watcher *w)
{
	if (w->s)
		paxshm_close(w->s);
	if (w->listener >= 0)
		close(w->listener);
	w->s = NULL;
	w->listener = -1;
}

/* Registers the name in the open session. The program is adopted only after that: if the watcher were killed while it
 * is queued, its session would live on with the program, and get a name that no watcher keeps. */
static int take_name(struct watcher *w, uint64_t deadline_ns, struct paxshm_grant *grant)
{
	const char *key = w->plan->common->key;
	struct paxshm_acquire how = PAXSHM_INIT(how);
	struct paxshm_name_report report = PAXSHM_INIT(report);
	bool waits = deadline_ns > paxshm_deadline_ms(0);

	how.flags = waits ? 0 : PAXSHM_NOWAIT;
	how.no_quorum = waits ? PAXSHM_RETRY : PAXSHM_RETURN;
	how.deadline_ns = waits ? deadline_ns : 0;
	report.state = PAXSHM_NAME_READY;
	report.pid = (uint32_t)w->plan->pid;
	report.address = w->plan->address;
	int rc = paxshm_name_ref(w->s, key, strlen(key), &w->name);

	if (rc == 0)
		rc = paxshm_lock_acquire(w->name, &how, grant);
	if (rc == 0)
		rc = paxshm_adopt(w->s, w->plan->pidfd);
	if (rc == 0)
		rc = paxshm_name_report(w->name, &report, &w->token);
	if (rc == 0)
		w->listener = listen_for_dismissal(w);
	return rc;
}

/* Prints who holds the name. Without a quorum the holder is unknown, so it reports the missing quorum instead. Returns
 * the exit status. */
static int say_taken(const struct watcher *w, const char *text, struct paxshm_who holder, int rc)
{
	const char *key = w->plan->common->key, *begin = rc == -ETIMEDOUT ? "timed out: " : "";
	struct paxshm_status st = PAXSHM_INIT(st);

	if (paxshm_status(w->s, 0, &st) == 0 && !st.quorum)
		return fail_for_name(text, PAXSHM_NO_QUORUM);
	holder.size = sizeof(holder);
	if (rc == -ETIMEDOUT)
		(void)!paxshm_lookup(w->s, key, strlen(key), 0, &holder);
	if (holder.pid)
		print_error("paxctl: %s: %sthe name is taken by pid %u on %s\n", text, begin, holder.pid, holder.host);
	else if (holder.host[0])
		print_error("paxctl: %s: %sthe name is taken on %s\n", text, begin, holder.host);
	else
		print_error("paxctl: %s: %sthe name is taken\n", text, begin);
	return EXIT_CONFLICT;
}

static int say_refusal(const struct watcher *w, const struct paxshm_who *holder, int rc)
{
	const char *key = w->plan->common->key;
	char text[ESCAPED_MAX];

	escape_key(key, strlen(key), text);
	if (rc == -EBUSY || rc == -ETIMEDOUT)
		return say_taken(w, text, *holder, rc);
	if (rc != -ESRCH)
		return fail_for_name_room(w->s, text, rc);
	print_error("paxctl: %s: process %d has ended\n", text, (int)w->plan->pid);
	return EXIT_CONFLICT;
}

/* Tries to register the lost name again, for example after paxshmd has restarted without its state. The program still
 * runs, and the name may still be free. */
static void take_again(struct watcher *w)
{
	struct paxshm_grant grant = PAXSHM_INIT(grant);

	if (try_session(w->plan->common, 0, 0, &w->s) < 0)
		w->s = NULL;
	else if (take_name(w, 0, &grant) < 0)
		lose(w);
}

/* ---- the program ---- */

static void tell(const struct watcher *w, int sig)
{
	compat_pidfd_signal(w->plan->pidfd, w->plan->pid, sig);
}

static void continue_program(struct watcher *w)
{
	if (w->has_stopped)
		tell(w, SIGCONT);
	w->has_stopped = false;
}

static bool program_is_stopped(const struct watcher *w)
{
	return proc_self() == getpid() && process_is_stopped(w->plan->pid); /* /proc must use our PID namespace */
}

static void hold_program(struct watcher *w)
{
	if (program_is_stopped(w))
		return;
	tell(w, SIGSTOP);
	w->has_stopped = true;
}

static void end_program(struct watcher *w, uint64_t kill_at_ms)
{
	if (w->kill_at_ms)
		return;
	w->kill_at_ms = MAX(kill_at_ms, 1);
	if (guard_now_ms() >= kill_at_ms)
		return;
	tell(w, SIGTERM);
	if (!w->holds)
		tell(w, SIGCONT); /* a stopped process does not handle SIGTERM */
}

/* With --kill: ends the program in time, or holds it after a pause, as guard.c does. Returns when to look again. */
static uint64_t handle_lease(struct watcher *w)
{
	struct lease lease = w->lease;

	/* The name is checked after the lease is read, because a new lease of the host does not cover a name that was
	 * lost. */
	if (w->s && lease_read(w->s, &lease) == 0 && paxshm_lock_check(w->name) != -ESTALE)
		w->lease = lease;
	uint64_t now_ms = guard_now_ms(), end_ms = w->lease.end_ms;
	uint64_t grace_ms = lease_grace_ms(w->lease.length_ms, GRACE_MS);
	bool near = !w->s || now_ms + grace_ms >= end_ms;

	pause_look(&w->pause, now_ms, end_ms, w->has_stopped);
	w->holds = near && w->s && !w->kill_at_ms && !pause_patience_is_over(&w->pause) &&
		   (w->holds || pause_excuses(&w->pause) || program_is_stopped(w));
	if (w->holds) {
		hold_program(w);
		return now_ms + PAUSE_HOLD_LOOK_MS;
	}
	if (near) {
		end_program(w, MIN(end_ms, now_ms + grace_ms));
		w->kill_at_ms = MIN(w->kill_at_ms, MAX(end_ms, 1));
	}
	if (w->kill_at_ms && now_ms >= w->kill_at_ms) {
		tell(w, SIGKILL);
		return now_ms + KILL_AGAIN_MS;
	}
	continue_program(w);
	if (w->kill_at_ms)
		return w->kill_at_ms;
	return end_ms == NEVER ? now_ms + MAX(w->lease.length_ms / 4, 1) : end_ms - grace_ms;
}

/* Handles the session's events: the name was lost, or is being stopped. Returns false if the watcher must give the name
 * up and leave the program running, which happens without --kill when the job has ended. */
static bool take_events(struct watcher *w)
{
	struct paxshm_event event = PAXSHM_INIT(event);
	int rc = 0;

	while (w->s && (rc = paxshm_next_event(w->s, &event)) == 1)
		if (event.kind == PAXSHM_EVENT_WANTED && event.grant.flags & PAXSHM_STOP_JOB && !w->plan->kill)
			return false;
		else if (event.kind == PAXSHM_EVENT_WANTED)
			end_program(w, w->plan->kill ? guard_now_ms() + GRACE_MS : NEVER);
		else if (event.kind == PAXSHM_EVENT_LOST)
			lose(w);
	if (rc < 0)
		lose(w);
	return true;
}

/* Returns when to look again; NEVER: when something happens. */
static uint64_t handle_time(struct watcher *w)
{
	if (w->plan->kill) {
		uint64_t at_ms = handle_lease(w);

		return pause_plan(&w->pause, at_ms);
	}
	if (!w->s)
		take_again(w);
	return w->s ? NEVER : guard_now_ms() + AGAIN_MS;
}

/* Runs until the program or its job has ended, or until the watcher is dismissed. */
static void watch(struct watcher *w)
{
	for (;;) {
		uint64_t at_ms = handle_time(w), left_ms = at_ms - MIN(at_ms, guard_now_ms());
		struct pollfd fds[] = {
			{ .fd = w->plan->pidfd, .events = POLLIN },
			{ .fd = w->listener, .events = POLLIN },
			{ .fd = w->s ? paxshm_fd(w->s) : -1, .events = POLLIN },
		};

		poll(fds, ARRAY_LEN(fds), at_ms == NEVER ? -1 : (int)MIN(left_ms, 60000u));
		if (fds[0].revents || (fds[1].revents && is_dismissed(w)) || !take_events(w))
			return;
	}
}

/* Detaches from the caller: it drops the standard descriptors, on which the caller may wait for end of file, and the
 * working directory, which would prevent an unmount. */
static void go_to_background(void)
{
	int null = open("/dev/null", O_RDWR | O_CLOEXEC);

	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		dup2(null, fd);
	close(null);
	(void)!chdir("/");
	prctl(PR_SET_PDEATHSIG, 0);
	signal(SIGHUP, SIG_IGN); /* it has no terminal, and nothing to reload */
	signal(SIGALRM, SIG_IGN);
}

int watcher_main(const struct watcher_plan *plan, int ready)
{
	struct watcher w = { .plan = plan, .listener = -1, .lease = { .end_ms = NEVER, .length_ms = 2 * GRACE_MS } };
	struct paxshm_grant grant = PAXSHM_INIT(grant);

	setsid();
	prctl(PR_SET_NAME, ROLE_WATCHER); /* not "paxctl": see guard_rename() */
	w.s = open_session_until(plan->common, plan->deadline_ns ? PAXSHM_WAIT : PAXSHM_OPEN_RETURN, plan->deadline_ns);
	int rc = take_name(&w, plan->deadline_ns, &grant);
	if (rc < 0) {
		int status = say_refusal(&w, &grant.holder, rc);

		lose(&w);
		return status;
	}
	go_to_background();
	signal(SIGPIPE, SIG_IGN); /* if paxctl was killed, the name is registered all the same */
	(void)!write(ready, &w.token, sizeof(w.token));
	close(ready);
	if (plan->kill)
		resident_begin();
	watch(&w);
	continue_program(&w); /* the watcher may have been dismissed while it held the program */
	lose(&w);
	return 0;
}
