/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxcluster/say.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "lib/base/print.h"

int say(int rc, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	print_error("paxcluster: ");
	vprint_to(stderr, format, args);
	print_error(": %s\n", strerror(-rc));
	va_end(args);
	return rc;
}

static const char *remedy(int rc)
{
	switch (-rc) {
	case ENOSPC:
	case EDQUOT: return "; free some space, or choose another directory with --dir or TMPDIR";
	case EACCES:
	case EPERM:
	case EROFS: return "; choose a writable directory with --dir or TMPDIR";
	case ENOENT:
	case ENOTDIR: return "; create its parent directory first, or choose another one with --dir or TMPDIR";
	default: return "";
	}
}

int say_unwritten(int rc, const char *path)
{
	print_error("paxcluster: cannot write %s: %s%s\n", path, strerror(-rc), remedy(rc));
	return rc;
}
