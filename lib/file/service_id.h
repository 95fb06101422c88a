/* SPDX-License-Identifier: Apache-2.0 */
/* service_id: the id of lock_service.h, from what paxshm_status() shows. Used by: lib/session/files.c and paxctl. */
#ifndef PAXSHM_LIB_FILE_SERVICE_ID_H
#define PAXSHM_LIB_FILE_SERVICE_ID_H

#include "lib/base/base.h"

static inline uint64_t service_id(const char *cluster, const char *space, uint64_t history)
{
	return hash_mix(hash_bytes(hash_bytes(0, cluster, strlen(cluster)), space, strlen(space)) ^ history);
}

#endif
