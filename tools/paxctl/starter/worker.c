/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/starter/worker.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/process/find_program.h"
#include "lib/process/fork.h"
#include "tools/paxctl/common/signals.h"
#include "tools/paxctl/starter/start.h"
#include "tools/paxctl/starter/exec_proxy.h"

static int (*const handlers[STARTER_KINDS])(struct worker *w) = {
	[STARTER_START] = start_program,
	[STARTER_STAND_BY] = start_stand_by,
	[STARTER_EXEC] = exec_launch,
};

/* Replaces the environment by the caller's. The variables that select the agent keep the starter's values, because the
 * caller's apply to another host. */
static void take_environment(char **envp)
{
	static const char *const kept[] = { "PAXSHM_SOCKET", "PAXSHM_CLUSTER", "PAXSHM_SPACE" };
	const char *values[ARRAY_LEN(kept)];

	for (unsigned i = 0; i < ARRAY_LEN(kept); i++)
		values[i] = getenv(kept[i]);
	environ = envp;
	for (unsigned i = 0; i < ARRAY_LEN(kept); i++)
		if (values[i])
			setenv(kept[i], values[i], 1);
		else
			unsetenv(kept[i]);
}

/* Takes on the request's attributes, environment and directory, and checks that its program can be executed there. */
static int prepare(struct worker *w)
{
	const struct starter_request *request = &w->request;

	inherited_apply(&request->inherited);
	if (request->envp)
		take_environment(request->envp);
	if (request->directory && chdir(request->directory) < 0)
		return starter_reply_fail(&w->reply, -errno, "working directory %s on %s: %s", request->directory,
					  w->host, strerror(errno));
	if (request->directory)
		setenv("PWD", request->directory, 1);
	int rc = request->argv[0] ? find_command(request->argv[0], NULL) : 0;

	return rc ? starter_reply_fail(&w->reply, rc, "%s on %s: %s", request->argv[0], w->host, strerror(-rc)) : 0;
}

static int work(struct worker *w, char *bytes, size_t len)
{
	int rc = starter_request_decode(bytes, len, &w->request);

	if (rc == 0 && !handlers[w->request.kind])
		rc = -EPROTONOSUPPORT;
	if (rc == -EPROTONOSUPPORT)
		return starter_reply_fail(&w->reply, rc, "the starter on %s is too old for this request; restart it",
					  w->host);
	if (rc)
		return starter_reply_fail(&w->reply, rc, "the starter on %s cannot read the request: %s", w->host,
					  strerror(-rc));
	rc = try_session(&w->common, 0, 0, &w->s);
	if (rc)
		return starter_reply_fail(&w->reply, rc, "on %s: %s", w->host, paxshm_open_reason());
	rc = prepare(w);
	if (rc == 0)
		rc = handlers[w->request.kind](w);
	paxshm_close(w->s);
	return rc;
}

[[noreturn]] void worker_main(struct worker *w, const struct paxshm_message *message, int reply_fd, int lifeline_fd)
{
	char request[PAXSHM_MESSAGE_MAX], reply[PAXSHM_MESSAGE_MAX];
	int fds[] = { 0, 1, 2, [WORKER_REPLY_FD] = reply_fd, [WORKER_LIFELINE_FD] = lifeline_fd };

	signals_forget_caller();
	if (!fork_keep_fds(fds, ARRAY_LEN(fds)))
		_exit(EXIT_OS);
	memcpy(request, message->bytes, message->len);
	w->from = message->from;
	w->reply.rc = work(w, request, message->len);
	(void)!send(WORKER_REPLY_FD, reply, starter_reply_encode(&w->reply, reply), MSG_NOSIGNAL);
	_exit(0);
}
