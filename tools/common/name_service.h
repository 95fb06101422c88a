/* SPDX-License-Identifier: Apache-2.0 */
/*
 * name_service: the names and numbers of users and groups, as this host knows them.
 *
 * Any thread may ask. A directory service may hang, and a call cannot be interrupted. So the keeper asks in a child
 * process, and the agent and paxctl through name_cache.h.
 */
#ifndef PAXSHM_TOOLS_COMMON_NAME_SERVICE_H
#define PAXSHM_TOOLS_COMMON_NAME_SERVICE_H

#include <stdint.h>

#define NAME_SERVICE_NO_ID UINT32_MAX
#define NAME_SERVICE_BYTES 64u

#define NAME_SERVICE_NAME "name:" /* may stand before a name, which can then consist of digits */

/* NAME_SERVICE_NO_ID: the name is not known, or the service has failed. */
uint32_t name_service_uid(const char *user);
uint32_t name_service_gid(const char *group);

/* Stores the name, cut to fit. 0; -ENOENT: the number is not known; or another -errno, from the service. */
int name_service_name(uint32_t id, bool is_group, char ret[NAME_SERVICE_BYTES]);

#endif
