/* SPDX-License-Identifier: Apache-2.0 */
/*
 * process_reset: gives the daemon a defined start, whatever started it: no inherited open files but those that
 * systemd passes, limits as high as allowed, its own signal mask and umask.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_PROCESS_RESET_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_PROCESS_RESET_H

/* Resets the keeper's process, and so that of its agents. Descriptors up to last_kept_fd stay open. Returns a signalfd
 * for SIGTERM, SIGINT, SIGHUP and the warning signals (lib/process/program_start.h), or -errno. */
int process_reset(int last_kept_fd);

#endif
