/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "bench/harness/sandbox.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <net/if.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench/harness/process.h"
#include "lib/base/base.h"
#include "lib/process/fork.h"
#include "lib/process/spawn.h"

#define ACCOUNT "1000"
#define DATA "/run/data"
#define SYNC_THREADS 32u

static bool enter_namespaces(void)
{
	char users[32], groups[32];

	snprintf(users, sizeof(users), ACCOUNT " %u 1", geteuid());
	snprintf(groups, sizeof(groups), ACCOUNT " %u 1", getegid());
	return unshare(CLONE_NEWUSER | CLONE_NEWNS | CLONE_NEWPID | CLONE_NEWNET) == 0 &&
	       process_write_file("/proc/self/setgroups", "deny") && process_write_file("/proc/self/uid_map", users) &&
	       process_write_file("/proc/self/gid_map", groups);
}

static bool mount_memory(const char *at)
{
	return (mkdir(at, 0755) == 0 || errno == EEXIST) && mount("tmpfs", at, "tmpfs", 0, "mode=755") == 0;
}

/* The new /run also hides the agent of a site. The home is no mount of its own, which would look like a container's. */
static bool make_files(void)
{
	return mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL) == 0 && mount_memory("/run") &&
	       mount_memory("/run/home") && mount_memory(DATA) && mkdir(SANDBOX_HOME, 0700) == 0 &&
	       mkdir(SANDBOX_TMPDIR, 0700) == 0 && chdir(DATA) == 0 &&
	       process_write_file("/run/passwd", "bench:x:" ACCOUNT ":" ACCOUNT "::" SANDBOX_HOME ":/bin/sh\n") &&
	       mount("/run/passwd", "/etc/passwd", NULL, MS_BIND, NULL) == 0;
}

static bool start_loopback(void)
{
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return false;
	bool is_up = ioctl(fd, SIOCSIFFLAGS, &(struct ifreq){ .ifr_name = "lo", .ifr_flags = IFF_UP }) == 0;

	close(fd);
	return is_up;
}

/* Returns the errno with which the child has exited. */
static int error_of(pid_t child)
{
	int status = child < 0 ? child : wait_for_child(child);

	if (status < 0)
		return -status;
	return WIFEXITED(status) ? WEXITSTATUS(status) : ECHILD;
}

/* Only the children of the process that calls unshare(2) are in its PID namespace, so this forks twice. */
int sandbox_run(void (*function)(void *context), void *context)
{
	pid_t outer = fork_child(SIGKILL);

	if (outer)
		return -error_of(outer);
	if (!enter_namespaces())
		_exit(errno);
	pid_t first = fork_child(FORK_SURVIVES);

	if (first)
		_exit(error_of(first));
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (!make_files() || !start_loopback())
		_exit(errno);
	function(context);
	_exit(0);
}

/* ---- slow syncs: the kernel hands each to a thread of this process, so the programs run unchanged ---- */

static _Atomic unsigned syncs;

unsigned sandbox_syncs(void)
{
	return syncs;
}

#ifdef SECCOMP_RET_USER_NOTIF
static int listener;
static unsigned sync_ms;

static void *answer_syncs(void *)
{
	for (;;) {
		struct seccomp_notif call = { 0 };

		if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) < 0)
			continue; /* The caller was interrupted or killed. */
		syncs++;
		usleep(sync_ms * 1000);
		ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &(struct seccomp_notif_resp){ .id = call.id });
	}
	return NULL;
}

int sandbox_delay_syncs(unsigned ms)
{
	struct sock_filter steps[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 3, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 2, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_syncfs, 1, 0),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
	};
	struct sock_fprog filter = { .len = ARRAY_LEN(steps), .filter = steps };
	pthread_t thread;
	int error = 0;

	sync_ms = ms;
	listener = (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &filter);
	if (listener < 0)
		return -errno;
	for (unsigned i = 0; i < SYNC_THREADS && !error; i++)
		error = pthread_create(&thread, NULL, answer_syncs, NULL);
	return -error;
}
#else
int sandbox_delay_syncs(unsigned)
{
	return -ENOSYS;
}
#endif
