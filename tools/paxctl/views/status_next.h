/* SPDX-License-Identifier: Apache-2.0 */
/* status_next: what `paxctl status` says while the list of voters is to change. */
#ifndef PAXSHM_TOOLS_PAXCTL_VIEWS_STATUS_NEXT_H
#define PAXSHM_TOOLS_PAXCTL_VIEWS_STATUS_NEXT_H

#include <jansson.h>

#include "lib/paxshm.h"

void print_next(paxshm_session *s);            /* nothing while none is wanted */
void add_next(paxshm_session *s, json_t *out); /* "next", "waits_for" and "waits_because": null then */

#endif
