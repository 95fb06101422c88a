/* SPDX-License-Identifier: Apache-2.0 */
/* config_error: explains what is wrong with a configuration. */
#include <stdarg.h>
#include <stdio.h>

#include "tools/paxshmd/config/config_internal.h"

/* libconfuse passes no context to its callbacks. */
static const char *error_file;
static char *error_text;

void config_errors_to(const char *file, char *why)
{
	error_file = file;
	error_text = why;
}

int config_wrong(unsigned line, const char *format, ...)
{
	va_list arguments;
	int n;

	if (error_text[0])
		return -1;
	n = line ? snprintf(error_text, CONFIG_WHY, "%s:%u: ", error_file, line)
		 : snprintf(error_text, CONFIG_WHY, "%s: ", error_file);
	va_start(arguments, format);
	vsnprintf(error_text + n, CONFIG_WHY - (size_t)n, format, arguments);
	va_end(arguments);
	return -1;
}

int because(char *why, int rc, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(why, CONFIG_WHY, format, arguments);
	va_end(arguments);
	return rc;
}
