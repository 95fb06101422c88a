/* SPDX-License-Identifier: Apache-2.0 */
/*
 * json_library: defines the functions of <jansson.h> that paxctl calls, and forwards them to that library. On a node
 * without it, each fails as it would when memory is short.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_COMMON_JSON_LIBRARY_H
#define PAXSHM_TOOLS_PAXCTL_COMMON_JSON_LIBRARY_H

/* Loads jansson. Returns NULL, or why it is unusable. A build without jansson lacks this function. */
const char *json_library_load(void);

#endif
