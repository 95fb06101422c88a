/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/each/shell_line.h"

#include <ctype.h>

#include "lib/base/base.h"
#include "lib/base/print.h"

#define DELIMITER_BYTES 256
#define DEPTH_MAX 200u /* of nested quotes and parentheses */

enum context { IN_WORDS, IN_PARENTHESES, IN_BACKQUOTES, IN_DOUBLE, IN_SINGLE, IN_ESCAPES, IN_ARITHMETIC, IN_DOCUMENT };

/* A field becomes its variable between `before` and `after`. */
static const struct rules {
	const char *end, *before, *after;
	bool has_commands; /* Quotes, comments and here-documents may begin here. */
	bool expands;      /* Substitutions may begin here. */
} rules[] = {
	[IN_WORDS] = { nullptr, "\"", "\"", true, true },
	[IN_PARENTHESES] = { ")", "\"", "\"", true, true },
	[IN_BACKQUOTES] = { "`", "\"", "\"", true, true },
	[IN_DOUBLE] = { "\"", "", "", false, true },
	[IN_SINGLE] = { "'", "'\"", "\"'", false, false },
	[IN_ESCAPES] = { "'", "'\"", "\"$'", false, false }, /* $'...' of bash */
	[IN_ARITHMETIC] = { ")", "", "", false, true },
	[IN_DOCUMENT] = { nullptr, "", "", false, true },
};

/* The here-document that begins after the current line, or in which the scan is. */
struct document {
	bool is_due, is_literal, strips_tabs;
	char delimiter[DELIMITER_BYTES];
};

struct scan {
	const char *line, *at;
	FILE *out;
	enum context contexts[DEPTH_MAX];
	unsigned depth; /* the index of the current context */
	struct document document;
	bool has_field, ends_in_comment;
	const char *problem;
};

const char *shell_line_variable(enum each_field field)
{
	static const char *const names[FIELD_NONE] = {
		[FIELD_ITEM] = "PAXSHM_ITEM",          [FIELD_STEM] = "PAXSHM_ITEM_STEM",
		[FIELD_NAME] = "PAXSHM_ITEM_NAME",     [FIELD_NAME_STEM] = "PAXSHM_ITEM_NAME_STEM",
		[FIELD_NUMBER] = "PAXSHM_ITEM_NUMBER",
	};

	return names[field];
}

static bool is_at(const struct scan *s, const char *text)
{
	return strncmp(s->at, text, strlen(text)) == 0;
}

static void copy(struct scan *s, size_t len)
{
	len = strnlen(s->at, len);
	print_verbatim(s->out, s->at, len);
	s->at += len;
}

static void enter(struct scan *s, enum context context, size_t len)
{
	if (s->depth + 1 == DEPTH_MAX)
		s->problem = "its quotes and parentheses are nested too deeply";
	else
		s->contexts[++s->depth] = context;
	copy(s, len);
}

static void put_variable(struct scan *s, enum each_field field)
{
	const struct rules *r = &rules[s->contexts[s->depth]];

	print_to(s->out, "%s${%s}%s", r->before, shell_line_variable(field), r->after);
	s->has_field = true;
}

/* ---- here-documents ---- */

static void read_delimiter(struct scan *s)
{
	struct document *d = &s->document;
	size_t len = 0;

	if (d->is_due)
		s->problem = "two here-documents begin in one line";
	*d = (struct document){ .is_due = true, .strips_tabs = is_at(s, "<<-") };
	copy(s, d->strips_tabs ? strlen("<<-") : strlen("<<"));
	copy(s, strspn(s->at, " \t"));
	for (; *s->at && !strchr(" \t\n;&|<>()", *s->at); copy(s, 1)) {
		if (strchr("'\"\\", *s->at))
			d->is_literal = true;
		else if (len + 1 < sizeof(d->delimiter))
			d->delimiter[len++] = *s->at;
	}
}

/* Handles the beginning of a line of a here-document. Returns whether it has copied that line. */
static bool take_document_line(struct scan *s)
{
	const struct document *d = &s->document;
	const char *text = s->at + (d->strips_tabs ? strspn(s->at, "\t") : 0), *end = strchrnul(text, '\n');
	const char *field = each_field_find(text);
	bool is_last =
		(size_t)(end - text) == strlen(d->delimiter) && memcmp(text, d->delimiter, (size_t)(end - text)) == 0;

	if (!is_last && !d->is_literal)
		return false;
	if (is_last)
		s->depth--;
	else if (field && field < end)
		s->problem = "a field cannot be replaced in a here-document whose delimiter is quoted";
	copy(s, (size_t)(end - s->at) + 1);
	return true;
}

/* ---- the scan ---- */

static bool begins_word(const struct scan *s)
{
	return s->at == s->line || strchr(" \t\n;&|(", s->at[-1]);
}

