/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the reading of cgroup limits (v1 and v2) from mock files. The tightest limit of any ancestor must count. */
#define _GNU_SOURCE
#include "tools/paxshmd/common/cgroup.h"

#include <criterion/criterion.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "tests/tools/paxshmd/own_dir.h"

static struct cgroup_memory m;

TestSuite(cgroup, .init = make_dir, .fini = remove_dir);

/* Creates a file and its parent directories under the test's directory. "@" in the text stands for that directory. */
static void put(const char *name, const char *text)
{
	char path[300];

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	for (char *at = path + sizeof(dir); (at = strchr(at, '/')); at++) {
		*at = '\0';
		mkdir(path, 0700);
		*at = '/';
	}
	FILE *file = fopen(path, "we");
	cr_assert(file, "%s", path);
	for (const char *at = text; *at; at++)
		if (*at == '@')
			fputs(dir, file);
		else
			fputc(*at, file);
	fclose(file);
}

static void look(void)
{
	char proc[64];

	snprintf(proc, sizeof(proc), "%s/proc", dir);
	cgroup_memory(proc, &m);
}

#define UNIFIED "36 25 0:31 / @/cg rw,nosuid shared:9 - cgroup2 cgroup2 rw,nsdelegate\n"

Test(cgroup, without_a_limit_everything_is_left)
{
	look();
	cr_assert_eq(m.left, UINT64_MAX, "nothing is known");
	put("proc/cgroup", "0::/system.slice/paxshmd.service\n");
	put("proc/mountinfo", "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n" UNIFIED);
	put("cg/system.slice/paxshmd.service/memory.max", "max\n");
	put("cg/system.slice/paxshmd.service/memory.current", "4096\n");
	look();
	cr_assert_eq(m.left, UINT64_MAX);
	cr_assert_str_eq(m.file, "");
}

Test(cgroup, the_tightest_group_above_counts)
{
	char expect[200];

	put("proc/cgroup", "0::/job/step\n");
	put("proc/mountinfo", UNIFIED);
	put("cg/job/step/memory.max", "8000000\n");
	put("cg/job/step/memory.current", "1000000\n");
	put("cg/job/step/memory.events", "low 0\noom 5\noom_kill 3\n");
	put("cg/job/memory.max", "6000000\n");
	put("cg/job/memory.current", "5000000\n");
	put("cg/job/memory.stat", "anon 7\ninactive_file 1000000\nactive_file 300000\nslab_reclaimable 200000\n");
	look();
	cr_assert_eq(m.left, 2500000, "files and inodes that the kernel can drop are no obstacle: %lu", m.left);
	cr_assert_eq(m.limit, 6000000);
	snprintf(expect, sizeof(expect), "%s/cg/job/memory.max", dir);
	cr_assert_str_eq(m.file, expect);
	cr_assert_eq(m.killed, 3);
}

Test(cgroup, a_group_that_is_over_its_limit_has_nothing_left)
{
	put("proc/cgroup", "0::/\n");
	put("proc/mountinfo", UNIFIED);
	put("cg/memory.max", "1000\n");
	put("cg/memory.current", "2000\n");
	look();
	cr_assert_eq(m.left, 0);
}

#define OLDER "40 30 0:35 /docker/x @/memory rw - cgroup cgroup rw,memory\n"

Test(cgroup, the_older_hierarchy_is_known_too)
{
	put("proc/cgroup", "9:cpuset:/docker/x\n4:hugetlb,memory:/docker/x/step\n0::/\n");
	put("proc/mountinfo", "39 30 0:34 /docker/x @/cpu rw - cgroup cgroup rw,cpu\n" OLDER);
	put("memory/step/memory.limit_in_bytes", "9223372036854771712\n"); /* this value means "no limit" */
	put("memory/step/memory.usage_in_bytes", "5\n");
	put("memory/step/memory.oom_control", "oom_kill_disable 0\nunder_oom 0\noom_kill 2\n");
	put("memory/memory.limit_in_bytes", "700000\n");
	put("memory/memory.usage_in_bytes", "300000\n");
	put("memory/memory.stat", "inactive_file 9\ntotal_inactive_file 60000\n");
	put("memory/memory.kmem.usage_in_bytes", "40000\n");
	look();
	cr_assert_eq(m.left, 500000, "%lu", m.left);
	cr_assert_eq(m.killed, 2);
}

/* Creates the kernel's configuration file. `format` is its name, with %s for the kernel's release. */
static void put_kernel_config(const char *format, const char *text)
{
	struct utsname kernel;
	char name[200];

	cr_assert_eq(uname(&kernel), 0);
	snprintf(name, sizeof(name), format, kernel.release);
	put(name, text);
}

Test(cgroup, realtime_blocks_the_cpu_controller_only_below_the_root_of_v2)
{
	put("proc/self/cgroup", "0::/system.slice/paxshmd.service\n");
	cr_assert_not(cgroup_realtime_blocks_cpu(dir), "nothing is known of the kernel");
	put_kernel_config("lib/modules/%s/config", "CONFIG_CFS_BANDWIDTH=y\nCONFIG_RT_GROUP_SCHED=y\n");
	cr_assert(cgroup_realtime_blocks_cpu(dir));
	put("proc/self/cgroup", "3:cpu,cpuacct:/system.slice\n0::/system.slice/paxshmd.service\n");
	cr_assert_not(cgroup_realtime_blocks_cpu(dir), "the controller belongs to v1");
	put("proc/self/cgroup", "0::/\n");
	cr_assert_not(cgroup_realtime_blocks_cpu(dir));
	put("sys/fs/cgroup/cgroup.type", "domain\n");
	cr_assert(cgroup_realtime_blocks_cpu(dir), "the root of a container");
}

Test(cgroup, realtime_blocks_nothing_without_rt_group_sched)
{
	put("proc/self/cgroup", "0::/system.slice/paxshmd.service\n");
	put("proc/cmdline", "ro rt_group_sched=0\n");
	put_kernel_config("boot/config-%s", "# CONFIG_RT_GROUP_SCHED is not set\n");
	cr_assert_not(cgroup_realtime_blocks_cpu(dir));
	put_kernel_config("boot/config-%s", "CONFIG_RT_GROUP_SCHED=y\n");
	cr_assert(cgroup_realtime_blocks_cpu(dir), "this kernel does not know the parameter");
	put_kernel_config("boot/config-%s",
			  "CONFIG_RT_GROUP_SCHED=y\n# CONFIG_RT_GROUP_SCHED_DEFAULT_DISABLED is not set\n");
	cr_assert_not(cgroup_realtime_blocks_cpu(dir));
	put("proc/cmdline", "ro\n");
	cr_assert(cgroup_realtime_blocks_cpu(dir));
	put_kernel_config("boot/config-%s", "CONFIG_RT_GROUP_SCHED=y\nCONFIG_RT_GROUP_SCHED_DEFAULT_DISABLED=y\n");
	cr_assert_not(cgroup_realtime_blocks_cpu(dir));
	put("proc/cmdline", "ro rt_group_sched=1\n");
	cr_assert(cgroup_realtime_blocks_cpu(dir));
}
