/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/job/channel.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/job/advice.h"
#include "tools/paxctl/job/process.h"

#define SPARE_DESCRIPTORS 16u
#define READS_MAX 1024u /* limit for consecutive reads, because a launcher or its descendant may write for ever */

/* ---- starting ---- */

static void close_reader(struct line_reader *r)
{
	if (r->fd >= 0)
		close(r->fd);
	r->fd = -1;
}

/* One socket is both input and output, which saves a descriptor for each host. */
static int start(struct launch *l, const char *command, bool is_agent)
{
	int pair[2], errors[2];

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0)
		return -errno;
	pid_t pid = pipe2(errors, O_CLOEXEC) < 0 ? -errno : 0;
	l->output.fd = pair[0];
	if (pid == 0) {
		l->errors.fd = errors[0];
		pid = process_start_launcher(command, is_agent, pair[1], errors[1]);
		close(errors[1]);
	}
	close(pair[1]);
	if (pid < 0) {
		close_reader(&l->output);
		close_reader(&l->errors);
		return pid;
	}
	l->pid = pid;
	fcntl(l->output.fd, F_SETFL, O_NONBLOCK);
	fcntl(l->errors.fd, F_SETFL, O_NONBLOCK);
	return 0;
}

static int add_launch(struct channel *c, const struct launcher *launcher)
{
	const char *host = launcher->per_host ? launcher->hosts.names[c->count] : NULL;
	struct launch *l = &c->launches[c->count];
	char *command = launcher_command(launcher, c->count);

	if (!command)
		return -ENOMEM;
	if (c->verbose)
		print_error("paxctl: %s\n", command);
	*l = (struct launch){ .host = host, .output.fd = -1, .errors.fd = -1 };
	int rc = start(l, command, launcher_is_direct(launcher, c->count));
	free(command);
	c->count += rc == 0;
	c->running += rc == 0;
	return rc;
}

bool channel_open(struct channel *c, const struct launcher *l)
{
	unsigned count = l->launches, descriptors = 2 * count + SPARE_DESCRIPTORS;

	if (!process_allow_descriptors(descriptors)) {
		print_error("paxctl: starting %u agents takes %u open files; raise the limit (ulimit -Hn)\n", count,
			    descriptors);
		return false;
	}
	c->input = open_memstream(&c->text, &c->len);
	c->launches = calloc(count, sizeof(*c->launches));
	c->polled = calloc(2 * count + 1, sizeof(*c->polled));

	int rc = c->input && c->launches && c->polled ? 0 : -ENOMEM;
	for (unsigned i = 0; rc == 0 && i < count; i++)
		rc = add_launch(c, l);
	if (rc < 0)
		print_error("paxctl: cannot start %s: %s\n", l->name, advice_strerror(-rc));
	return rc == 0;
}

void channel_release(struct channel *c)
{
	channel_close_input(c);
	for (unsigned i = 0; i < c->count; i++) {
		close_reader(&c->launches[i].output);
		close_reader(&c->launches[i].errors);
	}
	free(c->text);
	free(c->launches);
	free(c->polled);
	*c = (struct channel){ 0 };
}

/* ---- the log ---- */

static void print_line(const struct launch *l, const char *line, size_t len)
{
	print_error("%s%s%.*s\n", l->host ? l->host : "", l->host ? ": " : "", (int)len, line);
}

static void log_line(const struct channel *c, struct launch *l, const char *line)
{
	size_t len = strnlen(line, sizeof(l->log) / 2);
	const char *kept = l->log;

	if (c->verbose) {
		print_line(l, line, strlen(line));
		return;
	}
	/* Routine lines would displace the errors. */
	if (strstr(line, " level=info ") || strstr(line, " level=notice "))
		return;
	while (strlen(kept) + len + 2 > sizeof(l->log))
		kept = strchr(kept, '\n') + 1;
	size_t used = strlen(kept);
	memmove(l->log, kept, used);
	snprintf(l->log + used, sizeof(l->log) - used, "%.*s\n", (int)len, line);
}

void launch_print_log(struct launch *l)
{
	for (const char *line = l->log; *line; line = strchr(line, '\n') + 1)
		print_line(l, line, strcspn(line, "\n"));
	l->log[0] = '\0';
}

/* ---- receiving ---- */

static void take_lines(struct channel *c, struct launch *l, struct line_reader *r)
{
	char text[sizeof(r->input.bytes)];

	while (job_input_take(&r->input, text, sizeof(text))) {
		size_t len = strlen(text);

		if (len && text[len - 1] == '\r')
			text[--len] = '\0';
		if (len && (r == &l->errors || !c->line(c->context, l, text)))
			log_line(c, l, text);
	}
}

