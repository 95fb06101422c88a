/* SPDX-License-Identifier: Apache-2.0 */
/* Frees a handle. A session does that too, so this lies below handle.c, which calls the session. */
#include <stdlib.h>

#include "lib/file_lock/file_exclusion.h"

void handle_free(struct paxshm_lock_handle *l)
{
	if (l->file) {
		(void)range_lock_release(&l->file->range, false);
		free(l->file->second);
		free(l->file);
	}
	free(l);
}
