/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/each/progress.h"

#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/print.h"

#define SAVE_CURSOR "\0337"
#define RESTORE_CURSOR "\0338"
#define TO_RIGHT_MARGIN "\033[999C"
#define GO_LEFT "\033[%dD"

static int width; /* of the widest line so far */

bool progress_is_possible(void)
{
	const char *type = getenv("TERM");

	return isatty(STDERR_FILENO) && type && strcmp(type, "dumb") != 0;
}

/* The last column stays empty, because some terminals would begin a new line after it. */
static void draw(const char *text)
{
	char line[256];

	if (tcgetpgrp(STDERR_FILENO) != getpgrp())
		return;
	width = MAX(width, (int)strlen(text));
	int len = snprintf(line, sizeof(line), SAVE_CURSOR TO_RIGHT_MARGIN GO_LEFT "%*s" RESTORE_CURSOR, width, width,
			   text);

	print_verbatim(stderr, line, (size_t)len);
}

void progress_show(struct each_progress progress)
{
	char text[80], failed[32] = "";

	if (progress.n_failed)
		snprintf(failed, sizeof(failed), ", %u failed here", progress.n_failed);
	snprintf(text, sizeof(text), "[%u of %u begun%s]", progress.n_begun, progress.n_pieces, failed);
	draw(text);
}

void progress_erase(void)
{
	if (width)
		draw("");
}
