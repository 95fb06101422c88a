/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/names/starter_demand.h"

#include <poll.h>
#include <unistd.h>

#include "lib/job/cluster_kind.h"
#include "lib/job/job_sharing.h"
#include "lib/private.h"

#define AWAIT_NS (10 * NS_PER_S) /* `paxshmd --job` answers in half of this time, unless it hangs */

/* Returns the connection, or -errno if there is no starter to wait for. */
static int ask(const struct paxshm_session *s)
{
	char name[JOB_SHARING_NAME_BYTES];

	if (cluster_kind(s->cluster) != CLUSTER_OF_POOL)
		return -ECONNREFUSED;
	return job_sharing_connect(job_sharing_name_of_agent(s->socket_path, name), JOB_SHARING_STARTER);
}

void starter_demand(struct paxshm_session *s)
{
	if (atom_exchange_seq_cst(&s->has_demanded_starter, true))
		return;
	int fd = ask(s);

	if (fd >= 0)
		close(fd);
}

void paxshm_await_starter(paxshm_session *s, uint64_t deadline_ns)
{
	uint64_t until_ns = MIN(deadline_ns ? deadline_ns : NEVER, sys_now_ns() + AWAIT_NS);
	int fd = ask(s);

	if (fd < 0)
		return;
	for (uint64_t now_ns; (now_ns = sys_now_ns()) < until_ns;)
		if (poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1,
			 (int)((until_ns - now_ns) / NS_PER_MS) + 1) > 0)
			break;
	close(fd);
}
