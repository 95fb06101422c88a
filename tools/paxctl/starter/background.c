/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/starter/background.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/lease_times.h"
#include "lib/base/print.h"
#include "lib/private.h"
#include "lib/process/fork.h"
#include "lib/process/process_role.h"
#include "tools/paxctl/common/signals.h"
#include "tools/paxctl/starter/client.h"
#include "tools/paxctl/starter/run_name.h"
#include "tools/paxctl/supervise/foreground.h"

#define TELL_FD 3
#define ONLY_FD 4 /* the file of output_path(); its flock() allows one guard per name, user and host */
#define LIFELINE_FD 5

const char *background_output(const struct background *b, paxshm_session *s, const char *key,
			      char path[OUTPUT_PATH_MAX])
{
	struct paxshm_status st = PAXSHM_INIT(st);

	if (b->output)
		return b->output;
	(void)!paxshm_status(s, 0, &st);
	return output_path(&st, key, strlen(key), path);
}

/* Builds the request with which another host can start the program. The caller adds the key and the paths. */
static struct starter_request request_for(const struct background *b)
{
	return (struct starter_request){
		.kind = STARTER_START,
		.job = b->job && *b->job ? b->job : NULL,
		.restart = b->restart,
		.grace_ms = b->grace_ms,
		.argv = b->argv,
		.envp = b->sends_environment ? environ : NULL,
		.inherited = inherited_read(),
	};
}

/* ---- in the new process ---- */

struct files {
	int out, tell, only;
};

/* Removes the output file if it is empty. */
static void tidy_up(const char *own)
{
	struct stat st;

	if (fstat(ONLY_FD, &st) == 0 && st.st_size == 0)
		unlink(own);
}

[[noreturn]] static void background_main(const struct background *b, const struct files *files, const char *own,
					 const char *key, uint64_t deadline_ns)
{
	struct common common = *b->common;
	struct lock_options options = { .common = &common,
					.is_name = true,
					.restart = b->restart,
					.key = key,
					.argv = b->argv,
					.how = PAXSHM_INIT(options.how),
					.grace_ms = b->grace_ms,
					.grace_given = b->grace_ms != DEFAULT_GRACE_MS };
	struct run_caller caller = { .tell = TELL_FD,
				     .own_output = !b->output,
				     .role = SESSION_IS_ENSURED | (b->is_by_starter ? SESSION_IS_BY_STARTER : 0),
				     .lifeline = b->lifeline ? LIFELINE_FD : 0,
				     .recruited_for = b->recruited_for };
	int fds[] = { FD_NULL,
		      files->out,
		      files->out,
		      [TELL_FD] = files->tell,
		      [ONLY_FD] = files->only,
		      [LIFELINE_FD] = b->lifeline ? b->lifeline : FD_NULL };

	setsid();
	signals_forget_caller();
	if (!fork_keep_fds(fds, ARRAY_LEN(fds)))
		_exit(EXIT_OS);
	pass_socket_on(&common);
	int32_t rc = start_paths_init(&caller.paths, b->directory, b->output);
	if (rc < 0) {
		(void)!write(TELL_FD, &rc, sizeof(rc));
		tidy_up(own);
		_exit(EXIT_NOT_RUN);
	}
	struct starter_request request = request_for(b);

	/* The strings are copied, because the guard overwrites its command line. */
	request.job = request.job ? strdup(request.job) : NULL;
	request.output = b->output && *b->output == '/' ? strdup(b->output) : caller.paths.output;
	request.directory = caller.paths.directory;
	caller.request = b->restart && request.directory ? &request : NULL;
	if (b->recruited_for && !caller.request) /* the directory was removed just now */
		_exit(EXIT_NOT_RUN);
	options.how.flags = b->recruited_for ? 0 : PAXSHM_NOWAIT;
	options.how.deadline_ns = deadline_ns;
	int status = run_name(&options, &caller, b->last_argument);
	tidy_up(own);
	exit_like(status);
}

/* ---- in the caller ---- */

static int opened(int fd, const char *path)
{
	if (fd >= 0)
		return fd;
	print_error("paxctl: cannot write to %s: %s; --output names another file\n", path, strerror(errno));
	exit(EXIT_OS);
}

static int open_own(const char *path)
{
	int fd = output_open(path);

	if (fd < 0)
		errno = -fd;
	return opened(fd, path);
}

/* Returns the guard's answer (struct run_caller), 0 if the program was executed, or -ETIMEDOUT. */
static int hear(int fd, uint64_t deadline_ns)
{
	int32_t word = 0;

	for (;;) {
		uint64_t now_ns = paxshm_deadline_ms(0);
		uint64_t left_ms = deadline_ns > now_ns ? (deadline_ns - now_ns) / 1000000 + 1 : 0;
		int n = poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1,
			     !deadline_ns || left_ms > INT_MAX ? -1 : (int)left_ms);

		if (n > 0)
			return read(fd, &word, sizeof(word)) == sizeof(word) ? word : 0;
		if (n == 0)
			return -ETIMEDOUT;
	}
}

static int start(const struct background *b, struct files *f, const char *own, const char *key, uint64_t deadline_ns)
{
	fflush(NULL);
	pid_t pid = fork_with_socket(FORK_SURVIVES, SOCK_STREAM, &f->tell);

	if (pid < 0)
		return pid;
	if (pid == 0) {
		/* The new process is independent of the caller's program from its first instruction. */
		prctl(PR_SET_NAME, ROLE_ENSURE_FRONT);
		pid = fork_child(FORK_SURVIVES); /* double fork, so that the caller need not reap it */
		if (pid == 0)
			background_main(b, f, own, key, deadline_ns);
		if (pid < 0)
			(void)!write(f->tell, &(int32_t){ pid }, sizeof(int32_t));
		_exit(0);
	}
	(void)wait_for_child(pid);
	int rc = hear(f->tell, deadline_ns);

	close(f->tell);
	return rc;
}

int background_start(const struct background *b, paxshm_session *s, const char *key, uint64_t deadline_ns)
{
	struct background without = *b;
	struct files f = { 0 };
	char own[OUTPUT_PATH_MAX];

	if (getpid() == 1) {
		print_error("paxctl: this is the first process of its container, so the program would end with it: "
			    "use paxctl run\n");
		exit(EXIT_USAGE);
	}
	without.output = NULL;
	background_output(&without, s, key, own);
	f.only = open_own(own);
	f.out = b->output ? opened(open(b->output, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0666), b->output)
			  : open_own(own);
	int rc = flock(f.only, LOCK_EX | LOCK_NB) < 0 ? -EBUSY : start(b, &f, own, key, deadline_ns);
	close(f.out);
	close(f.only);
	return rc;
}

int background_start_on(const struct background *b, paxshm_session *s, const char *key, const char *host,
			uint64_t deadline_ns, struct starter_reply *reply)
{
	struct starter_request request = request_for(b);
	char *directory = start_paths_absolute(b->directory),
	     *output = b->output ? start_paths_absolute(b->output) : NULL;

	request.key = key;
	request.directory = directory;
	request.output = output;
	if (!directory || (b->output && !output))
		starter_reply_fail(reply, -errno, "working directory: %s", strerror(errno));
	else
		(void)starter_call(s, host, &request, deadline_ns, reply);
	free(directory);
	free(output);
	return reply->rc;
}
