/* SPDX-License-Identifier: Apache-2.0 */
/*
 * item_list: reads the LIST of paxctl each, as editors, spreadsheets and find(1) write it.
 *
 * Used by: paxctl each.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_EACH_ITEM_LIST_H
#define PAXSHM_TOOLS_PAXCTL_EACH_ITEM_LIST_H

#include <stddef.h>

struct item_list {
	const char **items;
	size_t n_items;
	char *text; /* This has all items, each with a NUL. */
	size_t len;
};

/* Reads the file `name`, or standard input if that is "-". With `has_nuls`, NUL bytes end the items. Otherwise lines
 * do, which lose their byte order mark, and are dropped if they are blank. Returns 0, or the exit status after a
 * message. */
int item_list_read(struct item_list *ret, const char *name, bool has_nuls);
void item_list_release(struct item_list *list);

#endif
