/* SPDX-License-Identifier: Apache-2.0 */
#include "bench/harness/progress.h"

#include <stdio.h>
#include <unistd.h>

#include "bench/harness/sync.h"
#include "lib/base/print.h"

static uint64_t begun, shown;

static void clear_line(void)
{
	static const char sequence[] = "\r\033[K";

	print_verbatim(stderr, sequence, sizeof(sequence) - 1);
}

void progress_begin(void)
{
	begun = now_ns();
}

void progress(const char *bench, const char *what)
{
	uint64_t now = now_ns();

	if (now - begun < NS_PER_S || now - shown < NS_PER_S / 5 || !isatty(STDERR_FILENO))
		return;
	clear_line();
	print_error("%s: %.60s", bench, what);
	fflush(stderr);
	shown = now;
}

void progress_end(void)
{
	if (shown)
		clear_line();
	shown = 0;
}
