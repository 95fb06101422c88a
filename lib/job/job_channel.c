/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/job/job_channel.h"

#include "lib/base/base.h"

bool job_input_take(struct job_input *in, char *ret, size_t size)
{
	const char *newline = memchr(in->bytes, '\n', MIN(in->len, size));

	ASSERT(size <= sizeof(in->bytes));
	if (!newline && in->len < size)
		return false;
	size_t len = newline ? (size_t)(newline - in->bytes) : size - 1, taken = newline ? len + 1 : len;

	memcpy(ret, in->bytes, len);
	ret[len] = '\0';
	in->was_cut |= !newline;
	in->len -= taken;
	memmove(in->bytes, in->bytes + taken, in->len);
	return true;
}

/* Cuts the reason off the end of a kind. */
static enum reason take_reason(char *kind)
{
	char *colon = strchr(kind, ':');

	if (!colon)
		return REASON_OTHER;
	unsigned long number = strtoul(colon + 1, nullptr, 10);

	*colon = '\0';
	return number > REASON_NONE && number < REASON_COUNT ? (enum reason)number : REASON_OTHER;
}

bool job_line_parse(const char *text, struct job_line *ret)
{
	int len = 0;

	static_assert(sizeof(ret->kind) == 32 && sizeof(ret->node) == 64, "the format has these sizes");
	if (strncmp(text, JOB_CHANNEL_PREFIX, strlen(JOB_CHANNEL_PREFIX)) != 0 ||
	    sscanf(text, JOB_CHANNEL_PREFIX "%31s %63s %n", ret->kind, ret->node, &len) != 2)
		return false;
	ret->reason = take_reason(ret->kind);
	ret->text = text;
	ret->words = text + len;
	return true;
}

bool job_line_is(const struct job_line *line, const char *kind)
{
	return strcmp(line->kind, kind) == 0;
}

size_t job_line_format(char ret[JOB_LINE_MAX], const char *kind, enum reason reason, const char *node,
		       const char *words)
{
	char number[8] = "";

	if (reason > REASON_OTHER)
		snprintf(number, sizeof(number), ":%u", (unsigned)reason);
	snprintf(ret, JOB_LINE_MAX, JOB_CHANNEL_PREFIX "%s%s %s%s%s", kind, number, node, words ? " " : "",
		 words ? words : "");
	size_t len = MIN(strcspn(ret, "\n"), JOB_LINE_MAX - 2);

	ret[len] = '\n';
	return len + 1;
}
