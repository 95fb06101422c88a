/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/common/usage.h"

#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "lib/base/print.h"

static ssize_t write_escaped(void *out, const char *text, size_t len)
{
	for (const char *at = text, *end = text + len; at < end;) {
		const char *newline = memchr(at, '\n', (size_t)(end - at));

		print_to(out, newline ? "%.*s\n" : "%.*s", (int)((newline ? newline : end) - at), at);
		at = newline ? newline + 1 : end;
	}
	return (ssize_t)len;
}

/* getopt() prints an unknown option to stderr by itself, so stderr is replaced by an escaping stream meanwhile. The GNU
 * C library lets a program assign to that variable. */
void usage_parse(const struct argp *argp, int argc, char **argv, unsigned flags, void *input)
{
	FILE *real = stderr, *escaped = fopencookie(real, "w", (cookie_io_functions_t){ .write = write_escaped });

	if (escaped) {
		setlinebuf(escaped);
		stderr = escaped;
	}
	argp_err_exit_status = EX_USAGE;
	error_t error = argp_parse(argp, argc, argv, flags, NULL, input);
	stderr = real;
	if (escaped)
		fclose(escaped);
	if (error)
		exit(EX_USAGE);
}

void usage_error(const struct argp_state *state, const char *format, ...)
{
	char text[1024];
	va_list args;

	va_start(args, format);
	vprint_into(text, sizeof(text), format, args);
	va_end(args);
	argp_error(state, "%s", text);
	exit(EX_USAGE);
}
