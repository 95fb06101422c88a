/* SPDX-License-Identifier: Apache-2.0 */
/* own_pid: getpid() without a system call. */
#ifndef PAXSHM_LIB_PYTHON_EXTENSION_OWN_PID_H
#define PAXSHM_LIB_PYTHON_EXTENSION_OWN_PID_H

#include <sys/types.h>

/* Call it when the module is loaded, and in each forked child. */
void own_pid_update(void);
pid_t own_pid(void);

#endif
