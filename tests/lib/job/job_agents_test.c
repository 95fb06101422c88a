/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/job/job_agents.h"

#include <criterion/criterion.h>
#include <ftw.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "lib/base/small_file.h"

static char top[] = "/tmp/job agents.XXXXXX", id[16];
static unsigned named_uid; /* in the names of the directories */

static void start(void)
{
	cr_assert(mkdtemp(top) && chdir(top) == 0);
	snprintf(id, sizeof(id), "%s", strchr(top, '.') + 1); /* a job id that no other test uses */
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *walk)
{
	(void)st, (void)type, (void)walk;
	return remove(path);
}

static void stop(void)
{
	nftw(top, remove_entry, 4, FTW_DEPTH | FTW_PHYS);
}

TestSuite(job_agents, .init = start, .fini = stop, .timeout = 60);

struct agent {
	char folder[80];
	struct sockaddr_un address;
	int fd;
};

/* Creates the directory and the listening socket of a job's agent. Its label is the job's id followed by `rest`. */
static struct agent listen_as(const char *rest)
{
	static unsigned serial;
	struct agent a = { .address.sun_family = AF_UNIX, .fd = socket(AF_UNIX, SOCK_SEQPACKET, 0) };
	char label[64], path[128];

	snprintf(a.folder, sizeof(a.folder), "%s/paxshm-job-%u-%016x", top, named_uid, serial++);
	snprintf(a.address.sun_path, sizeof(a.address.sun_path), "%s/agent.sock", a.folder);
	snprintf(path, sizeof(path), "%s/" JOB_LABEL, a.folder);
	snprintf(label, sizeof(label), "%s%s", id, rest);
	cr_assert(mkdir(a.folder, 0700) == 0 && symlink(label, path) == 0);
	cr_assert(bind(a.fd, (struct sockaddr *)&a.address, sizeof(a.address)) == 0 && listen(a.fd, 1) == 0);
	return a;
}

Test(job_agents, finds_the_living_agent_of_this_job)
{
	listen_as("1 job-of-a-longer-id");
	cr_assert_eq(job_agents_find(JOB_LABEL_OWN, id).sets, 0);
	struct agent a = listen_as(".server job-a");
	struct job_agents found = job_agents_find(JOB_LABEL_OWN, id);

	cr_assert_eq(found.sets, 1);
	cr_assert_str_eq(found.sockets[0], a.address.sun_path);
	close(a.fd);
	cr_assert_eq(job_agents_find(JOB_LABEL_OWN, id).sets, 0);
}

Test(job_agents, agents_of_one_pool_are_one_set)
{
	for (unsigned i = 0; i < 20; i++)
		listen_as(" /home/a pool");
	cr_assert_eq(job_agents_find(JOB_LABEL_OWN, id).sets, 1);
	for (unsigned i = 0; i < 20; i++)
		listen_as(i % 2 ? " job-a" : " job-b");
	struct job_agents found = job_agents_find(JOB_LABEL_OWN, id);

	cr_assert_eq(found.sets, 2);
	cr_assert_str_neq(found.sockets[0], found.sockets[1]);
}

Test(job_agents, trusts_only_a_closed_folder_of_this_user)
{
	struct agent a = listen_as(" job-a");

	cr_assert_eq(chmod(a.folder, 0770), 0);
	cr_assert_eq(job_agents_find(JOB_LABEL_OWN, id).sets, 0);
	cr_assert(chmod(a.folder, 0700) == 0 && rename(a.folder, "moved") == 0 && symlink("moved", a.folder) == 0);
	cr_assert_eq(job_agents_find(JOB_LABEL_OWN, id).sets, 0);
	cr_assert(unlink(a.folder) == 0 && rename("moved", a.folder) == 0);
	cr_assert_eq(job_agents_find(JOB_LABEL_OWN, id).sets, 1);
	if (chown(a.folder, geteuid() + 1, (gid_t)-1) == 0)
		cr_assert_eq(job_agents_find(JOB_LABEL_OWN, id).sets, 0);
}

/* The directory would pass every other check, so it is found if it is opened. In a user namespace it must be, because
 * the same user may have had that uid outside. */
Test(job_agents, does_not_open_a_directory_that_names_another_user)
{
	char map[128] = "";

	small_file_read("/proc/self/uid_map", map, sizeof(map));
	unsigned in_namespace = !strstr(map, "4294967295");

	cr_assert(geteuid() || in_namespace || (chown(top, 65533, (gid_t)-1) == 0 && seteuid(65533) == 0));
	named_uid = geteuid() + 1;
	listen_as(" job-a");
	cr_assert_eq(job_agents_find(JOB_LABEL_OWN, id).sets, in_namespace);
	named_uid = geteuid();
	listen_as(" job-b");
	cr_assert_eq(job_agents_find(JOB_LABEL_OWN, id).sets, in_namespace + 1);
}
