/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bad_disk: the disks of a rig's hosts fail, hang, and work again while their agents run. A seccomp filter hands each
 * fsync(2) and fdatasync(2) of a host to a process that answers as the test says.
 *
 *   bad_disk_begin();  rig_start(&(struct rig_plan){ .in_keeper = bad_disk_attach });  bad_disk_set(1, EIO);
 */
#ifndef PAXSHM_TESTS_CLUSTER_RIGS_BAD_DISK_H
#define PAXSHM_TESTS_CLUSTER_RIGS_BAD_DISK_H

#define BAD_DISK_WORKS 0
#define BAD_DISK_HANGS (-1) /* syncs block until the next bad_disk_set() */

/* Skips the test if the kernel cannot hand system calls to a process (before Linux 5.5). */
void bad_disk_begin(void);
void bad_disk_attach(unsigned n);
void bad_disk_set(unsigned n, int how); /* `how` is one of the constants above, or an errno */
unsigned bad_disk_calls(unsigned n);    /* counts host n's fsync and fdatasync calls so far */

#endif
