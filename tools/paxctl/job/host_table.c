/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/job/host_table.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#define BLANKS " \t"
#define LINE_ENDS "\r\n"
#define CONTENT_ENDS LINE_ENDS "#"
#define SEPARATORS ",;|"
#define BETWEEN_WORDS BLANKS SEPARATORS "\""

/* These words head a column of hosts, and nobody gives such a name to a host. */
static const char *const sure_headings[] = {
	"hostname", "hostnames", "host_name",        "host-name", "hostlist", "hosts",
	"nodename", "nodenames", "node_name",        "nodelist",  "nodes",    "node_addr",
	"nodehost", "nodeaddr",  "nodelist(reason)", "fqdn",      NULL,
};
/* These words may head a column of hosts, but they may also be the name of a host. */
static const char *const possible_headings[] = { "host", "node", "name", NULL };
/* These words head the other columns. They show that a possible heading on the same line is a heading. */
static const char *const other_headings[] = {
	"slots", "cpus", "ncpus",   "cores", "procs",  "tasks", "ranks",     "count", "gpus", "memory",
	"mem",   "ip",   "address", "state", "status", "queue", "partition", "id",    NULL,
};

struct word {
	const char *start; /* NULL: there is no such word */
	int len;
};

static bool is_one_of(const char *word, size_t len, const char *const *list)
{
	for (; *list; list++)
		if (strlen(*list) == len && strncasecmp(word, *list, len) == 0)
			return true;
	return false;
}

/* Returns the first word of the line that is in `list`. */
static struct word find_word(const char *line, const char *const *list)
{
	for (const char *at = line;;) {
		at += strspn(at, BETWEEN_WORDS);
		size_t len = strcspn(at, BETWEEN_WORDS CONTENT_ENDS);

		if (!len)
			return (struct word){ 0 };
		if (is_one_of(at, len, list))
			return (struct word){ at, (int)len };
		at += len;
	}
}

/* Returns the heading of the hosts' column, if the line is certainly a header line. */
static struct word find_heading(const char *line)
{
	struct word heading = find_word(line, sure_headings);

	if (!heading.start && find_word(line, other_headings).start)
		heading = find_word(line, possible_headings);
	return heading;
}

static bool has_digit(const char *line)
{
	return strcspn(line, "0123456789" CONTENT_ENDS) < strcspn(line, CONTENT_ENDS);
}

/* Returns the word that makes it unclear whether the first line is a header line. A digit shows that the line has a
 * count or a numbered host, and a header line needs a line below it. */
static struct word find_doubtful_word(const char *line)
{
	const char *rest = line + strcspn(line, LINE_ENDS);
	bool is_last_line = !rest[strspn(rest, BLANKS LINE_ENDS)];

	if (has_digit(line) || is_last_line)
		return (struct word){ 0 };
	return find_word(line, possible_headings);
}

/* Returns the characters that end the first column of the table, or NULL if it has only that column. */
static const char *separators_after(struct word heading)
{
	const char *next = heading.start + heading.len;

	next += strspn(next, BLANKS "\"");
	if (!strcspn(next, CONTENT_ENDS))
		return NULL;
	return strchr(SEPARATORS, *next) ? SEPARATORS : BLANKS;
}

/* Keeps the first cell of a row, without its quotes. A comma in quotes or brackets does not end the cell. */
static void keep_first_cell(char *row, const char *separators)
{
	char *at = row + strspn(row, BLANKS), *end = row + strcspn(row, CONTENT_ENDS);
	bool in_quotes = false, in_brackets = false;

	for (; at < end; at++) {
		if (separators && strchr(separators, *at) && !in_quotes && !in_brackets)
			break;
		if (*at == '[' || *at == ']')
			in_brackets = *at == '[';
		if (*at == '"') {
			in_quotes = !in_quotes;
			*at = ' ';
		}
	}
	memset(at, ' ', (size_t)(end - at));
}

static char *next_line(char *line)
{
	line += strcspn(line, LINE_ENDS);
	return line + strspn(line, LINE_ENDS);
}

static bool has_words(const char *line)
{
	return strcspn(line + strspn(line, BETWEEN_WORDS), CONTENT_ENDS) > 0;
}

static bool begins_line(struct word word, const char *line)
{
	return word.start == line + strspn(line, BLANKS "\"");
}

/* Returns what is wrong with a header line, or NULL. One with a digit may name hosts, as "nodes n1 n2" does. */
static const char *fault_of_header(const char *line, struct word heading, bool follows_hosts)
{
	if (follows_hosts)
		return "is not in the first line";
	if (!begins_line(heading, line))
		return "is not in the first column";
	return has_digit(line) ? "shares its line with what may be a host" : NULL;
}

bool host_table_keep_hosts(char *text, char *error, size_t error_size)
{
	const char *separators = NULL;
	bool is_table = false, is_list = false;

	for (char *line = text; *line; line = next_line(line)) {
		struct word heading = find_heading(line);

		if (is_table && !begins_line(heading, line)) {
			keep_first_cell(line, separators);
		} else if (heading.start) {
			const char *fault = fault_of_header(line, heading, is_list);

			if (fault) {
				snprintf(error, error_size, "the heading \"%.*s\" %s; keep only the names of the hosts",
					 heading.len, heading.start, fault);
				return false;
			}
			is_table = true;
			separators = separators_after(heading);
			memset(line, ' ', strcspn(line, LINE_ENDS));
		} else if (!is_list && has_words(line)) {
			struct word word = find_doubtful_word(line);

			if (word.start) {
				snprintf(error, error_size,
					 "\"%.*s\" in the first line may be a heading or a host; write \"hostname\" "
					 "for a heading, or \"%.*s:1\" for a host",
					 word.len, word.start, word.len, word.start);
				return false;
			}
			is_list = true;
		}
	}
	return true;
}
