/* SPDX-License-Identifier: Apache-2.0 */
/* server: how a server waits, uses the roster, talks to its user, and leaves. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <sys/signalfd.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "tools/paxshmd/common/files.h"
#include "tools/paxshmd/pool/roster_file.h"
#include "tools/paxshmd/serve/internal.h"

void server_tell(const struct serve *s, const char *format, ...)
{
	char line[2 * CONFIG_WHY];
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(line, sizeof(line), format, arguments);
	va_end(arguments);
	print_to(s->log.user, "paxctl: %s\n", line);
}

static int explain_keeper(struct serve *s)
{
	char why[CONFIG_WHY];
	int rc = keeper_child_failed(&s->keeper, why);

	because(s->why, rc, "%s (see %s)", why, s->log.path);
	return !s->is_listed && member_has_lost_id(&s->member) ? -EAGAIN : rc;
}

int server_wait(struct serve *s, int ms)
{
	struct pollfd p[] = { { .fd = s->signal_fd, .events = POLLIN }, { .fd = s->keeper.fd, .events = POLLIN } };
	struct signalfd_siginfo info;

	poll(p, ARRAY_LEN(p), ms);
	server_log_flush(&s->log);
	while (read(s->signal_fd, &info, sizeof(info)) == sizeof(info))
		if (info.ssi_signo != SIGHUP)
			return -EINTR;
	return p[1].revents ? explain_keeper(s) : 0;
}

bool server_ask_agent(struct serve *s, struct paxshm_status *ret)
{
	bool is_ready = keeper_child_is_ready(&s->keeper);

	*ret = (struct paxshm_status){ .size = sizeof(*ret) };
	if (s->keeper.session)
		paxshm_status(s->keeper.session, 0, ret);
	return is_ready;
}

int server_follow_roster(struct serve *s)
{
	int rc = member_follow(&s->member, s->why);

	if (rc == -ENOENT)
		because(s->why, rc, "%s was removed, so this server of %s has stopped", s->options.folder, s->name);
	return rc;
}

int server_change_roster(struct serve *s, struct roster *next)
{
	int rc = roster_file_write(s->options.folder, &s->member.join.roster, next, s->why);

	return rc ? rc : member_apply(&s->member, next, s->why);
}

int server_find_self(const struct serve *s, const struct roster *r)
{
	int own = roster_find(r, s->self.state);

	if (own < 0 || r->servers[own].pid != s->self.pid ||
	    memcmp(&r->servers[own].place, &s->self.place, sizeof(s->self.place)) != 0)
		return -1;
	return own;
}

static int report_end(const struct serve *s, char *why)
{
	struct roster before, next;
	int rc = roster_file_read(s->options.folder, &before, why), own = server_find_self(s, &before);

	if (own < 0 || before.generation < s->member.join.roster.generation)
		return rc == -ENOENT ? 0 : rc;
	next = before;
	next.servers[own].has_ended = true;
	return roster_file_write(s->options.folder, &before, &next, why);
}

void server_leave(struct serve *s)
{
	char why[CONFIG_WHY];
	int rc = 0;

	starter_guard_stop(&s->starter);
	keeper_child_stop(&s->keeper);
	server_log_flush(&s->log);
	while (s->is_listed && (rc = report_end(s, why)) == -EEXIST)
		;
	if (rc)
		server_tell(s, "warning: only %s can continue this server, because its end could not be recorded: %s",
			    s->self.host, why);
	s->is_listed = false;
	fd_close(&s->listen_fd);
}