/* Handles the remaining input, whose last line may lack its newline, and closes the reader. */
static void end_reader(struct channel *c, struct launch *l, struct line_reader *r)
{
	r->input.bytes[r->input.len++] = '\n';
	take_lines(c, l, r);
	close_reader(r);
}

/* Reads once and handles the complete lines. Returns false if nothing was read. */
static bool receive(struct channel *c, struct launch *l, struct line_reader *r)
{
	struct job_input *in = &r->input;
	ssize_t n = r->fd < 0 ? 0 : read(r->fd, in->bytes + in->len, sizeof(in->bytes) - in->len);

	if (n > 0) {
		in->len += (size_t)n;
		take_lines(c, l, r);
	} else if (n == 0 || (errno != EAGAIN && errno != EINTR)) {
		end_reader(c, l, r);
	}
	return n > 0;
}

static void receive_all(struct channel *c, struct launch *l, struct line_reader *r)
{
	for (unsigned i = 0; i < READS_MAX && receive(c, l, r); i++)
		;
}

static void receive_rest(struct channel *c, struct launch *l, struct line_reader *r)
{
	receive_all(c, l, r);
	end_reader(c, l, r);
}

void channel_reap(struct channel *c)
{
	for (struct launch *l = c->launches; l < c->launches + c->count; l++) {
		if (!l->pid || waitpid(l->pid, &l->status, WNOHANG) <= 0)
			continue;
		if (c->killing) /* a shell may have ended without its children */
			kill(-l->pid, SIGKILL);
		l->pid = 0;
		c->running--;
		receive_rest(c, l, &l->errors);
		receive_rest(c, l, &l->output);
		c->ended(c->context, l);
	}
}

/* ---- sending ---- */

static void send_text(const struct channel *c, struct launch *l)
{
	if (l->output.fd < 0)
		return;
	if (l->sent < c->len) {
		ssize_t n = send(l->output.fd, c->text + l->sent, c->len - l->sent, MSG_NOSIGNAL);

		if (n >= 0)
			l->sent += (size_t)n;
		else if (errno != EAGAIN && errno != EINTR) /* the launcher has closed its input */
			l->sent = c->len;
	}
	if (!c->input && l->sent == c->len)
		shutdown(l->output.fd, SHUT_WR);
}

void channel_close_input(struct channel *c)
{
	if (c->input)
		fclose(c->input);
	c->input = NULL;
	for (unsigned i = 0; i < c->count; i++)
		send_text(c, &c->launches[i]);
}

static int timeout_ms(uint64_t deadline_ns)
{
	uint64_t now_ns = paxshm_deadline_ms(0);

	if (deadline_ns == NEVER)
		return -1;
	return deadline_ns <= now_ns ? 0 : (int)MIN((deadline_ns - now_ns) / NS_PER_MS + 1, INT_MAX);
}

void channel_wait(struct channel *c, int wake_fd, uint64_t deadline_ns)
{
	struct pollfd *p = c->polled;

	if (c->input)
		fflush(c->input);
	for (const struct launch *l = c->launches; l < c->launches + c->count; l++) {
		*p++ = (struct pollfd){ .fd = l->output.fd, .events = POLLIN | (l->sent < c->len ? POLLOUT : 0) };
		*p++ = (struct pollfd){ .fd = l->errors.fd, .events = POLLIN };
	}
	*p = (struct pollfd){ .fd = wake_fd, .events = POLLIN };
	if (poll(c->polled, 2 * c->count + 1, timeout_ms(deadline_ns)) <= 0)
		return;

	/* All sending comes first: handlers write to `input`, which may move the text. */
	for (unsigned i = 0; i < c->count; i++)
		if (c->polled[2 * i].revents & POLLOUT)
			send_text(c, &c->launches[i]);
	for (unsigned i = 0; i < c->count; i++) {
		struct launch *l = &c->launches[i];

		if (c->polled[2 * i + 1].revents) /* first, because the log may explain a line of the output */
			receive_all(c, l, &l->errors);
		if (c->polled[2 * i].revents & ~POLLOUT)
			receive(c, l, &l->output);
	}
}

void channel_kill(struct channel *c, int sig)
{
	c->killing = true;
	for (unsigned i = 0; i < c->count; i++)
		if (c->launches[i].pid && kill(-c->launches[i].pid, sig) < 0) /* it may lead no group */
			kill(c->launches[i].pid, sig);
}
