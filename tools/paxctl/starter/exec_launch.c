/* SPDX-License-Identifier: Apache-2.0 */
/* exec_launch: a starter's worker runs "paxctl run KEY -- paxctl exec --relay -- CMD". */
#define _GNU_SOURCE
#include "tools/paxctl/starter/exec_proxy.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/job/advice.h"
#include "lib/process/fork.h"
#include "tools/paxctl/common/signals.h"

#define LOOK_MS 50 /* how often the worker looks whether paxctl run has failed */
#define OWN_PROGRAM "/proc/self/exe"

/* Returns the path of paxctl. The resolved path is preferred, so that ps(1) shows "paxctl". It no longer resolves after
 * an upgrade has replaced the file. */
static const char *own_program(char path[PATH_MAX])
{
	return realpath(OWN_PROGRAM, path) ? path : OWN_PROGRAM;
}

[[noreturn]] static void become_run(const struct starter_request *request, int log)
{
	char path[PATH_MAX];
	const char *paxctl = own_program(path);
	const char *before[] = { "paxctl", "run", "-n", request->key, "--", paxctl, "exec", "--relay", "--" };
	size_t n = 0;

	while (request->argv[n])
		n++;
	const char **argv = calloc(ARRAY_LEN(before) + n + 1, sizeof(*argv));

	if (fork_set_stdio(FD_NULL, log, log) && argv && fcntl(WORKER_LIFELINE_FD, F_SETFD, 0) == 0) {
		memcpy(argv, before, sizeof(before));
		memcpy(argv + ARRAY_LEN(before), request->argv, n * sizeof(*argv));
		setsid();
		signals_restore();
		errno = -exec_program(paxctl, argv);
	}
	print_error("%s: %s\n", paxctl, strerror(errno));
	_exit(EXIT_OS);
}

/* Fails the request, with the first line that paxctl run or the proxy has printed as the explanation. */
static int refuse(struct worker *w, int log)
{
	char line[512] = "";
	const char *prefix = "paxctl: ";

	(void)!pread(log, line, sizeof(line) - 1, 0);
	line[strcspn(line, "\n")] = '\0';
	return starter_reply_fail(&w->reply, -EIO, "cannot start the command on %s: %s", w->host,
				  strncmp(line, prefix, strlen(prefix)) == 0 ? line + strlen(prefix) : line);
}

static int await_proxy(struct worker *w, pid_t run, int log)
{
	struct paxshm_name_info proxy = PAXSHM_INIT(proxy);
	struct paxshm_find how = PAXSHM_INIT(how);
	int rc;

	how.flags = PAXSHM_FIND_READY;
	do {
		if (waitpid(run, NULL, WNOHANG) != 0)
			return refuse(w, log);
		how.deadline_ns = paxshm_deadline_ms(LOOK_MS);
		rc = paxshm_find(w->s, w->request.key, strlen(w->request.key), &how, &proxy);
	} while (rc == -ETIMEDOUT);
	return rc ? starter_reply_fail(&w->reply, rc, "on %s: %s", w->host, error_text(rc)) : 0;
}

int exec_launch(struct worker *w)
{
	if (!w->request.key || *w->request.key == '-' || !w->request.argv[0])
		return starter_reply_fail(&w->reply, -EINVAL, "the request has no valid key, or no command");
	int log = memfd_create("exec", MFD_CLOEXEC);
	pid_t run = log < 0 ? -errno : fork_child(FORK_SURVIVES);

	if (run == 0)
		become_run(&w->request, log);
	int rc = run > 0 ? await_proxy(w, run, log)
			 : starter_reply_fail(&w->reply, run, "cannot start a process on %s: %s", w->host,
					      advice_strerror(-run));

	if (log >= 0)
		close(log);
	return rc;
}
