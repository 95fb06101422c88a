/* SPDX-License-Identifier: Apache-2.0 */
/*
 * core_dump: keeps the cluster's key out of core dumps. OpenSSL holds secrets that are as good as the key in its heap,
 * so excluding single pages would not be enough.
 *
 * Used by: keeper and agent, as soon as they have a key.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_COMMON_CORE_DUMP_H
#define PAXSHM_TOOLS_PAXSHMD_COMMON_CORE_DUMP_H

/* From now on this process and its children leave no core file, and a dump that is piped to a program or made by a
 * debugger has no memory in it. */
void core_dump_disable(void);

/* Undoes that, for a child that is about to execute a program without the key. */
void core_dump_restore(void);

#endif
