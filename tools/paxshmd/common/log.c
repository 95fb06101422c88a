/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/common/log.h"

#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/print.h"

#define LINE_BYTES 1024
#define QUOTES 8

static const char *log_part = "paxshmd";
static char log_space[80]; /* "space=NAME ", or empty */
static bool log_journal;

/* JOURNAL_STREAM=DEVICE:INODE names the journal's stream (systemd.exec(5)). The variable may be inherited, and
 * standard error redirected. */
static bool is_journal(int fd)
{
	const char *stream = getenv("JOURNAL_STREAM");
	unsigned long long device, inode;
	struct stat st;

	return stream && sscanf(stream, "%llu:%llu", &device, &inode) == 2 && !fstat(fd, &st) && st.st_dev == device &&
	       st.st_ino == inode;
}

void log_begin(const char *part)
{
	log_part = part;
	log_journal = is_journal(STDERR_FILENO);
}

void log_set_space(const char *name)
{
	snprintf(log_space, sizeof(log_space), "space=%s ", name);
}

static const char *level_word(int level)
{
	static const char *const words[] = { "emerg", "alert", "crit", "err", "warning", "notice", "info", "debug" };

	return words[level < 0 || level > 7 ? 3 : level];
}

/* Writes a timestamp such as "time=2026-11-22T22:58:02.123Z ", or "" if the clock cannot be read. */
static void stamp(char *ret, size_t size)
{
	struct timespec now;
	struct tm utc;
	size_t len = 0;

	if (clock_gettime(CLOCK_REALTIME, &now) == 0 && gmtime_r(&now.tv_sec, &utc))
		len = strftime(ret, size, "time=%Y-%m-%dT%H:%M:%S", &utc);
	if (len)
		snprintf(ret + len, size - len, ".%03ldZ ", now.tv_nsec / 1000000);
	else
		*ret = '\0';
}

static size_t begin_line(char *line, size_t size, int level)
{
	char time[48];

	if (log_journal) /* the journal adds its own timestamp */
		return (size_t)snprintf(line, size, "<%d>part=%s %s", level, log_part, log_space);
	stamp(time, sizeof(time));
	return (size_t)snprintf(line, size, "%slevel=%s part=%s %s", time, level_word(level), log_part, log_space);
}

static void write_line(int level, const char *format, va_list arguments)
{
	char line[LINE_BYTES];
	size_t len = begin_line(line, sizeof(line), level);
	struct pollfd p = { .fd = STDERR_FILENO, .events = POLLOUT };

	len += vprint_into(line + len, sizeof(line) - len - 1, format, arguments);
	line[len++] = '\n';
	/* A log that nobody reads must not block the agent: such a line is dropped. */
	if (poll(&p, 1, 0) != 1 || write(STDERR_FILENO, line, len) < 0)
		return;
}

void log_line(int level, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	write_line(level, format, arguments);
	va_end(arguments);
}

static bool is_plain(const char *value)
{
	if (!*value)
		return false;
	for (size_t n, len = strlen(value); len; value += n, len -= n)
		if (!(n = printable_length(value, len)) || strchr(" \"\\=", *value))
			return false;
	return true;
}

const char *log_quote(const char *value)
{
	static char ring[QUOTES][LINE_BYTES / 2];
	static unsigned turn;
	char *out = ring[turn++ % QUOTES];
	size_t at = 0, cap = sizeof(ring[0]) - 6; /* room for one character or escape, the last quote and NUL */

	if (!value)
		value = "";
	if (is_plain(value)) {
		snprintf(out, sizeof(ring[0]), "%s", value);
		return out;
	}
	out[at++] = '"';
	for (size_t n, len = strlen(value); len && at < cap; value += n, len -= n) {
		n = MAX(printable_length(value, len), 1);
		if (*value == '"' || *value == '\\')
			out[at++] = '\\';
		at += print_into(out + at, sizeof(ring[0]) - at, "%.*s", (int)n, value);
	}
	out[at++] = '"';
	out[at] = 0;
	return out;
}

bool log_allows(struct log_limits *limits, const char *peer, uint64_t now_ns, unsigned *ret_suppressed)
{
	uint64_t name = hash_bytes(1, peer, strlen(peer)) | 1;
	struct log_limit *place = NULL;

	for (unsigned i = 0; i < LOG_PEERS && !place; i++)
		if (limits->peer[i].name == name)
			place = &limits->peer[i];
	if (!place) {
		place = &limits->peer[0];
		for (unsigned i = 1; i < LOG_PEERS && place->name; i++)
			if (!limits->peer[i].name || limits->peer[i].since_ns < place->since_ns)
				place = &limits->peer[i];
		*place = (struct log_limit){ .name = name, .since_ns = now_ns };
	}

	*ret_suppressed = 0;
	if (now_ns - place->since_ns >= 60 * NS_PER_S) {
		*ret_suppressed = place->suppressed;
		*place = (struct log_limit){ .name = name, .since_ns = now_ns };
	}
	if (place->lines >= (limits->most ? limits->most : LOG_LINES_A_MINUTE)) {
		place->suppressed++;
		return false;
	}
	place->lines++;
	return true;
}

void log_peer(const char *peer, uint64_t now_ns, int level, const char *format, ...)
{
	static struct log_limits limits;
	unsigned suppressed;
	va_list arguments;

	if (!log_allows(&limits, peer, now_ns, &suppressed))
		return;
	if (suppressed)
		log_line(level, "event=log.suppressed peer=%s suppressed=%u", log_quote(peer), suppressed);
	va_start(arguments, format);
	write_line(level, format, arguments);
	va_end(arguments);
}

void log_peer_once(const char *peer, uint64_t now_ns, int level, const char *format, ...)
{
	static struct log_limits limits = { .most = 1 };
	unsigned suppressed;
	va_list arguments;

	if (!log_allows(&limits, peer, now_ns, &suppressed))
		return;
	va_start(arguments, format);
	write_line(level, format, arguments);
	va_end(arguments);
}
