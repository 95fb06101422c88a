/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/python/extension/own_pid.h"

#include <unistd.h>

static pid_t pid;

void own_pid_update(void)
{
	pid = getpid();
}

pid_t own_pid(void)
{
	return pid;
}
