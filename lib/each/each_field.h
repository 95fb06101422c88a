/* SPDX-License-Identifier: Apache-2.0 */
/*
 * each_field: the fields {}, {.}, {/}, {/.} and {#}, which have the meanings that GNU parallel gives them. All other
 * braces are plain text.
 *
 * Used by: each_list.c for outputs and inputs, and paxctl each for commands.
 */
#ifndef PAXSHM_LIB_EACH_EACH_FIELD_H
#define PAXSHM_LIB_EACH_EACH_FIELD_H

#include <stddef.h>
#include <stdint.h>

enum each_field { FIELD_ITEM, FIELD_STEM, FIELD_NAME, FIELD_NAME_STEM, FIELD_NUMBER, FIELD_NONE };

/* Returns how a field is written, such as "{/.}". */
const char *each_field_text(enum each_field field);
/* Returns the field with which `text` begins, or FIELD_NONE. */
enum each_field each_field_at(const char *text);
/* Returns the first field of `text`, or NULL. */
const char *each_field_find(const char *text);

/* Replaces the fields of `pattern`. Like snprintf(3), it returns the whole length, even if `ret` is too small. */
size_t each_field_fill(const char *pattern, const char *item, uint32_t number, char *ret, size_t size);
/* The same into a new string. Returns NULL without memory. */
char *each_field_fill_new(const char *pattern, const char *item, uint32_t number);

#endif
