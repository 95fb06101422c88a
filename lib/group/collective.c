/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/group/collective.h"

#include <errno.h>
#include <sys/utsname.h>
#include <time.h>

#include "lib/base/base.h"
#include "lib/open/open.h"
#include "shm/sys.h"

#define TESTS_A_NAP 8u /* tests between two naps; each advances MPI's operation by one step */
#define NAP_MAX_NS (4 * NS_PER_MS)
#define NAP_SHARE 16u /* a nap is this fraction of the time waited so far, and so adds little to it */

static int failed(void)
{
	return open_refuse(-ECOMM, "a collective operation of MPI failed");
}

int collective_max(const struct paxshm_group *g, int among, int32_t *values, size_t count)
{
	uint64_t began_ns = sys_now_ns();

	if (g->begin_max(g->context, among, values, (int)count))
		return failed();
	for (unsigned tests = 1;; tests++) {
		int done = g->test(g->context);

		if (done)
			return done < 0 ? failed() : 0;
		if (tests % TESTS_A_NAP)
			continue;
		uint64_t nap_ns = (sys_now_ns() - began_ns) / NAP_SHARE + 1;

		nanosleep(&(struct timespec){ .tv_nsec = (long)MIN(nap_ns, NAP_MAX_NS) }, NULL);
	}
}

int collective_barrier(const struct paxshm_group *g)
{
	return collective_max(g, PAXSHM_AMONG_RANKS, &(int32_t){ 0 }, 1);
}

int collective_share(const struct paxshm_group *g, int among, bool sends, void *bytes, size_t size)
{
	int32_t *words = bytes;

	ASSERT(size % sizeof(*words) == 0);
	for (size_t i = 0; i < size / sizeof(*words) && !sends; i++)
		words[i] = COLLECTIVE_NOTHING;
	return collective_max(g, among, words, size / sizeof(*words));
}

int collective_first(const struct paxshm_group *g, bool fact)
{
	int32_t negated = fact ? -g->rank : -COLLECTIVE_NOBODY;
	int rc = collective_max(g, PAXSHM_AMONG_RANKS, &negated, 1);

	return rc ? rc : -negated;
}

int collective_agree(const struct paxshm_group *g, int rc)
{
	struct {
		int32_t rc;
		char reason[OPEN_REASON_BYTES];
	} failure = { .rc = rc };
	struct utsname node;

	if (rc == -ECOMM)
		return rc;
	int first = collective_first(g, rc != 0);

	if (first < 0 || first == COLLECTIVE_NOBODY)
		return MIN(first, 0);
	uname(&node);
	snprintf(failure.reason, sizeof(failure.reason), "rank %d on %s: %s", g->rank, node.nodename,
		 paxshm_open_reason());
	rc = collective_share(g, PAXSHM_AMONG_RANKS, first == g->rank, &failure, sizeof(failure));
	return rc ? rc : open_refuse(failure.rc, "%s", failure.reason);
}
