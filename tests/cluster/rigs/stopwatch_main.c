/* SPDX-License-Identifier: Apache-2.0 */
/* stopwatch COMMAND…: runs each with sh(1), and prints in one line how long a program of this host waited at most
 * meanwhile, in us. */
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
