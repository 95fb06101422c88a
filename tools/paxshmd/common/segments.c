/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/common/segments.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/job/advice.h"
#include "shm/segment.h"
#include "shm/snapshot/snapshot.h"
#include "shm/voter_failure.h"
#include "tools/paxshmd/common/log.h"
#include "tools/paxshmd/common/fence_segment.h"

#define MB (1000u * 1000u)
#define REST_BYTES (16 * MB)     /* for keeper, agent and a few sessions */
#define REST_ADDRESSES (56 * MB) /* address space that is mostly not used */

static unsigned long long in_mb(uint64_t bytes)
{
	return (bytes + MB - 1) / MB;
}

static int check_address_space(const char *cluster, uint64_t bytes, char *why)
{
	struct rlimit most;

	if (getrlimit(RLIMIT_AS, &most) || most.rlim_cur == RLIM_INFINITY || bytes + REST_ADDRESSES <= most.rlim_cur)
		return 0;
	return because(why, -ENOMEM,
		       "not enough address space for %llu MB of shared memory: the limit is %llu MB, the agent needs "
		       "over %llu MB: "
		       "raise that limit (ulimit -v; LimitAS= of the service), or %s",
		       in_mb(bytes), (unsigned long long)most.rlim_cur / MB, in_mb(bytes + REST_ADDRESSES),
		       advice_for_less_memory(cluster));
}

/* RLIMIT_FSIZE applies, because a segment is a file to the kernel. process_reset() has already raised that limit as far
 * as allowed. */
static int check_file_size(const char *name, uint64_t size, const char *settings, char *why)
{
	struct rlimit most;

	if (getrlimit(RLIMIT_FSIZE, &most) || size <= most.rlim_cur)
		return 0;
	return because(why, -EFBIG,
		       "the segment of the %s has %llu MB, and the limit for the size of a file is %llu MB: raise it "
		       "(ulimit -f; LimitFSIZE= of the service), or lower %s",
		       name, in_mb(size), (unsigned long long)most.rlim_cur / MB, settings);
}

int segments_fits(const char *cluster, const struct cgroup_memory *m, uint64_t bytes, char *why)
{
	if (bytes > m->left)
		return because(why, -ENOMEM,
			       "shared memory needs %llu MB, but only %llu MB are left of the %llu MB that %s allows: "
			       "raise that limit (MemoryMax= of the service, the memory that a batch job or container "
			       "asks for), or %s",
			       in_mb(bytes), (unsigned long long)m->left / MB, (unsigned long long)m->limit / MB,
			       m->file, advice_for_full_cgroup(cluster));
	if (m->left - bytes < REST_BYTES)
		log_line(LOG_WARNING,
			 "event=memory.short mb=%llu left_mb=%llu limit=%s text=\"little memory is left beside the "
			 "shared memory. When it is used up, the kernel kills the agent or programs: raise that limit "
			 "(MemoryMax= of the service, the memory that a batch job or container asks for), "
			 "or %s\"",
			 in_mb(bytes), (unsigned long long)(m->left - bytes) / MB, log_quote(m->file),
			 advice_for_full_cgroup(cluster));
	return 0;
}

struct wanted {
	const char *name, *settings; /* `settings` names the settings that its size depends on */
	uint64_t size;
};

static void measure(const struct config *c, struct wanted ret[AGENT_SEGMENTS])
{
	struct agent_limits limits = config_limits(c);
	uint64_t arena = agent_arena_size(&limits);

	if (cluster_kind(c->cluster) == CLUSTER_OF_POOL)
		arena += sizeof(struct voter_failure);
	ret[AGENT_SEGMENT_TABLES] = (struct wanted){ "tables", "locks", align_up(agent_tables_size(&limits), 4096) };
	ret[AGENT_SEGMENT_PRIVATE] =
		(struct wanted){ "agent", "locks, claims or sessions", align_up(agent_private_size(&limits), 4096) };
	ret[AGENT_SEGMENT_ARENA] = (struct wanted){ "arena", "claims or sessions", align_up(arena, 4096) };
	ret[AGENT_SEGMENT_ROLES] = (struct wanted){ "roles", "locks", align_up(sizeof(struct fence_segment), 4096) };
}

