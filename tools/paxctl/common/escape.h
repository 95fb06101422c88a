/* SPDX-License-Identifier: Apache-2.0 */
/*
 * escape: shows keys, which may contain any bytes, without harming a terminal or a JSON reader.
 *
 * Used by: the commands that print keys.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_COMMON_ESCAPE_H
#define PAXSHM_TOOLS_PAXCTL_COMMON_ESCAPE_H

#include <jansson.h>
#include <stddef.h>

#include "lib/base/print.h"

/* Like escape_key(), but replaces the middle by "..." if the key is wider than `columns` terminal columns. */
char *escape_key_within(const void *key, size_t len, int columns, char out[ESCAPED_MAX]);

/* Returns a JSON string. Valid UTF-8 is kept unchanged; anything else is escaped so that it becomes valid UTF-8. Unlike
 * escape_key(), this does not depend on the locale. */
json_t *json_text(const void *bytes, size_t len);

/* Two hexadecimal digits for each byte. */
json_t *json_hex(const void *bytes, size_t len);

/* Adds "key" (as json_text()) and "key_hex" (its bytes) to an object. */
void json_add_key(json_t *object, const void *key, size_t len);

/* Returns a 64-bit number as a string of digits, because many JSON readers lose precision above 2^53. */
json_t *json_u64(unsigned long long n);

/* Prints the document and a newline on standard output, and drops the reference. Returns 0, or EXIT_OS if memory ran
 * out, which a NULL document also means. main() checks for write errors. */
int json_print(json_t *document);

#endif
