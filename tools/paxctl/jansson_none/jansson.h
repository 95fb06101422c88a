/* SPDX-License-Identifier: Apache-2.0 */
/*
 * jansson_none: stands in for <jansson.h> in a build without that library, so that no command needs an #ifdef. Every
 * call fails, as jansson's do when memory is short. No JSON is ever printed: common.c refuses --json.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_JANSSON_NONE_JANSSON_H
#define PAXSHM_TOOLS_PAXCTL_JANSSON_NONE_JANSSON_H

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#define JANSSON_VERSION_HEX 0
#define JSON_INDENT(n) (n)

typedef struct json_t json_t;
typedef long long json_int_t;

/* These functions consume the macros' arguments, which would otherwise cause warnings about unused variables. */
static inline json_t *json_no_value(int first, ...)
{
	(void)first;
	return NULL;
}

static inline int json_no_effect(int first, ...)
{
	(void)first;
	return -1;
}

#define json_array() json_no_value(0)
#define json_object() json_no_value(0)
#define json_null() json_no_value(0)
#define json_boolean(...) json_no_value(0, __VA_ARGS__)
#define json_integer(...) json_no_value(0, __VA_ARGS__)
#define json_real(...) json_no_value(0, __VA_ARGS__)
#define json_string(...) json_no_value(0, __VA_ARGS__)
#define json_stringn(...) json_no_value(0, __VA_ARGS__)
#define json_pack(...) json_no_value(0, __VA_ARGS__)

#define json_array_append_new(...) json_no_effect(0, __VA_ARGS__)
#define json_object_set_new(...) json_no_effect(0, __VA_ARGS__)
#define json_decref(...) json_no_effect(0, __VA_ARGS__)
#define json_dumpf(...) json_no_effect(0, __VA_ARGS__)

#endif
