/* SPDX-License-Identifier: Apache-2.0 */
/*
 * resident: keeps the code and data of paxctl and its libraries in memory. A process must end a command in time also
 * while the file system hangs on which paxctl is installed. Only files that are not local cost private memory.
 *
 * Used by: guard.c, foreground.c, watcher.c and ../starter/exec_proxy.c.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_RESIDENT_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_RESIDENT_H

#include <locale.h>

/* Starts a thread that makes the pages resident; the caller does not wait, because the file system may hang already.
 * Call it once per process. */
void resident_begin(void);

/* Switches the calling thread to the C library's built-in locale. The user's locale is a mapped file, which even
 * strtol(3) reads. Other threads keep it. escape_key() needs it, so call uselocale(LC_GLOBAL_LOCALE) before
 * that. */
void resident_leave_locale(void);

#endif
