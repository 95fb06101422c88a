/* SPDX-License-Identifier: Apache-2.0 */
/*
 * old_kernel: makes this process, and all that it starts, believe that it runs on an older Linux: a seccomp filter
 * answers to what came later as that kernel would. System calls are told apart, and those of their arguments that a
 * filter can see: flags and options, but nothing behind a pointer.
 */
#ifndef PAXSHM_TESTS_CLUSTER_RIGS_OLD_KERNEL_H
#define PAXSHM_TESTS_CLUSTER_RIGS_OLD_KERNEL_H

enum old_kernel {
	RED_HAT_5_14, /* RHEL 9: io_uring is there and forbidden (kernel.io_uring_disabled) */
	RED_HAT_4_18, /* RHEL 8: of what came later than 4.18 it has pidfd_open() */
	LINUX_4_18,   /* as it was released */
};

/* Cannot be undone. Asserts. */
void old_kernel_begin(enum old_kernel kernel);

#endif
