/* SPDX-License-Identifier: Apache-2.0 */
/* status_era: what `paxctl status` says of the era. */
#ifndef PAXSHM_TOOLS_PAXCTL_VIEWS_STATUS_STATUS_ERA_H
#define PAXSHM_TOOLS_PAXCTL_VIEWS_STATUS_STATUS_ERA_H

#include <jansson.h>

#include "lib/paxshm.h"

#define ERA_TEXT 256u

char *era_text(const struct paxshm_era *era, uint64_t now_ns, char out[ERA_TEXT]);

/* These print and add nothing if the agent does not support eras. */
void print_era(paxshm_session *s);
void add_era(paxshm_session *s, json_t *out);

#endif
