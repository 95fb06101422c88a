/* SPDX-License-Identifier: Apache-2.0 */
/*
 * process: what other processes take, as the kernel tells; and where the tools are that paxbench starts.
 *
 * Used by: cluster, programs, scale, table, tcp_sent.
 */
#ifndef PAXSHM_BENCH_HARNESS_PROCESS_H
#define PAXSHM_BENCH_HARNESS_PROCESS_H

#include <stdint.h>
#include <sys/stat.h>
#include <sys/types.h>

/* What to execute for a tool of paxshm (find_own_program()). Valid until the next call. */
const char *process_tool(const char *name);

/* What /proc/PID/FILE tells in kB behind "KEY:". Bytes; 0: not known. */
double process_bytes(pid_t pid, const char *file, const char *key);

/* Memory that the machine has available, but no more than this process's control groups (version 2) allow. */
double process_free_bytes(void);

/* Calls `visit` for each file that it has open. 0, or -errno. */
int process_each_file(pid_t pid, void (*visit)(void *context, const struct stat *file), void *context);

/* Processor time that all its threads have taken; 0: not known. */
uint64_t process_cpu_ns(pid_t pid);

#endif
