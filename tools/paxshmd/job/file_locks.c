/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/job/file_locks.h"

#include <errno.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/job/advice.h"
#include "lib/paxshm.h"
#include "lib/process/find_program.h"
#include "lib/process/spawn.h"
#include "shm/sys.h"
#include "tools/paxshmd/common/files.h"
#include "tools/paxshmd/config/config.h"
#include "tools/paxshmd/job/clients.h"

#define REPEAT_NS (2 * NS_PER_S) /* for so long a failure is repeated, before the next attempt */
#define END_MS 8000
#define AGREEMENT "paxshm-files"

int file_locks_listen(struct file_locks *f, char *why)
{
	struct sockaddr_un at = { .sun_family = AF_UNIX };

	if (!*f->settings->files)
		return 0;
	snprintf(at.sun_path, sizeof(at.sun_path), "%s/" JOB_FILES_SOCKET, f->settings->names.directory);
	f->listen_fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (f->listen_fd < 0 || bind(f->listen_fd, (struct sockaddr *)&at, sizeof(at)) ||
	    listen(f->listen_fd, SOMAXCONN))
		return because(why, -errno, "cannot listen at %s: %s", at.sun_path, advice_strerror(errno));
	return 0;
}

int file_locks_fd(const struct file_locks *f)
{
	return f->member_fd >= 0 && !f->kind ? -1 : f->listen_fd;
}

static void fail(struct file_locks *f, const char *text)
{
	f->kind = "failed";
	f->failed_ns = sys_now_ns();
	snprintf(f->words, sizeof(f->words), "%s", text);
}

static paxshm_session *open_at(const char *socket, const char *space, uint32_t flags)
{
	struct paxshm_options options = { .size = sizeof(options), .flags = flags, .socket = socket, .space = space };
	paxshm_session *s = NULL;

	options.deadline_ns = paxshm_deadline_ms(END_MS);
	return paxshm_open(&s, &options) ? NULL : s;
}

/* Returns whether the job's other nodes have found the same cluster, as far as they have asked. With a home on each
 * node, or with paxshmd --single, they have not. The first node records its cluster in a value of the job. */
static bool all_nodes_agree(const struct file_locks *f, const char *place)
{
	char space[64], socket[JOB_SOCKET_BYTES] = "", of_job[JOB_SOCKET_BYTES];
	struct paxshm_acquire how = { .size = sizeof(how), .deadline_ns = paxshm_deadline_ms(END_MS) };
	struct paxshm_status here = PAXSHM_INIT(here);
	paxshm_lock_handle *l;
	uint64_t first = 0;

	sscanf(place, "%63s %107[^\n]", space, socket);
	job_names_socket(&f->settings->names, of_job);
	paxshm_session *files = open_at(*socket ? socket : "/run/paxshm/agent.sock", space, PAXSHM_LOOK);
	paxshm_session *job = open_at(of_job, "default", 0);
	bool agree = !paxshm_status(files, 0, &here) && here.history && !paxshm_lock_with(job, AGREEMENT, &how, NULL) &&
		     !paxshm_handle(job, AGREEMENT, &l) &&
		     paxshm_lock_init_value(l, &here.history, sizeof(first)) >= 0 &&
		     !paxshm_lock_value(l, &first, sizeof(first), &(size_t){ 0 }) && first == here.history;

	paxshm_close(job);
	paxshm_close(files);
	return agree;
}

static void announce(struct file_locks *f, const char *place)
{
	if (f->settings->nodes > 1 && !all_nodes_agree(f, place))
		return fail(f, "the job's nodes have not found the same pool or site; they must share ~/.paxshm");
	f->kind = "ready";
	f->failed_ns = 0;
	snprintf(f->words, sizeof(f->words), "%s", place);
}

