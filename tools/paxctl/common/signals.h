/* SPDX-License-Identifier: Apache-2.0 */
/*
 * signals: paxctl ignores the signals that are no request to end, but whose default action would end it. Batch systems
 * send some of them to all processes of a job as a warning (SIGUSR1, SIGUSR2, SIGXCPU).
 *
 * A foreground process still passes them on to its command: Linux queues a blocked signal even if it is ignored.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_COMMON_SIGNALS_H
#define PAXSHM_TOOLS_PAXCTL_COMMON_SIGNALS_H

/* Called once, in main(). */
void signals_ignore_warnings(void);
/* Called once, in main(). As the first process of a PID namespace, paxctl gets no signal that has the default action
 * (pid_namespaces(7)). This makes it end when it is asked to, as it does elsewhere. */
void signals_end_first_process(void);
/* Restores the signal actions that paxctl inherited. A child calls it before exec. */
void signals_restore(void);
/* Resets the signal state as if paxctl had inherited default actions and an empty mask. Background processes call
 * it. */
void signals_forget_caller(void);

/* Returns whether a blocked SIGTERM is pending. */
bool signals_has_sigterm(void);

#endif
