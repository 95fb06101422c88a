/* SPDX-License-Identifier: Apache-2.0 */
/*
 * number: parses decimal numbers strictly. Unlike strtoul(3), it refuses blanks, a sign and an overflow, and uses
 * neither errno nor the locale.
 */
#ifndef PAXSHM_LIB_BASE_NUMBER_H
#define PAXSHM_LIB_BASE_NUMBER_H

#include <stdint.h>

/* Reads the number at the start of `text`, and returns what follows it. Returns NULL if there is no digit, if the
 * number needs more than 64 bits, or if `text` is NULL. */
const char *number_scan(const char *text, uint64_t *ret);

/* Returns the number that is the whole of `text`, or -1 if there is none from `least` to `most`. `text` may be NULL. */
int64_t number_parse(const char *text, uint64_t least, int64_t most);

/* Skips the blanks and the plus sign that an argument of a command may have before its number. ps(1) pads
 * a pid, for example. */
const char *number_unpadded(const char *text);

#endif
