/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/file/mount_table.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>

/* Cuts off the next field and unescapes it in place. The kernel writes a blank, a backslash and some other bytes as a
 * backslash and three octal digits. */
static const char *take_field(char **rest)
{
	char *field = strsep(rest, " \n");

	for (char *at = field; at && (at = strchr(at, '\\')); at++)
		if (strspn(at + 1, "01234567") >= 3) {
			*at = (char)((at[1] - '0') << 6 | (at[2] - '0') << 3 | (at[3] - '0'));
			memmove(at + 1, at + 4, strlen(at + 4) + 1);
		}
	return field;
}

static bool parse(char *line, struct mount_entry *m)
{
	char *rest = strstr(line, " - "); /* follows any number of optional fields */
	unsigned device_major, device_minor;
	int len = 0;

	if (!rest || sscanf(line, "%d %*d %u:%u %n", &m->id, &device_major, &device_minor, &len) != 3)
		return false;
	m->device = makedev(device_major, device_minor);
	*rest = '\0';
	rest += strlen(" - ");
	line += len;
	m->root = take_field(&line);
	m->point = take_field(&line);
	m->options = take_field(&line);
	m->is_shared = line && strstr(line, "shared:");
	m->is_slave = line && strstr(line, "master:");
	m->type = take_field(&rest);
	m->source = take_field(&rest);
	m->super_options = take_field(&rest);
	return m->options && m->super_options;
}

struct mount_table mount_table_open(const char *mountinfo)
{
	return (struct mount_table){ .file = fopen(mountinfo, "re") };
}

void mount_table_close(struct mount_table *table)
{
	free(table->line);
	if (table->file)
		fclose(table->file);
}

const struct mount_entry *mount_table_next(struct mount_table *table)
{
	/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): it assumes that getline() overwrites the whole table */
	while (table->file && getline(&table->line, &table->size, table->file) > 0)
		if (parse(table->line, &table->entry))
			return &table->entry;
	/* NOLINTNEXTLINE(clang-analyzer-unix.Stream): likewise */
	return NULL;
}

/* ---- the copy ---- */

static struct mount_list *_Atomic kept;

static void list_free(struct mount_list *list)
{
	if (!list)
		return;
	for (size_t i = 0; i < list->n; i++)
		free(list->mounts[i].line);
	free(list->mounts);
	free(list);
}

/* Each entry takes its line away from the table. Returns false if memory is short. */
static bool list_fill(struct mount_list *list, struct mount_table *table)
{
	size_t capacity = 0;

	for (const struct mount_entry *entry; (entry = mount_table_next(table));) {
		if (list->n == capacity) {
			capacity = 2 * capacity + 32;
			struct listed_mount *mounts = reallocarray(list->mounts, capacity, sizeof(*mounts));

			if (!mounts)
				return false;
			list->mounts = mounts;
		}
		list->mounts[list->n++] = (struct listed_mount){ *entry, table->line };
		table->line = NULL;
		table->size = 0;
	}
	return true;
}

struct mount_list *mount_list_read(void)
{
	time_t second = time(NULL);
	struct mount_table table = mount_table_open("/proc/thread-self/mountinfo");
	struct mount_list *list = table.file ? calloc(1, sizeof(*list)) : NULL;

	if (list && list_fill(list, &table)) {
		list->second = second;
	} else {
		list_free(list);
		list = NULL;
	}
	mount_table_close(&table);
	/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): as in mount_table_next() */
	return list;
}

struct mount_list *mount_list_take(void)
{
	struct mount_list *list = atomic_exchange(&kept, NULL);

	if (list && list->second == time(NULL))
		return list;
	list_free(list);
	return NULL;
}

void mount_list_keep(struct mount_list *list)
{
	if (list)
		list_free(atomic_exchange(&kept, list));
}
