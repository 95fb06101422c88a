/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/disk/era_file_writer.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/process/fork.h"
#include "tools/paxshmd/common/files.h"
#include "tools/paxshmd/disk/founding_mark.h"
#include "tools/paxshmd/common/log.h"

static void log_unreadable(const char *path, int error)
{
	if (error == -EXDEV)
		log_line(LOG_ERR,
			 "event=record.voters file=%s text=\"an earlier version wrote this era file under another list "
			 "of voters: this voter does not vote until all voters are connected. Start paxshmd with the "
			 "earlier list, and change the list once the cluster grants locks\"",
			 log_quote(path));
	else if (error == -EBADMSG)
		log_line(LOG_ERR,
			 "event=record.unreadable file=%s text=\"this era file has no valid entry for this host: it "
			 "cannot vote until all other voters are connected, and will then rewrite the file\"",
			 log_quote(path));
	else
		log_line(LOG_ERR,
			 "event=record.unreadable file=%s error=%s text=\"cannot read the era file: give a --state "
			 "that this user may read and write\"",
			 log_quote(path), log_quote(strerror(-error)));
}

/* The configuration lists the desired voters; a host with an era file may still be a voter. */
static bool may_be_voter(const struct era_file_writer *s, const struct config *c)
{
	return c->hosts[c->self].role == HOST_VOTER || !access(s->path, F_OK);
}

struct agent_era_file era_file_writer_begin(struct era_file_writer *s, const struct config *c, bool is_new,
					    uint64_t boot_ns)
{
	struct agent_era_file ret = { 0 };
	char mark[PATH_MAX], why[CONFIG_WHY];
	struct era_entry found;
	int rc;

	s->fd = -1;
	s->path[0] = '\0';
	if (c->single || !c->state[0] || era_file_begin(c, &s->record, s->path) || !may_be_voter(s, c)) {
		s->path[0] = '\0';
		return ret;
	}
	s->config = c;
	ret.kept = true;
	ret.is_in_memory = files_are_in_memory(c->state);
	if (is_new && ret.is_in_memory)
		log_line(LOG_WARNING, "event=record.in_memory directory=%s text=\"" ERA_FILE_IN_MEMORY "\"",
			 log_quote(c->state));
	ret.is_marked = founding_mark_find(c, mark, why) != 0;
	ret.gone_ns = ret.is_marked ? boot_ns : 0;
	rc = era_file_read(s->path, &s->record, &found);
	ret.is_hidden = rc < 0;
	if (is_new && rc < 0)
		log_unreadable(s->path, rc);
	if (!is_new || rc <= 0)
		return ret;
	ret.exists = true;
	ret.era = found.era;
	ret.history = found.history;
	ret.voters = found.voters;
	ret.is_current = found.boot && found.boot == s->record.boot;
	/* gone_ns is the time since which no earlier agent state of this voter has run. A state writes the file before
	 * it votes. So if this machine wrote the file in an earlier boot, none has voted since this boot began, at time
	 * 0. Otherwise, as when the file comes from another machine, one may have voted until now. */
	ret.gone_ns =
		found.boot && !ret.is_current && found.machine && found.machine == s->record.machine ? 0 : boot_ns;
	return ret;
}

/* The servers of an open cluster keep their era files in a home directory, which may have no flock(2). There the writer
 * takes no lock, but is killed when its agent dies, so it cannot overwrite what a later agent has written. */
static int write_entry(const struct era_file_writer *s, pid_t agent)
{
	int rc = era_file_write(s->path, &s->record);

	if (rc != -ENOLCK || !s->config->is_open || !fork_end_with(agent, SIGKILL))
		return rc;
	return era_file_write_unlocked(s->path, &s->record);
}

/* Writes the founding mark if it is missing, and then the era file. The mark keeps --bootstrap from creating a second
 * cluster here, even in an earlier version that knows no era file. */
static int write_all(const struct era_file_writer *s, pid_t agent)
{
	char mark[PATH_MAX], why[CONFIG_WHY];
	int marked = founding_mark_find(s->config, mark, why);

	if (!marked)
		marked = founding_mark_make(s->config, mark, why);
	return marked < 0 ? marked : write_entry(s, agent);
}

/* Runs in the child. It first closes the agent's descriptors, or sockets and file locks would stay open as long as the
 * disk hangs. */
static void write_and_exit(const struct era_file_writer *s, int answer, pid_t agent)
{
	int rc;

	if (!fork_keep_fds(&answer, 1))
		_exit(1);
	rc = write_all(s, agent);
	_exit(write(0, &rc, sizeof(rc)) != sizeof(rc));
}

int era_file_writer_write(struct era_file_writer *s, uint32_t era, uint64_t history, const struct voter_list *voters)
{
	pid_t agent = getpid();

	ASSERT(s->fd < 0 && s->path[0]);
	s->record.era = era;
	s->record.history = history;
	s->record.voters = *voters;
	s->child = fork_with_socket(FORK_SURVIVES, SOCK_STREAM | SOCK_NONBLOCK, &s->fd);
	if (s->child == 0)
		write_and_exit(s, s->fd, agent);
	return s->child < 0 ? s->child : 0;
}

int era_file_writer_fd(const struct era_file_writer *s)
{
	return s->fd;
}

int era_file_writer_finish(struct era_file_writer *s)
{
	int rc;
	bool is_answered = read(s->fd, &rc, sizeof(rc)) == sizeof(rc);

	if (!is_answered)
		rc = -EIO; /* the child was killed */
	close(s->fd);
	s->fd = -1;
	waitpid(s->child, NULL, is_answered ? 0 : WNOHANG); /* a child that has answered exits at once */
	if (rc)
		log_line(LOG_ERR,
			 "event=record.failed file=%s error=%s text=\"cannot write the era file: this voter keeps its "
			 "vote, but cannot help to recover from a power cut until the file is writable; trying again\"",
			 log_quote(s->path), log_quote(strerror(-rc)));
	return rc;
}
