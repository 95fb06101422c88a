/* SPDX-License-Identifier: Apache-2.0 */
/* Frees a handle. A session does that too, so this lies below handle.c, which calls the session. */
#include <stdlib.h>

#include "lib/file_lock/file_exclusion.h"

/* It releases no key: the handle holds none, or its session is closed or is that of the parent process. */
static void free_exclusion(struct file_exclusion *x)
{
	turn_end(&x->turn);
	(void)range_lock_release(&x->range, false);
	if (x->link && link_key_unref(x->link))
		link_key_free(x->link);
	free(x->path);
	free(x->second);
	free(x);
}

void handle_free(struct paxshm_lock_handle *l)
{
	if (l->file)
		free_exclusion(l->file);
	free(l);
}
