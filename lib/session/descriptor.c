/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/session/descriptor.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/clock.h"

#define TAGGED_INTERVAL_S 1234567891 /* 39 years */

int descriptor_above_stdio(int fd)
{
	int moved = fd < 0 || fd > STDERR_FILENO ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);

	if (moved < 0)
		return fd;
	close(fd);
	return moved;
}

struct file_id descriptor_identify(int fd, uint64_t tag)
{
	struct stat st = { 0 };
	off_t offset = tag ? lseek(fd, (off_t)tag, SEEK_SET) : 0;

	(void)fstat(fd, &st);
	return (struct file_id){ .device = st.st_dev, .inode = st.st_ino, .offset = MAX(offset, 0) };
}

bool descriptor_is_file(int fd, const struct file_id *id)
{
	struct stat st;

	if (fd < 0 || fstat(fd, &st) < 0 || st.st_dev != id->device || st.st_ino != id->inode)
		return false;
	return !id->offset || lseek(fd, 0, SEEK_CUR) == id->offset;
}

static struct timespec interval_of(uint64_t tag)
{
	return (struct timespec){ .tv_sec = TAGGED_INTERVAL_S, .tv_nsec = (long)(tag % NS_PER_S) };
}

void descriptor_set_timer(int fd, uint64_t tag, int flags, uint64_t at_ns)
{
	struct itimerspec at = { .it_interval = interval_of(tag), .it_value = interval_of(tag) };

	if (at_ns != NEVER)
		at.it_value = timespec_of(at_ns);
	timerfd_settime(fd, flags, &at, NULL);
}

bool descriptor_is_timer(int fd, uint64_t tag)
{
	struct timespec ours = interval_of(tag);
	struct itimerspec now;

	return fd >= 0 && timerfd_gettime(fd, &now) == 0 && now.it_interval.tv_sec == ours.tv_sec &&
	       now.it_interval.tv_nsec == ours.tv_nsec;
}

static int control(int epoll_fd, int op, int member)
{
	struct epoll_event e = { .events = EPOLLIN | EPOLLRDHUP };

	return epoll_ctl(epoll_fd, op, member, &e) ? -errno : 0;
}

int descriptor_watch(int epoll_fd, int member)
{
	return control(epoll_fd, EPOLL_CTL_ADD, member);
}

bool descriptor_is_watching(int epoll_fd, int member)
{
	return epoll_fd >= 0 && control(epoll_fd, EPOLL_CTL_MOD, member) == 0;
}
