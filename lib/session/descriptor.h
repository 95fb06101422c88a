/* SPDX-License-Identifier: Apache-2.0 */
/*
 * descriptor: recognises the descriptors that a session keeps between calls.
 *
 * A program may close descriptors that it did not open, as daemons do, and open files that get the same numbers. So the
 * library checks a descriptor before each use. The checks do not affect a file of the program.
 */
#ifndef PAXSHM_LIB_SESSION_DESCRIPTOR_H
#define PAXSHM_LIB_SESSION_DESCRIPTOR_H

#include <stdint.h>

/* Moves a new descriptor off 0, 1 and 2, which a program writes to and redirects without asking. Returns its number,
 * which stays the same if no other one is free, or if it is negative. */
int descriptor_above_stdio(int fd);

/* ---- a socket or a file ---- */

struct file_id {
	uint64_t device, inode;
	int64_t offset; /* 0: it is not compared */
};

/* Records the identity of a descriptor. For a file that several sessions have open, pass a nonzero `tag`: it becomes
 * the file offset, which tells their descriptors apart. */
struct file_id descriptor_identify(int fd, uint64_t tag);
bool descriptor_is_file(int fd, const struct file_id *id);

/* ---- timers and epoll instances: all of them have the same inode ---- */

/* Sets a timerfd to expire once. Its interval, which is decades, carries the tag. */
void descriptor_set_timer(int fd, uint64_t tag, int flags, uint64_t at_ns);
bool descriptor_is_timer(int fd, uint64_t tag);

/* Adds `member` for EPOLLIN. Returns 0 or negative errno. */
int descriptor_watch(int epoll_fd, int member);
/* Returns whether `epoll_fd` is the session's. The caller must have verified that `member` is the session's, because
 * then no epoll instance of the program watches it. */
bool descriptor_is_watching(int epoll_fd, int member);

#endif
