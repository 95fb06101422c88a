/* SPDX-License-Identifier: Apache-2.0 */
/*
 * segment: shared memory without a name. A memfd of fixed size, allocated at once, sealed against shrinking, growing
 * and further seals, mode 0600. Other processes get it only as a descriptor: there is no path that could be guessed,
 * linked or truncated.
 */
#ifndef PAXSHM_SHM_SEGMENT_H
#define PAXSHM_SHM_SEGMENT_H

#include <stddef.h>
#include <stdint.h>

struct segment {
	int fd;   /* -1: none */
	void *at; /* NULL: not mapped */
	uint64_t size;
};

#define SEGMENT_NONE ((struct segment){ .fd = -1 })

/*
 * Creates a zeroed segment and maps it writable. The memory is allocated now, so that no later access gets SIGBUS.
 * Returns 0, -ENOMEM or another -errno; on failure *ret is untouched.
 */
int segment_create(struct segment *ret, const char *debug_name, uint64_t size);

/*
 * Like segment_create(), but allocates only the first `taken` bytes. Other ranges must be allocated with segment_take()
 * before their first use; it returns 0 or -ENOMEM.
 */
int segment_create_partly(struct segment *ret, const char *debug_name, uint64_t size, uint64_t taken);
int segment_take(const struct segment *s, uint64_t from, uint64_t to);

/* Maps one that came as a descriptor; takes the descriptor over on success only. Checks that it is
 * sealed against shrinking: -EPROTO when it is not or is smaller than a header. `child_keeps`: false
 * keeps the mapping out of forked children. */
int segment_map(struct segment *ret, int fd, bool writable, bool child_keeps);

/* A second descriptor of the same memory through which it can never be mapped writable. */
int segment_open_readonly(const struct segment *s);

/*
 * segment_touch() prefaults the next SEGMENT_BITE bytes from *at on and advances *at, so that later accesses do not
 * wait for page faults. It returns false if all is mapped, or if the kernel cannot prefault (before Linux 5.14).
 */
#define SEGMENT_BITE (256u * 1024)
bool segment_touch(const struct segment *s, uint64_t *at);

/* Unmaps and closes; takes half-built and empty ones, and leaves SEGMENT_NONE. */
void segment_release(struct segment *s);

#endif
