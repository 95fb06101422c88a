/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/job/hosts.h"

#include <errno.h>
#include <stdarg.h>
#include <strings.h>
#include <sys/stat.h>

#include "lib/base/base.h"
#include "lib/job/batch_job.h"
#include "tools/common/hostlist.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/job/host_table.h"

#define SPACE " \t\r\n\f\v"
#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
#define SHOWN_BYTES 32u /* how much of an invalid word an error message shows */

static __attribute__((format(printf, 2, 3))) bool refuse(struct hosts *h, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(h->error, sizeof(h->error), format, arguments);
	va_end(arguments);
	return false;
}

static bool refuse_word(struct hosts *h, const char *word, const char *why)
{
	char shown[4 * SHOWN_BYTES + 1];

	return refuse(h, "\"%s\": %s", escape_key(word, strnlen(word, SHOWN_BYTES), shown), why);
}

static bool add_name(struct hosts *h, const char *name)
{
	size_t len = strlen(name);
	unsigned rank = h->listed++;

	if (!len || len >= PAXSHM_NAME_BYTES || name[0] == '-' || name[strspn(name, NAME_CHARACTERS)])
		return refuse_word(h, name, "a host name has 1 to 63 letters, digits, dots, hyphens and underscores");
	if (hosts_has(h, name))
		return true;
	if (h->count == JOB_NODES_MAX)
		return refuse(h, "a cluster can have at most %u nodes; name those that take locks with --hosts",
			      JOB_NODES_MAX);
	h->ranks[h->count] = rank;
	memcpy(h->names[h->count++], name, len + 1);
	return true;
}

static bool is_count(const char *word)
{
	return word[0] && !word[strspn(word, "0123456789")];
}

static bool add_word(struct hosts *h, char *word)
{
	const char *why;

	word += strspn(word, ",");
	for (size_t len = strlen(word); len && word[len - 1] == ','; len--)
		word[len - 1] = '\0';
	if (!word[0] || is_count(word) || word[strcspn(word, ":,=")] == '=')
		return true;

	int count = hostlist_count(word, &why);
	if (count < 0)
		return refuse_word(h, word, why);
	for (int i = 0; i < count; i++) {
		char name[2 * PAXSHM_NAME_BYTES];

		hostlist_name(word, (unsigned)i, name, sizeof(name));
		char *colon = strchr(name, ':');
		if (colon && colon > name && colon[1] >= '0' && colon[1] <= '9')
			*colon = '\0';
		if (!is_count(name) && !add_name(h, name))
			return false;
	}
	return true;
}

/* Keeps only the host of a line in Grid Engine's format, "HOST SLOTS QUEUE@HOST PROCESSORS". */
static void cut_off_queue(char *line)
{
	int host_end = 0;
	char at;

	if (sscanf(line, "%*s%n %*[0-9] %*[^@ \t]%c", &host_end, &at) == 1 && at == '@')
		line[host_end] = '\0';
}

static char *skip_byte_order_mark(char *text)
{
	if (strncmp(text, BYTE_ORDER_MARK, strlen(BYTE_ORDER_MARK)) == 0)
		return text + strlen(BYTE_ORDER_MARK);
	return text;
}

/* Adds the hosts that `text` names. It modifies `text`. */
static bool add_text(struct hosts *h, char *text)
{
	char *lines, *words;

	text = skip_byte_order_mark(text);
	for (char *line = strtok_r(text, "\r\n", &lines); line; line = strtok_r(NULL, "\r\n", &lines)) {
		line[strcspn(line, "#")] = '\0';
		cut_off_queue(line);
		for (char *word = strtok_r(line, SPACE, &words); word; word = strtok_r(NULL, SPACE, &words))
			if (!add_word(h, word))
				return false;
	}
	return true;
}

bool hosts_add(struct hosts *h, const char *text)
{
	char *copy = strdup(text);
	bool ok = copy ? add_text(h, copy) : refuse(h, "%m");

	free(copy);
	return ok && (h->count || refuse(h, "no host is named"));
}

bool hosts_parse(struct hosts *h, const char *text)
{
	h->count = h->listed = 0;
	return hosts_add(h, text);
}

/* Parses lines that a user has saved. Unlike those of a batch system, they may begin with a header line. */
static bool parse_users_lines(struct hosts *h, const char *text)
{
	char *copy = strdup(text);

	if (!copy)
		return refuse(h, "%m");
	bool ok = host_table_keep_hosts(skip_byte_order_mark(copy), h->error, sizeof(h->error)) && hosts_parse(h, copy);

	free(copy);
	return ok;
}

static bool read_file(struct hosts *h, const char *path, bool (*parse)(struct hosts *h, const char *text))
{
	FILE *file = fopen(path, "re");
	char *text = NULL;
	size_t cap = 0;
	bool ok;

	if (!file)
		return refuse(h, "cannot open the host file: %m");
	ssize_t len = getdelim(&text, &cap, '\0', file);
	if (len < 0 && !feof(file))
		ok = refuse(h, "cannot read the host file: %m");
	else if (len > 0 && !text[len - 1])
		ok = refuse(h, "the host file is not plain text; save it as ASCII or UTF-8");
	else
		ok = parse(h, len > 0 ? text : "");
	free(text);
	fclose(file);
	return ok;
}

bool hosts_read(struct hosts *h, const char *path)
{
	return read_file(h, path, hosts_parse);
}

bool hosts_from_argument(struct hosts *h, const char *argument)
{
	struct stat st;
	bool is_file = strchr(argument, '/') || (stat(argument, &st) == 0 && S_ISREG(st.st_mode));

	if (is_file)
		return read_file(h, argument, parse_users_lines);
	if (strchr(argument, '\n')) /* as in --hosts "$(sinfo -o %N)" */
		return parse_users_lines(h, argument);
	return hosts_parse(h, argument);
}

bool hosts_has(const struct hosts *h, const char *name)
{
	for (unsigned i = h->count; i-- > 0;) /* backwards, because a list's repetitions are mostly adjacent */
		if (host_is(h->names[i], name))
			return true;
	return false;
}
