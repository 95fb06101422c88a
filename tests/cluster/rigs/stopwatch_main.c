/* SPDX-License-Identifier: Apache-2.0 */
/* stopwatch COMMAND…: runs each command with sh(1). For each, it prints the longest time that an acquire on this host
 * took meanwhile, in microseconds. */
#include <stdio.h>
#include <stdlib.h>

#include "tests/cluster/rigs/stopwatch.h"

int main(int argc, char **argv)
{
	struct stopwatch *w = stopwatch_start(NULL);
	int us;

	if (!w)
		return 1;
	us = stopwatch_lap_us(w);
	for (int i = 1; i < argc && us >= 0; i++) {
		us = system(argv[i]) ? -1 : stopwatch_lap_us(w);
		printf("%d%c", us, i + 1 < argc ? ' ' : '\n');
	}
	stopwatch_stop(w);
	return us < 0;
}
