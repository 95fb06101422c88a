/* SPDX-License-Identifier: Apache-2.0 */
/* writer KEY COMMAND: runs a shell command inside a lock. Unlike paxctl lock, it never stops that command. */
#include <stdlib.h>

#include "lib/paxshm.h"

int main(int argc, char **argv)
{
	paxshm_session *s;

	if (argc != 3 || paxshm_open(&s, NULL) || paxshm_lock(s, argv[1]))
		return 2;
	int status = system(argv[2]); /* NOLINT(cert-env33-c): the test gives the command */

	return paxshm_unlock(s, argv[1]) || status;
}
