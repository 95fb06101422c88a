/* SPDX-License-Identifier: Apache-2.0 */
/*
 * probe: static tracepoints (USDT). Each is one no-operation instruction until a tracer attaches to it: `perf probe
 * sdt_paxshm:*`, `bpftrace -e 'usdt:paxshmd:paxshm:chosen {…}'`.
 *
 *   taken(slot, call)      a request was taken from the ring of session `slot`
 *   proposed(bytes)        as leader: a batch of commands was proposed
 *   chosen(slot)           all slots up to this one are known to be chosen
 *   applied(slot)          this slot was applied
 *   woken(slot, call)      the thread of session `slot` that waits for this call was woken
 *
 * Without <sys/sdt.h> (systemtap-sdt-dev) they compile to nothing.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_PROBE_H
#define PAXSHM_TOOLS_PAXSHMD_PROBE_H

#if __has_include(<sys/sdt.h>)
#include <sys/sdt.h>
#define PROBE1(name, a) DTRACE_PROBE1(paxshm, name, a)
#define PROBE2(name, a, b) DTRACE_PROBE2(paxshm, name, a, b)
#else
#define PROBE1(name, a) ((void)(a))
#define PROBE2(name, a, b) ((void)(a), (void)(b))
#endif

#endif
