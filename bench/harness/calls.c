/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "bench/harness/calls.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/process/fork.h"

/* The traced process stores its phase in shared memory, and the tracer reads it after each stop. */
enum { BEFORE, COUNTED, AFTER };

[[noreturn]] static void traced(void *(*prepare)(const void *), void (*work)(void *), const void *with,
				volatile int *phase)
{
	void *prepared = prepare(with);
	if (!prepared)
		_exit(1);
	if (ptrace(PTRACE_TRACEME, 0, NULL, NULL) < 0)
		_exit(2);
	raise(SIGSTOP);
	*phase = COUNTED;
	work(prepared);
	*phase = AFTER;
	_exit(0);
}

/* Counts the ptrace stops during work(): two for each system call, or one for each instruction. */
static long count(pid_t pid, int request, const volatile int *phase, long most)
{
	int status, stop = request == PTRACE_SYSCALL ? SIGTRAP | 0x80 : SIGTRAP;
	long n = 0;

	while (*phase != AFTER) {
		if (n > most)
			return -ETIMEDOUT;
		if (ptrace(request, pid, NULL, NULL) < 0 || waitpid(pid, &status, 0) != pid || !WIFSTOPPED(status))
			return -ECHILD;
		n += *phase == COUNTED && WSTOPSIG(status) == stop;
	}
	return n;
}

static long run_traced(void *(*prepare)(const void *with), void (*work)(void *prepared), const void *with, int request,
		       long most)
{
	volatile int *phase = mmap(NULL, sizeof(*phase), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	long n = -ECHILD;
	int status;

	if (phase == MAP_FAILED)
		return -ECHILD;
	fflush(NULL);
	pid_t pid = fork_child(SIGKILL);
	if (pid == 0)
		traced(prepare, work, with, phase);
	if (pid > 0 && waitpid(pid, &status, 0) == pid) {
		if (!WIFSTOPPED(status)) /* the child has exited, and is reaped */
			n = WIFEXITED(status) && WEXITSTATUS(status) == 2 ? -EPERM : -ECHILD;
		else if (ptrace(PTRACE_SETOPTIONS, pid, NULL,
				(void *)(uintptr_t)(PTRACE_O_TRACESYSGOOD | PTRACE_O_EXITKILL)) < 0)
			n = -EPERM;
		else
			n = count(pid, request, phase, most);
		if (n != -ECHILD) /* after -ECHILD the pid may belong to another process */
			kill(pid, SIGKILL);
		waitpid(pid, NULL, 0);
	}
	munmap((void *)phase, sizeof(*phase));
	return n;
}

long calls_count(void *(*prepare)(const void *with), void (*work)(void *prepared), const void *with)
{
	long stops = run_traced(prepare, work, with, PTRACE_SYSCALL, LONG_MAX - 1);

	return stops < 0 ? stops : stops / 2;
}

long calls_steps(void *(*prepare)(const void *with), void (*work)(void *prepared), const void *with, long most)
{
	return run_traced(prepare, work, with, PTRACE_SINGLESTEP, most);
}
