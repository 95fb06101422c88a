/* SPDX-License-Identifier: Apache-2.0 */
/* status_config: whether a site's configuration is in force on this host, and which keys it uses. */
#ifndef PAXSHM_TOOLS_PAXCTL_VIEWS_STATUS_STATUS_CONFIG_H
#define PAXSHM_TOOLS_PAXCTL_VIEWS_STATUS_STATUS_CONFIG_H

#include <jansson.h>

#include "lib/paxshm.h"
#include "tools/common/config_state.h"

#define CONFIG_TEXT (CONFIG_STATE_TEXT + 64)

/* Returns why the configuration on disk is not in effect; NULL if it is, or if that is unknown. */
const char *config_obstacle(paxshm_session *s, char out[CONFIG_TEXT]);

void print_config(paxshm_session *s);
void add_config(paxshm_session *s, json_t *out);

#endif
