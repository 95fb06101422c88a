/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/supervise/lease.h"

#include <errno.h>

#include "lib/base/base.h"
#include "lib/base/lease_times.h"
#include "lib/job/cluster_kind.h"

int lease_read(paxshm_session *s, struct lease *lease)
{
	struct paxshm_status st = PAXSHM_INIT(st);
	int rc = paxshm_status(s, 0, &st);

	if (rc < 0)
		return rc;
	if (st.lease_until_ns == 0)
		return -ESTALE;
	uint64_t until_ms = st.lease_until_ns / NS_PER_MS;

	lease->is_of_pool = cluster_kind(st.cluster) == CLUSTER_OF_POOL;
	lease->length_ms = st.host_lease_ns / NS_PER_MS;
	uint64_t margin_ms = MIN(lease->length_ms / GUARD_MARGIN_PART, GUARD_MARGIN_MS);
	lease->end_ms = st.lease_until_ns == NEVER ? UINT64_MAX : until_ms - MIN(until_ms, margin_ms);
	return 0;
}

uint64_t lease_grace_ms(uint64_t length_ms, uint64_t wanted_ms)
{
	return MIN(wanted_ms, length_ms / 2);
}

uint64_t lease_fence_ms(uint64_t length_ms)
{
	return MIN(length_ms / GUARD_MARGIN_PART, GUARD_MARGIN_MS) -
	       MIN(length_ms / FENCE_MARGIN_PART, FENCE_MARGIN_MS) / 2;
}