static const enum agent_segment order[] = { AGENT_SEGMENT_TABLES, AGENT_SEGMENT_PRIVATE, AGENT_SEGMENT_ARENA,
					    AGENT_SEGMENT_ROLES };

static uint64_t sum(const struct wanted all[AGENT_SEGMENTS])
{
	uint64_t bytes = 0;

	for (unsigned i = 0; i < AGENT_SEGMENTS; i++)
		bytes += all[i].size;
	return bytes;
}

/* A pool's voter has no programs, so it fills only the tables and the log. */
static uint64_t memory_needed(const struct config *c, const struct wanted all[AGENT_SEGMENTS])
{
	struct agent_limits limits = config_limits(c);

	if (!c->is_open || c->hosts[c->self].role != HOST_VOTER)
		return sum(all);
	return snapshot_room_max(&limits.capacity) + (uint64_t)limits.log_slots * limits.value_max;
}

static int measure_and_check(const struct config *c, struct wanted all[AGENT_SEGMENTS], char *why)
{
	struct cgroup_memory group;
	int rc = config_check_size(config_size(c), why);

	if (rc)
		return rc;
	measure(c, all);
	cgroup_memory("/proc/self", &group);
	rc = check_address_space(c->cluster, sum(all), why);
	if (!rc)
		rc = segments_fits(c->cluster, &group, memory_needed(c, all), why);
	for (unsigned i = 0; i < AGENT_SEGMENTS && !rc; i++)
		rc = check_file_size(all[order[i]].name, all[order[i]].size, all[order[i]].settings, why);
	return rc;
}

int segments_check(const struct config *c, char *why)
{
	uint64_t machine = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
	struct wanted all[AGENT_SEGMENTS];
	int rc = measure_and_check(c, all, why);

	if (rc || sum(all) <= machine)
		return rc;
	return because(why, -ENOMEM, "shared memory needs up to %llu MB, but this machine has %llu MB: %s",
		       in_mb(sum(all)), (unsigned long long)machine / MB, advice_for_less_memory(c->cluster));
}

static int make_segment(int *ret, const struct config *c, const struct wanted *w, char *why)
{
	struct segment s = SEGMENT_NONE;
	int rc = segment_create_partly(&s, w->name, w->size, c->lean ? sizeof(struct segment_header) : w->size);

	if (rc)
		return because(why, rc,
			       "cannot allocate %llu bytes of memory for the %s: %s; lower %s, or give this machine "
			       "more memory",
			       (unsigned long long)w->size, w->name, strerror(-rc), w->settings);
	munmap(s.at, s.size); /* the keeper only keeps the descriptor */
	*ret = s.fd;
	return 0;
}

int segments_create(const struct config *c, int ret[AGENT_SEGMENTS], char *why)
{
	struct wanted all[AGENT_SEGMENTS];
	int rc = measure_and_check(c, all, why);

	for (unsigned i = 0; i < AGENT_SEGMENTS && !rc; i++)
		rc = make_segment(&ret[order[i]], c, &all[order[i]], why);
	return rc;
}

int segments_create_config(const struct config *c, int *ret, char *why)
{
	struct segment s = SEGMENT_NONE;
	uint64_t size = align_up(config_bytes(c), 4096);
	int rc = check_file_size("settings", size, "the number of hosts", why);

	if (rc)
		return rc;
	rc = segment_create_partly(&s, "configuration", size, align_up(config_gap(c), 4096));
	if (!rc)
		rc = segment_take(&s, offsetof(struct config, keys), size);
	if (rc) {
		segment_release(&s);
		return because(why, rc, "no memory for the configuration: %s", advice_strerror(-rc));
	}
	config_write(c, s.at);
	munmap(s.at, s.size);
	*ret = s.fd;
	return 0;
}
