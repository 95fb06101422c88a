/* SPDX-License-Identifier: Apache-2.0 */
/* open_files: asks a job's agent where the locks of files are taken (tools/paxshmd/job/file_locks.h). */
#define _GNU_SOURCE
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "lib/job/job_names.h"
#include "lib/open/open.h"
#include "lib/session/session.h"

#define LOOK_MS 20 /* paxshm_cancel() ends the wait within this time */

static int await(int fd, struct wait_limit limit)
{
	if (poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, limit.deadline_ns ? LOOK_MS : 1) < 0 &&
	    limit.interrupted)
		*limit.interrupted = true;
	return wait_limit_over(limit);
}

int open_ask_for_files(struct open_args *how, struct wait_limit limit, struct files_place *place)
{
	struct sockaddr_un at = { .sun_family = AF_UNIX };
	struct agent_output output = { .log = -1 };
	struct job_line line;
	int rc = 0, over = 0;

	if (!how->socket || !job_socket_random(how->socket))
		return 0;
	snprintf(at.sun_path, sizeof(at.sun_path), "%.*s/" JOB_FILES_SOCKET,
		 (int)(strrchr(how->socket, '/') - how->socket), how->socket);
	struct agent_child agent = { .channel = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0) };

	while ((rc = connect(agent.channel, (struct sockaddr *)&at, sizeof(at)) ? -errno : 0) == -EAGAIN && !over)
		over = await(-1, limit);
	while (rc == 0 && (rc = agent_child_read(&agent, &output, 0, &line)) == 0 && !over)
		over = await(agent.channel, limit);
	close(agent.channel);
	if (rc == -ENOENT) /* a pool, or paxctl job --private. Any other agent would refuse the key */
		return 0;
	if (rc == -EHOSTDOWN) {
		char why[OPEN_REASON_BYTES];

		strcpy(why, paxshm_open_reason());
		return open_refuse(
			rc, "the locks of files are shared among your jobs (unless paxctl job has --private), but %s",
			why);
	}
	if (rc <= 0)
		return over ? over : open_refuse(-ENOTCONN, "the job's agent has ended");
	*place->socket = '\0';
	sscanf(line.words, "%63s %107[^\n]", place->space, place->socket);
	how->socket = *place->socket ? place->socket : NULL;
	how->space = place->space;
	how->cluster = "";
	how->socket_inherited = how->searches_job = false;
	return 1;
}
