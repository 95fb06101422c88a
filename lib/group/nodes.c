/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/group/nodes.h"

#include <sys/utsname.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/small_file.h"
#include "lib/group/collective.h"

#define BATCH 512 /* nodes in one operation */

/* Identifies the machine. The boot id distinguishes machines with the same name, so that each gets an agent, and the
 * agents can report the duplicate name. */
static uint64_t machine_hash(void)
{
	struct utsname name;
	char boot[40] = "";

	small_file_read("/proc/sys/kernel/random/boot_id", boot, sizeof(boot));
	uname(&name);
	return hash_bytes(hash_bytes(0, boot, sizeof(boot)), name.nodename, strlen(name.nodename));
}

/* Counts the nodes that have the same `value` as this one: those before it, and all. */
static int count_equal(const struct paxshm_group *g, uint64_t value, int32_t *ret_before, int32_t *ret_all)
{
	*ret_before = *ret_all = 0;
	for (int32_t first = 0; first < g->nodes; first += BATCH) {
		int32_t values[BATCH][2], n = MIN(g->nodes - first, BATCH);

		for (int32_t i = 0; i < n; i++) {
			values[i][0] = values[i][1] = COLLECTIVE_NOTHING;
			if (first + i == g->node)
				memcpy(values[i], &value, sizeof(value));
		}
		int rc = collective_max(g, PAXSHM_AMONG_NODES, (int32_t *)values, 2 * (size_t)n);

		if (rc)
			return rc;
		for (int32_t i = 0; i < n; i++) {
			bool equal = memcmp(values[i], &value, sizeof(value)) == 0;

			*ret_before += equal && first + i < g->node;
			*ret_all += equal;
		}
	}
	return 0;
}

int nodes_find(const struct paxshm_group *g, struct nodes *ret)
{
	int32_t before, all;
	int rc = count_equal(g, machine_hash(), &before, &all);
	bool starts = before == 0;

	if (rc == 0)
		rc = count_equal(g, starts, &before, &all);
	if (rc == 0)
		*ret = starts ? (struct nodes){ all, before } : (struct nodes){ g->nodes - all, -1 };
	return rc;
}
