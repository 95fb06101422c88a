/* SPDX-License-Identifier: Apache-2.0 */
/* verbs_none: stands in for verbs_device.c and verbs_pair.c where the build found no headers of libibverbs (see the
 * Makefile). */
#include <errno.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "net/rdma/verbs.h"

/* A kernel without RDMA has no such directory. */
bool verbs_exist(void)
{
	return access("/sys/class/infiniband", F_OK) == 0;
}

#pragma GCC diagnostic ignored "-Wunused-parameter"

int verbs_open(struct verbs **ret, const union address *own, unsigned pairs, const char **ret_why)
{
	*ret_why = "this paxshmd was built without RDMA: rebuild it on a machine where libibverbs-dev "
		   "(rdma-core-devel) is installed";
	return -ENOSYS;
}

void verbs_close(struct verbs *v)
{
	ASSERT(!v);
}
void pair_close(struct verbs_pair *p)
{
	ASSERT(!p);
}

/* verbs_open() always fails in this build, so these can never be called. */
#define NONE(call) \
	call \
	{ \
		base_assert_failed("there is an RDMA device", __FILE__, __LINE__); \
	}

NONE(void verbs_event_fds(const struct verbs *v, int ret_fds[2]))
NONE(void verbs_on_cq_event(struct verbs *v))
NONE(void verbs_on_async_event(struct verbs *v))
NONE(void verbs_get_cq_event(struct verbs *v))
NONE(void verbs_check(struct verbs *v))
NONE(bool verbs_arm(struct verbs *v))
NONE(bool verbs_failed(struct verbs *v))
NONE(bool verbs_poll_cq(struct verbs *v))
NONE(bool verbs_next(struct verbs *v, struct verbs_message *ret))
NONE(int pair_open(struct verbs_pair **ret, struct verbs *v, const union address *own, uint32_t tag,
		   struct rdma_endpoint *ret_endpoint, const char **ret_why))
NONE(uint32_t pair_tag(const struct verbs_pair *p))
NONE(int pair_connect(struct verbs_pair *p, const struct rdma_endpoint *theirs))
NONE(const char *pair_cannot_reach(const struct verbs_pair *pair, const struct rdma_endpoint *endpoint,
				   const union address *host))
NONE(size_t pair_send(struct verbs_pair *p, const void *bytes, size_t len))
NONE(uint64_t pair_sent(const struct verbs_pair *p))
NONE(uint64_t pair_taken(const struct verbs_pair *p))
NONE(const char *pair_failure(const struct verbs_pair *p))
NONE(void pair_stop(struct verbs_pair *p))
NONE(uint64_t pair_received(const struct verbs_pair *p))
NONE(int pair_sent_last(const struct verbs_pair *p, struct stream_buffer *out, uint64_t *ret_from))
