/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/keeper/fence_process.h"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "lib/process/fork.h"
#include "lib/process/process_role.h"
#include "shm/segment.h"
#include "shm/sys.h"
#include "tools/common/resident.h"
#include "tools/paxshmd/common/log.h"
#include "tools/paxshmd/common/process_title.h"
#include "tools/paxshmd/common/segments.h"
#include "tools/paxshmd/keeper/capabilities.h"
#include "tools/paxshmd/keeper/fence.h"

#define RESTART_MS 100 /* between the starts of fences that fail at once */
#define EXIT_MS 100    /* the keeper's wait for a fence that has nothing left to do */

enum { KEEPER_FD = STDERR_FILENO + 1, TABLES_FD, ARENA_FD, ROLES_FD };

/* The fence leaves the job's session and blocks all signals, because it must outlast the programs. */
[[noreturn]] static void become_fence(int keeper_fd, const int *segments, struct fence_task task)
{
	int fds[] = { [STDIN_FILENO] = FD_NULL,
		      [STDOUT_FILENO] = FD_NULL,
		      [STDERR_FILENO] = STDERR_FILENO,
		      [KEEPER_FD] = keeper_fd,
		      [TABLES_FD] = segments[AGENT_SEGMENT_TABLES],
		      [ARENA_FD] = segments[AGENT_SEGMENT_ARENA],
		      [ROLES_FD] = segments[AGENT_SEGMENT_ROLES] };
	struct segment tables, roles;
	sigset_t all;

	prctl(PR_SET_NAME, ROLE_FENCE);
	process_title_set(ROLE_FENCE);
	log_begin("fence");
	setsid();
	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, NULL);
	signal(SIGCHLD, SIG_IGN);
	capabilities_use_kill();
	if (!fork_keep_fds(fds, ARRAY_LEN(fds)) || segment_map(&tables, TABLES_FD, false, false) ||
	    segment_map(&task.arena, ARENA_FD, false, false) || segment_map(&roles, ROLES_FD, true, false))
		_exit(EXIT_FAILURE);
	small_file_pin_proc();
	resident_begin();
	task.tables = tables.at;
	task.shared = roles.at;
	fence_run(&task);
	_exit(EXIT_SUCCESS);
}

static void reap(struct fence_process *f, int wait_ms)
{
	if (f->pid && poll(&(struct pollfd){ .fd = f->fd, .events = POLLIN }, 1, wait_ms) == 1) {
		waitpid(f->pid, NULL, 0);
		close(f->fd);
		f->pid = 0;
	}
}

void fence_process_start(struct fence_process *f, const int *segments)
{
	reap(f, 0);
	if (f->pid)
		return;
	struct fence_task task = { .keeper_fd = KEEPER_FD, .keepers_parent = getppid() };

	if (f->started_ns)
		log_peer_once("fence", sys_now_ns(), LOG_ERR, "event=fence.restarted");
	if (sys_now_ns() < f->started_ns + RESTART_MS * NS_PER_MS)
		poll(NULL, 0, RESTART_MS);
	f->started_ns = sys_now_ns();
	pid_t pid = fork_with_socket(FORK_SURVIVES, SOCK_STREAM, &f->fd);

	if (pid == 0)
		become_fence(f->fd, segments, task);
	f->pid = MAX(pid, 0);
}

void fence_process_leave(struct fence_process *f)
{
	if (f->pid)
		shutdown(f->fd, SHUT_WR);
	reap(f, EXIT_MS);
	if (f->pid)
		close(f->fd);
	*f = (struct fence_process){ 0 };
}
