/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/each/each_field.h"

#include "lib/base/base.h"

/* `len` also counts the bytes that did not fit. */
struct filling {
	char *text;
	size_t size, len;
};

const char *each_field_text(enum each_field field)
{
	static const char *const texts[FIELD_NONE] = {
		[FIELD_ITEM] = "{}",        [FIELD_STEM] = "{.}",   [FIELD_NAME] = "{/}",
		[FIELD_NAME_STEM] = "{/.}", [FIELD_NUMBER] = "{#}",
	};

	ASSERT(field < FIELD_NONE);
	return texts[field];
}

enum each_field each_field_at(const char *text)
{
	enum each_field field = FIELD_ITEM;

	while (field < FIELD_NONE && strncmp(text, each_field_text(field), strlen(each_field_text(field))) != 0)
		field++;
	return field;
}

const char *each_field_find(const char *text)
{
	const char *brace = strchr(text, '{');

	while (brace && each_field_at(brace) == FIELD_NONE)
		brace = strchr(brace + 1, '{');
	return brace;
}

static void append(struct filling *f, const char *bytes, size_t len)
{
	if (f->len < f->size)
		memcpy(f->text + f->len, bytes, MIN(len, f->size - f->len));
	f->len += len;
}

static void append_field(struct filling *f, enum each_field field, const char *item, uint32_t number)
{
	if (field == FIELD_NUMBER) {
		char digits[16];

		append(f, digits, (size_t)snprintf(digits, sizeof(digits), "%u", number));
		return;
	}
	const char *name = basename(item), *start = item, *end = item + strlen(item), *dot = strrchr(name, '.');

	if (field == FIELD_NAME || field == FIELD_NAME_STEM)
		start = name;
	if (dot && (field == FIELD_STEM || field == FIELD_NAME_STEM))
		end = dot;
	append(f, start, (size_t)(end - start));
}

size_t each_field_fill(const char *pattern, const char *item, uint32_t number, char *ret, size_t size)
{
	struct filling f = { .text = ret, .size = size };

	for (const char *brace; (brace = each_field_find(pattern));) {
		enum each_field field = each_field_at(brace);

		append(&f, pattern, (size_t)(brace - pattern));
		append_field(&f, field, item, number);
		pattern = brace + strlen(each_field_text(field));
	}
	append(&f, pattern, strlen(pattern));
	if (size)
		ret[MIN(f.len, size - 1)] = '\0';
	return f.len;
}

char *each_field_fill_new(const char *pattern, const char *item, uint32_t number)
{
	size_t size = each_field_fill(pattern, item, number, nullptr, 0) + 1;
	char *text = malloc(size);

	if (text)
		each_field_fill(pattern, item, number, text, size);
	return text;
}
