/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sys: system calls of shm and lib: clocks, futexes, descriptors over a socket, namespaces. Memfds and mappings:
 * segment.h. Functions return negative errno and leave outputs untouched on failure.
 */
#ifndef PAXSHM_SHM_SYS_H
#define PAXSHM_SHM_SYS_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

uint64_t sys_now_ns(void);  /* CLOCK_MONOTONIC */
uint64_t sys_boot_ns(void); /* CLOCK_BOOTTIME: goes on while the machine is suspended */
/* CLOCK_MONOTONIC as of the kernel's last tick. It costs a quarter as much, and is up to 10 ms behind. */
uint64_t sys_coarse_ns(void);

/* Sleeps on *word while it holds `value`, until woken or `deadline_ns` (absolute CLOCK_MONOTONIC,
 * NEVER: none). 0: woken, or the value had changed, or a signal came: look again. -ETIMEDOUT.
 * errno is EINTR only if a signal handler has run; with a deadline, also one that was installed with SA_RESTART. */
int sys_futex_wait(const uint32_t *word, uint32_t value, uint64_t deadline_ns);
/* Wakes up to n sleepers in any process; how many were woken. */
int sys_futex_wake(uint32_t *word, int n);

/* Finds out whether the machine has only one core. This may read /sys, which a wait must not do: a supervisor has to
 * keep running while a stalled file server blocks every lookup. */
void sys_spin_prepare(void);

/*
 * Spins for up to about `turns` turns while *word holds `value`, and returns true if it changed. It never spins on a
 * machine with one core, and rarely in a process whose recent spins have failed. If the process may use only a few
 * cores, it yields now and then.
 */
bool sys_spin_while(const uint32_t *word, uint32_t value, unsigned turns);
/* The same for 64 bits. It leaves the last value seen in *value, because another load could be a cache miss. */
bool sys_spin_while64(const uint64_t *word, uint64_t *value, unsigned turns);

/* Cores this process may run on. Asked once. */
unsigned sys_cores(void);

/* The core that this thread runs on now. */
unsigned sys_core(void);

/* Returns the bytes of memory available without swapping, or UINT64_MAX if that is unknown. */
uint64_t sys_memory_available(void);

int sys_random(void *bytes, size_t len);

/* Returns a constant description of an errno, or NULL if there is no such errno. It is thread-safe. */
const char *sys_strerror(int error);

/* The inode of /proc/self/ns/NAME, or of another process; 0 when it cannot be known. */
uint64_t sys_namespace(pid_t pid_or_0, const char *name);

/* Start time of a process, in clock ticks since boot (field 22 of /proc/PID/stat); -ESRCH, … */
int sys_start_time(pid_t pid, uint64_t *ret_ticks);

/* A process's name for people (/proc/PID/comm), cut to `cap` bytes with its NUL; "" when it cannot be told. */
void sys_program(pid_t pid, char *ret, size_t cap);

/* One message with up to n descriptors on a SOCK_SEQPACKET socket. send: 0. recv: bytes (0: the other end is gone);
 * *ret_n descriptors, close-on-exec, the caller's. A message cut short, or with descriptors cut off: -EBADMSG (and
 * none leak). n and max are at most SYS_FDS_MAX. If the other end was closed with unread messages, Linux reports
 * ECONNRESET once, ahead of the messages that it had sent. recv skips that error. */
#define SYS_FDS_MAX 16u

int sys_send_fds(int socket, const void *bytes, size_t len, const int *fds, unsigned n, int flags);
ssize_t sys_recv_fds(int socket, void *bytes, size_t cap, int *ret_fds, unsigned max, unsigned *ret_n, int flags);

/* Stores up to `max` descriptors of a received message, and closes the others. Returns how many it has stored. */
struct msghdr;
unsigned sys_collect_fds(struct msghdr *message, int *ret_fds, unsigned max);

#endif
