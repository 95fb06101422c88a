/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/each/item_list.h"

#include <errno.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "tools/paxctl/common/paxctl.h"

#define ITEM_MAX 65535u /* bytes; Linux passes no argument that is twice as long */
#define UTF8_MARK "\xef\xbb\xbf"
#define USE_UTF8 "save it as UTF-8, or convert it with iconv -f UTF-16 -t UTF-8"

struct reading {
	struct item_list *list;
	const char *name;
	bool has_nuls;
	size_t capacity;
	size_t start; /* of the current item in the text */
};

static int refuse(const struct reading *r, const char *why)
{
	print_error("paxctl: %s: %s\n", r->name, why);
	return EXIT_BAD_VALUE;
}

static int append(struct reading *r, char byte)
{
	struct item_list *list = r->list;

	if (list->len == r->capacity) {
		size_t capacity = MAX(2 * r->capacity, 4096);
		char *larger = realloc(list->text, capacity);

		if (!larger) {
			(void)fail(r->name, -ENOMEM);
			return EXIT_OS;
		}
		list->text = larger;
		r->capacity = capacity;
	}
	list->text[list->len++] = byte;
	return 0;
}

static bool item_is(const struct reading *r, const char *bytes)
{
	return r->list->len - r->start == strlen(bytes) && memcmp(r->list->text + r->start, bytes, strlen(bytes)) == 0;
}

/* Empty items are skipped, and so are lines that have only blanks and tabs. */
static bool is_blank(const struct reading *r, const char *item)
{
	if (!r->has_nuls)
		item += strspn(item, " \t");
	return *item == '\0';
}

static bool ends_item(const struct reading *r, char byte)
{
	if (r->has_nuls)
		return byte == '\0';
	return byte == '\n' || byte == '\r';
}

static int end_item(struct reading *r)
{
	struct item_list *list = r->list;
	int status = append(r, '\0');

	if (status)
		return status;
	const char *item = list->text + r->start;

	if (is_blank(r, item)) {
		list->len = r->start;
		return 0;
	}
	r->start = list->len;
	if (++list->n_items <= PAXSHM_EACH_MAX)
		return 0;
	print_error("paxctl: %s: a list may have at most %u items; split it\n", r->name, PAXSHM_EACH_MAX);
	return EXIT_BAD_VALUE;
}

/* Any line may begin with a byte order mark, because cat(1) may have joined several files. */
static int take_byte(struct reading *r, char byte)
{
	if (ends_item(r, byte))
		return end_item(r);
	if (byte == '\0')
		return refuse(r, "this list has NUL bytes: add -0 if they end its items; if it is UTF-16, " USE_UTF8);
	int status = append(r, byte);

	if (status)
		return status;
	if (r->list->len == 2 && (item_is(r, "\xff\xfe") || item_is(r, "\xfe\xff")))
		return refuse(r, "this list is in UTF-16: " USE_UTF8);
	if (!r->has_nuls && item_is(r, UTF8_MARK))
		r->list->len = r->start;
	if (r->list->len - r->start > ITEM_MAX)
		return refuse(r, "an item is longer than 65,535 bytes. Is this the list?");
	return 0;
}

static int read_items(struct reading *r, FILE *file)
{
	const struct item_list *list = r->list;
	int status = 0;

	for (int byte; status == 0 && (byte = getc_unlocked(file)) != EOF;)
		status = take_byte(r, (char)byte);
	if (status)
		return status;
	if (ferror(file)) {
		print_error("paxctl: %s: %s\n", r->name, strerror(errno));
		return EXIT_NO_VALUE;
	}
	if (r->has_nuls && !list->n_items && list->len && memchr(list->text, '\n', list->len))
		return refuse(r, "this list has lines and no NUL byte: leave out -0");
	return end_item(r);
}

static int index_items(struct item_list *list, const char *name)
{
	const char *item = list->text;

	list->items = (const char **)calloc(list->n_items + 1, sizeof(*list->items));
	if (!list->items)
		return fail(name, -ENOMEM);
	for (size_t i = 0; i < list->n_items; i++) {
		list->items[i] = item;
		item += strlen(item) + 1;
	}
	return 0;
}

int item_list_read(struct item_list *ret, const char *name, bool has_nuls)
{
	bool is_input = strcmp(name, "-") == 0;
	struct reading r = { .list = ret, .name = is_input ? "standard input" : name, .has_nuls = has_nuls };
	FILE *file = is_input ? stdin : fopen(name, "re");

	*ret = (struct item_list){};
	if (!file) {
		print_error("paxctl: %s: the list cannot be read: %s\n", name, strerror(errno));
		return EXIT_NO_VALUE;
	}
	int status = read_items(&r, file);

	if (!is_input)
		fclose(file);
	if (status)
		return status;
	if (!ret->n_items)
		print_error("paxctl: %s: warning: the list is empty\n", r.name);
	return index_items(ret, r.name);
}

void item_list_release(struct item_list *list)
{
	free((void *)list->items);
	free(list->text);
}
