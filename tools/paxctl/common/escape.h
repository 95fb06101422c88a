/* SPDX-License-Identifier: Apache-2.0 */
/*
 * escape: keys may hold any bytes; these show them without harming a terminal or a JSON reader.
 *
 * Used by: the commands that print keys.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_COMMON_ESCAPE_H
#define PAXSHM_TOOLS_PAXCTL_COMMON_ESCAPE_H

#include <jansson.h>
#include <stddef.h>

#define ESCAPED_MAX (4 * 255 + 1)

/* Printable characters of the locale as they are, a backslash doubled, every other byte as \xHH: no
 * two keys look alike. `out` has room for 4 * len + 1; what is returned is `out`. */
char *escape_key(const void *key, size_t len, char *out);

/* The same, but "..." stands for the middle of a key that would take more than so many columns of a terminal. */
char *escape_key_within(const void *key, size_t len, int columns, char out[ESCAPED_MAX]);

/* Text that is UTF-8 as it is, other bytes escaped so that they become it: the locale, which escape_key() goes by, is
 * no matter here. */
json_t *json_text(const void *bytes, size_t len);

/* Two hexadecimal digits for each byte. */
json_t *json_hex(const void *bytes, size_t len);

/* Adds "key" (as json_text()) and "key_hex" (its bytes) to an object. */
void json_add_key(json_t *object, const void *key, size_t len);

/* 64-bit numbers as strings of digits: many readers of JSON lose digits above 2^53. */
json_t *json_u64(unsigned long long n);

/* One document and a newline on standard output; takes the reference. 0, or EXIT_OS when memory is short, for which
 * NULL stands, too. Whether it could be written main() sees. */
int json_print(json_t *document);

#endif
