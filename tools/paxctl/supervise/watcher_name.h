/* SPDX-License-Identifier: Apache-2.0 */
/* watcher_name: registers the name for the watcher of `paxctl register`. Used by: watcher.c. */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_WATCHER_NAME_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_WATCHER_NAME_H

#include "tools/paxctl/supervise/watcher_state.h"

/* Opens the session, registers the name, and sets `token`. Otherwise it prints why not, and returns the exit status. */
int watcher_name_take(struct watcher *w);

/* Tries to register the lost name again, for example after paxshmd has restarted without its state. The program still
 * runs, and the name may still be free. If the attempt fails, `s` stays NULL. */
void watcher_name_take_again(struct watcher *w);

#endif
