/* SPDX-License-Identifier: Apache-2.0 */
/* process: reads the resource use of other processes from the kernel, and finds the tools that paxbench starts. */
#ifndef PAXSHM_BENCH_HARNESS_PROCESS_H
#define PAXSHM_BENCH_HARNESS_PROCESS_H

#include <stdint.h>
#include <sys/stat.h>
#include <sys/types.h>

/* Returns the path of a paxshm tool (see find_own_program()). It is valid until the next call. */
const char *process_tool(const char *name);

/* Returns the size after "KEY:" in /proc/PID/FILE, in bytes, or 0 if that is unknown. */
double process_bytes(pid_t pid, const char *file, const char *key);

/* Returns the available memory of the machine, but no more than this process's control groups (version 2) allow. */
double process_free_bytes(void);

/* Calls `visit` for each open file of the process. Returns 0 or -errno. */
int process_each_file(pid_t pid, void (*visit)(void *context, const struct stat *file), void *context);

/* Returns the processor time of all threads of the process, or 0 if that is unknown. */
uint64_t process_cpu_ns(pid_t pid);

/* Creates a file with this text, or writes a setting of the kernel. After a failure, errno says why. */
bool process_write_file(const char *path, const char *text);

#endif
