/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/job/channel.h"

#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/base.h"

int channel_fd(const struct channel *c)
{
	return c->closed ? -1 : STDIN_FILENO;
}

/* The descriptor stays blocking, because the launcher may share it. */
static bool read_more(struct channel *c)
{
	ssize_t n;

	if (c->closed || poll(&(struct pollfd){ .fd = STDIN_FILENO, .events = POLLIN }, 1, 0) != 1)
		return false;
	n = read(STDIN_FILENO, c->input + c->used, sizeof(c->input) - c->used);
	if (n > 0)
		c->used += (size_t)n;
	else
		c->closed = n == 0 || (errno != EINTR && errno != EAGAIN);
	return n > 0;
}

bool channel_read(struct channel *c, char ret[JOB_LINE_MAX])
{
	const char *end;
	size_t len;

	while (!(end = memchr(c->input, '\n', MIN(c->used, JOB_LINE_MAX)))) {
		c->closed |= c->used >= JOB_LINE_MAX; /* no coordinator writes such a line */
		if (!read_more(c))
			return false;
	}
	len = (size_t)(end - c->input);
	memcpy(ret, c->input, len);
	ret[len] = '\0';
	c->used -= len + 1;
	memmove(c->input, end + 1, c->used);
	c->told_to_end |= !strcmp(ret, "end");
	return !c->told_to_end;
}

void channel_write_to(const struct channel *c, int fd, const char *kind, const char *words)
{
	char line[JOB_LINE_MAX];
	size_t len;

	snprintf(line, sizeof(line), JOB_CHANNEL_PREFIX "%s %s%s%s", kind, c->node, words ? " " : "",
		 words ? words : "");
	len = MIN(strcspn(line, "\n"), sizeof(line) - 2);
	line[len++] = '\n';
	/* One write, so that the lines of several agents do not mix. It fails only when the reader has gone. */
	(void)!write(fd, line, len);
}

void channel_write(const struct channel *c, const char *kind, const char *format, ...)
{
	char words[JOB_LINE_MAX];
	va_list arguments;

	if (format) {
		va_start(arguments, format);
		vsnprintf(words, sizeof(words), format, arguments);
		va_end(arguments);
	}
	channel_write_to(c, STDOUT_FILENO, kind, format ? words : NULL);
}

char *channel_parse(char *line, const char *kind, char **ret_words)
{
	char *rest = line + strlen(JOB_CHANNEL_PREFIX), *node;

	if (strncmp(line, JOB_CHANNEL_PREFIX, strlen(JOB_CHANNEL_PREFIX)) != 0 || strcmp(strsep(&rest, " "), kind) != 0)
		return NULL;
	node = strsep(&rest, " ");
	if (!node || !*node || strlen(node) >= NAME_BYTES)
		return NULL;
	*ret_words = rest ? rest : node + strlen(node);
	return node;
}
