/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/file/mount_table.h"

#include <stdbool.h>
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
	while (table->file && getline(&table->line, &table->size, table->file) > 0)
		if (parse(table->line, &table->entry))
			return &table->entry;
	return NULL;
}