static void start_member(struct file_locks *f)
{
	struct job_settings s = *f->settings;
	char program[PATH_MAX], lines[JOB_SETTINGS_BYTES];
	const char *const argv[] = { find_own_program("paxshmd", NULL, program), "--job", "--host", f->channel->node,
				     NULL };
	int ends[2];

	if (!strncmp(s.files, JOB_FILES_OF_SITE, strlen(JOB_FILES_OF_SITE)))
		return announce(f, s.files + strlen(JOB_FILES_OF_SITE));
	f->kind = NULL;
	f->input = (struct job_input){ 0 };
	if (*s.files != '/' || strlen(s.names.directory) + sizeof("/" JOB_FILES_DIRECTORY) > sizeof(s.names.directory))
		return fail(f, "HOME is not an absolute path, or it or --tmpdir is too long");
	strcpy(s.join, s.files);
	strcat(s.names.directory, "/" JOB_FILES_DIRECTORY);
	s.is_in_job |= s.nodes > 1;
	s.join_mode = JOIN_CREATES;
	s.has_bare_name = s.is_nested = s.is_default = true;
	s.awaits_place = s.nodes == 1; /* a task of a large array waits for its turn in a full pool */
	s.nodes = 1;
	s.locks = s.voters = *s.files = 0;
	s.is_patient = true;
	s.timeout_s = job_settings_timeout_s(&s);
	job_settings_format(&s, lines, sizeof(lines));
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends))
		return fail(f, advice_strerror(errno));
	f->member_fd = ends[0];
	f->member = spawn(&(struct spawn){ .argv = argv, .in = ends[1], .out = ends[1], .closes_others = true });
	close(ends[1]);
	(void)!write(f->member_fd, lines, strlen(lines));
}

static void read_member(struct file_locks *f)
{
	struct job_input *in = &f->input;
	ssize_t n = recv(f->member_fd, in->bytes + in->len, sizeof(in->bytes) - in->len, MSG_DONTWAIT);
	bool has_ended = n == 0 || (n < 0 && errno != EAGAIN);
	char text[JOB_LINE_MAX];
	struct job_line line;

	in->len += (size_t)MAX(n, 0);
	while (job_input_take(in, text, sizeof(text))) {
		if (!job_line_parse(text, &line) || job_line_is(&line, "ended"))
			continue;
		if (job_line_is(&line, "failed")) {
			fail(f, line.words);
		} else if (job_line_is(&line, "ready")) {
			snprintf(text, sizeof(text), "default %s/" JOB_FILES_DIRECTORY "/" JOB_SOCKET,
				 f->settings->names.directory);
			announce(f, text);
		} else { /* notices, and the report */
			channel_write(f->channel, job_line_is(&line, "acquires") ? "files" : line.kind, "%s",
				      line.words);
		}
	}
	if (!has_ended)
		return;
	if (!f->kind || strcmp(f->kind, "failed") != 0)
		fail(f, "the pool's agent has ended");
	fd_close(&f->member_fd);
	if (f->member > 0)
		waitpid(f->member, NULL, WNOHANG);
}

void file_locks_attend(struct file_locks *f)
{
	bool is_asked = poll(&(struct pollfd){ .fd = f->listen_fd, .events = POLLIN }, 1, 0) > 0;

	if (f->member_fd >= 0)
		read_member(f);
	else if (is_asked && (!f->kind || (f->failed_ns && sys_now_ns() > f->failed_ns + REPEAT_NS)))
		start_member(f);
	for (int fd; f->kind && (fd = clients_accept(f->listen_fd)) >= 0; close(fd))
		channel_write_to(f->channel, fd, f->kind, f->words);
}

void file_locks_end(struct file_locks *f, bool is_over)
{
	fd_close(&f->listen_fd);
	if (f->member_fd >= 0 && is_over)
		(void)!write(f->member_fd, JOB_CHANNEL_END "\n", strlen(JOB_CHANNEL_END "\n"));
	shutdown(f->member_fd, SHUT_WR);
	while (f->member_fd >= 0 && poll(&(struct pollfd){ .fd = f->member_fd, .events = POLLIN }, 1, END_MS) > 0)
		read_member(f);
}
