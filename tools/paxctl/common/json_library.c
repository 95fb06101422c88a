/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/common/json_library.h"

#include <jansson.h>

#include "lib/base/optional.h"

static struct optional jansson = { .soname = "libjansson.so.4", .newest = "json_stringn" };

const char *json_library_load(void)
{
	return optional_load(&jansson);
}

#define IS_USABLE (!jansson.why[0] && !optional_load(&jansson)) /* A failed search is not repeated. */
#define FORWARD(type, name, parameters, failure, ...) \
	type name parameters \
	{ \
		return IS_USABLE ? OPTIONAL_FUNCTION(jansson, name)(__VA_ARGS__) : (failure); \
	}

FORWARD(json_t *, json_array, (void), NULL)
FORWARD(json_t *, json_object, (void), NULL)
FORWARD(json_t *, json_null, (void), NULL)
FORWARD(json_t *, json_true, (void), NULL)
FORWARD(json_t *, json_false, (void), NULL)
FORWARD(json_t *, json_integer, (json_int_t value), NULL, value)
FORWARD(json_t *, json_real, (double value), NULL, value)
FORWARD(json_t *, json_string, (const char *value), NULL, value)
FORWARD(json_t *, json_stringn, (const char *value, size_t len), NULL, value, len)
FORWARD(int, json_array_append_new, (json_t * array, json_t *value), -1, array, value)
FORWARD(int, json_object_set_new, (json_t * object, const char *key, json_t *value), -1, object, key, value)
FORWARD(int, json_dumpf, (const json_t *json, FILE *output, size_t flags), -1, json, output, flags)
FORWARD(void, json_delete, (json_t * json), (void)0, json)

json_t *json_pack(const char *fmt, ...)
{
	va_list arguments;

	va_start(arguments, fmt);
	json_t *json = IS_USABLE ? OPTIONAL_FUNCTION(jansson, json_vpack_ex)(NULL, 0, fmt, arguments) : NULL;
	va_end(arguments);
	return json;
}