/* The ")" of a pattern would seem to end the substitution, and the scan would return to the quotes around it. */
static bool is_at_quoted_case(const struct scan *s)
{
	bool is_at_case = begins_word(s) && (is_at(s, "case ") || is_at(s, "case\t"));

	if (!is_at_case || s->contexts[s->depth] != IN_PARENTHESES || !each_field_find(s->at))
		return false;
	for (unsigned i = 0; i < s->depth; i++)
		if (!rules[s->contexts[i]].has_commands)
			return true;
	return false;
}

/* These three return whether they have taken any text. */
static bool take_command_syntax(struct scan *s)
{
	if (is_at_quoted_case(s)) {
		s->problem = "a field follows \"case\" inside a quoted $(...); assign that first, as in x=$(case ...)";
	} else if (is_at(s, "$'")) {
		enter(s, IN_ESCAPES, 2);
	} else if (*s->at == '\'') {
		enter(s, IN_SINGLE, 1);
	} else if (*s->at == '"') {
		enter(s, IN_DOUBLE, 1);
	} else if (is_at(s, "((") && begins_word(s)) {
		enter(s, IN_ARITHMETIC, 1);
	} else if (*s->at == '(') {
		enter(s, IN_PARENTHESES, 1);
	} else if (*s->at == '#' && begins_word(s)) {
		copy(s, strcspn(s->at, "\n"));
		s->ends_in_comment = !s->at[strspn(s->at, " \t\n")];
	} else if (is_at(s, "<<<")) {
		copy(s, 3);
	} else if (is_at(s, "<<")) {
		read_delimiter(s);
	} else if (*s->at == '\n' && s->document.is_due) {
		s->document.is_due = false;
		enter(s, IN_DOCUMENT, 1);
	} else {
		return false;
	}
	return true;
}

static bool take_expansion(struct scan *s, enum context context)
{
	if (is_at(s, "${#}"))
		copy(s, 4);
	else if (is_at(s, "$(("))
		enter(s, IN_ARITHMETIC, 2);
	else if (is_at(s, "$("))
		enter(s, IN_PARENTHESES, 2);
	else if (*s->at == '`')
		enter(s, IN_BACKQUOTES, 1);
	else if (*s->at == '(' && context == IN_ARITHMETIC)
		enter(s, IN_ARITHMETIC, 1);
	else
		return false;
	return true;
}

/* Outside quotes, a backslash makes a field plain text. Inside them it is itself plain text, and must not become an
 * escape of what replaces the field. */
static bool take_backslash(struct scan *s, enum context context)
{
	if (*s->at != '\\' || context == IN_SINGLE)
		return false;
	if (rules[context].has_commands || each_field_at(s->at + 1) == FIELD_NONE) {
		copy(s, 2);
	} else {
		copy(s, 1);
		print_verbatim(s->out, "\\", 1);
	}
	return true;
}

static void take_next(struct scan *s)
{
	enum context context = s->contexts[s->depth];
	const struct rules *r = &rules[context];
	enum each_field field = each_field_at(s->at);

	if (context == IN_DOCUMENT && s->at[-1] == '\n' && take_document_line(s))
		return;
	if (field != FIELD_NONE) {
		put_variable(s, field);
		s->at += strlen(each_field_text(field));
	} else if (r->end && is_at(s, r->end)) {
		s->depth--;
		copy(s, 1);
	} else if (!take_backslash(s, context) && !(r->expands && take_expansion(s, context)) &&
		   !(r->has_commands && take_command_syntax(s))) {
		copy(s, 1);
	}
}

/* At the beginning of a command, the item would be run as a program. */
static void append_item(struct scan *s)
{
	bool ends_in_command = s->at > s->line && !strchr(";&|(\\\n", s->at[-1]);

	if (s->depth || s->ends_in_comment || !ends_in_command || *s->document.delimiter) {
		s->problem =
			"it has no field, and does not end where the item can be appended; write {} where it belongs";
		return;
	}
	print_verbatim(s->out, " ", 1);
	put_variable(s, FIELD_ITEM);
}

static void convert(struct scan *s, char *line)
{
	size_t len = strlen(line);

	while (len && isspace((unsigned char)line[len - 1]) && (len < 2 || line[len - 2] != '\\'))
		line[--len] = '\0';
	s->line = s->at = line;
	while (*s->at && !s->problem)
		take_next(s);
	if (!s->has_field && !s->problem)
		append_item(s);
}

char *shell_line_convert(const char *line, const char **ret_why)
{
	char *own = strdup(line), *converted = nullptr;
	size_t len;
	struct scan s = { .out = own ? open_memstream(&converted, &len) : nullptr };

	if (s.out)
		convert(&s, own);
	if (!s.out || fclose(s.out) != 0)
		s.problem = "out of memory";
	free(own);
	if (!s.problem)
		return converted;
	free(converted);
	*ret_why = s.problem;
	return nullptr;
}
