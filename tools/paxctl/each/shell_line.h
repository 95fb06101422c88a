/* SPDX-License-Identifier: Apache-2.0 */
/*
 * shell_line: replaces the fields in the text of -c with variables, so that the shell never parses an item. It follows
 * the quoting of the POSIX shell and bash, in order to keep each value one word.
 *
 * Used by: paxctl each.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_EACH_SHELL_LINE_H
#define PAXSHM_TOOLS_PAXCTL_EACH_SHELL_LINE_H

#include "lib/each/each_field.h"

/* Returns the name of the variable that must have a field's value. */
const char *shell_line_variable(enum each_field field);

/* Returns a new text, to which the item is appended if it has no field. Returns NULL with the reason if that is
 * impossible. */
char *shell_line_convert(const char *line, const char **ret_why);

#endif
