/* SPDX-License-Identifier: Apache-2.0 */
/* status_next: what `paxctl status` says while the list of voters is to change. */
#ifndef PAXSHM_TOOLS_PAXCTL_VIEWS_STATUS_STATUS_NEXT_H
#define PAXSHM_TOOLS_PAXCTL_VIEWS_STATUS_STATUS_NEXT_H

#include <jansson.h>

#include "lib/paxshm.h"

#define NEXT_TEXT 768u

/* Writes the desired voters, and what the change waits for. Returns false, and writes nothing, if none is pending. */
bool next_text(paxshm_session *s, char out[NEXT_TEXT]);

void print_next(paxshm_session *s); /* prints nothing if no change is pending */
/* Adds "next", "waits_for" and "waits_because", which are null if no change is pending. */
void add_next(paxshm_session *s, json_t *out);

#endif
