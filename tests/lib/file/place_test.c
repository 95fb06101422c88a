/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of place.c, with a faked mount table. */
#define _GNU_SOURCE
#include "lib/file/place.h"

#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>

#include "tests/lib/file/fake_mount.h"

Test(place, all_paths_of_a_file_have_one_place)
{
	set_mounts("1 0 8:1 / / rw - xfs /dev/a rw\n"
		   "2 1 0:5 / /home rw - nfs4 server:/export rw\n"
		   "3 1 0:6 / /mnt/u rw - nfs4 server:/export/u rw\n"
		   "4 1 0:5 /u/data /data rw - nfs4 server:/export rw\n"
		   "5 1 0:5 /u/data/f /etc/bound rw - nfs4 server:/export rw\n");
	uint64_t place = place_of_file("/home/u/data/f");

	cr_expect_eq(place_of_file("/mnt/u/data/f"), place);
	cr_expect_eq(place_of_file("/data/f"), place);
	cr_expect_neq(place_of_file("/etc/other"), place);
	cr_expect_eq(place_of_file("/etc/bound"), place);
	cr_expect_neq(place_of_file("/data/g"), place);
	cr_expect_eq(place_find_mount("/database/f").point_len, 0);
}

static const char *after_access;

int access(const char *path, int mode)
{
	if (after_access)
		snprintf(mounts, sizeof(mounts), "%s", after_access);
	return faccessat(AT_FDCWD, path, mode, 0);
}

Test(place, a_mount_that_has_expired_is_mounted_again)
{
	set_mounts("1 0 0:4 / /projects rw - autofs auto.projects rw\n");
	after_access =
		"1 0 0:4 / /projects rw - autofs auto.projects rw\n2 1 0:5 / /projects/lab rw - nfs4 s:/lab rw\n";
	cr_expect_eq(place_find_mount("/projects/lab/table").kind, MOUNT_NFS4);
}

/* cppcheck takes a call of mount(2) for an initializer of struct mount. */
static int (*const mount_at)(const char *, const char *, const char *, unsigned long, const void *) = mount;

/* The two tests below use real mounts, on a tmpfs at /mnt that no other process sees. */
static void mount_privately(void)
{
	if (unshare(CLONE_NEWNS) < 0 || mount_at(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0 ||
	    mount_at("own", "/mnt", "tmpfs", 0, NULL) < 0)
		cr_skip_test("this user cannot mount");
	cr_assert(mkdir("/mnt/in", 0700) == 0 && mkdir("/mnt/out", 0700) == 0);
}

Test(place, many_directories_share_one_reading_of_the_table)
{
	mount_privately();
	time_t begun = time(NULL);

	for (int i = 0; i < 100; i++) {
		char path[64];

		snprintf(path, sizeof(path), "/mnt/%s/absent-%d/f", i % 2 ? "in" : "out", i);
		cr_assert_eq(place_find_mount(path).point_len, strlen("/mnt"));
	}
	cr_expect_leq(tables_read, 1 + time(NULL) - begun);
}

Test(place, a_mount_is_noticed_as_soon_as_it_appears_or_goes)
{
	mount_privately();
	cr_expect_eq(place_find_mount("/mnt/in/f").point_len, strlen("/mnt"));
	cr_assert_eq(mount_at("new", "/mnt/out", "tmpfs", 0, NULL), 0);
	cr_expect_eq(place_find_mount("/mnt/out/absent/f").point_len, strlen("/mnt/out"));
	cr_assert_eq(umount("/mnt/out"), 0);
	cr_expect_eq(place_find_mount("/mnt/out/f").point_len, strlen("/mnt"));
}

Test(place, a_file_that_has_just_been_bound_has_the_place_of_its_source)
{
	mount_privately();
	cr_assert(shell("touch /mnt/in/f /mnt/out/f"));
	uint64_t place = place_of_file("/mnt/in/f");

	cr_assert_eq(mount_at("/mnt/in/f", "/mnt/out/f", NULL, MS_BIND, NULL), 0);
	cr_expect_eq(place_of_file("/mnt/out/f"), place);
}

Test(place, file_systems_with_one_source_differ)
{
	set_mounts("1 0 0:1 / /a rw - beegfs beegfs_nodev rw,cfgFile=/etc/a.conf\n"
		   "2 0 0:2 / /b rw - beegfs beegfs_nodev rw,cfgFile=/etc/b.conf\n"
		   "3 0 0:3 / /c rw - fuse.s3fs s3fs rw\n4 0 0:4 / /d rw - fuse.s3fs s3fs rw\n"
		   "5 0 0:5 / /e rw - tmpfs tmpfs rw\n6 0 0:6 / /f rw - tmpfs tmpfs rw\n");
	cr_expect_neq(place_of_file("/a/x"), place_of_file("/b/x"));
	cr_expect_neq(place_of_file("/c/x"), place_of_file("/d/x"));
	cr_expect_neq(place_of_file("/e/x"), place_of_file("/f/x"));
}

Test(place, the_format_never_changes)
{
	set_mounts("1 0 0:1 /b /m rw - nfs s:/a rw\n");
	static const char *const names[] = { "s:", "a", "b", "c" };
	uint64_t place = 0;

	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		place = hash_bytes(place, names[i], strlen(names[i]));
	cr_expect_eq(place_of_file("/m/c"), place);
	cr_expect_eq(place_of_pool("/m/c"), hash_bytes(place, "", 0));
}

static bool may_be_part(const char *table)
{
	set_mounts(table);
	return place_find_mount("/data/file").may_be_part;
}

Test(place, a_container_may_have_bound_a_part_of_an_nfs_export)
{
	cr_expect(may_be_part("1 0 0:9 / /data rw master:7 - nfs4 s:/ada/shared rw\n"));
	cr_expect(may_be_part("1 0 0:9 / /data rw shared:8 master:7 - nfs4 s:/ada/shared rw\n"));
	cr_expect(may_be_part("1 0 0:9 / /data rw - nfs s:/ada/shared rw\n"));
	cr_expect_not(may_be_part("1 0 0:9 / /data rw shared:7 - nfs4 s:/ada/shared rw\n"), "the node's own mount");
	cr_expect_not(may_be_part("1 0 0:9 / /data rw master:7 - lustre s:/fs rw\n"), "Lustre shows a bind's root");
}

Test(place, only_known_locks_are_trusted)
{
	static const struct {
		const char *mount;
		bool has_locks;
	} cases[] = {
		{ "xfs /dev/a rw", true },
		{ "nfs s:/ rw,vers=3,local_lock=none", true },
		{ "nfs s:/ rw,vers=3,local_lock=flock", true },
		{ "nfs s:/ rw,vers=3,nolock", false },
		{ "nfs4 s:/ rw,local_lock=posix", false },
		{ "nfs4 s:/ rw,local_lock=all", false },
		{ "lustre s@tcp:/l rw,flock,nolock", true },
		{ "lustre s@tcp:/l rw,localflock", false },
		{ "lustre s@tcp:/l rw,noflock", false },
		{ "ceph s:/ rw", true },
		{ "gpfs gpfs0 rw", false },
	};

	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		mount_as(cases[i].mount);
		cr_expect_eq(place_find_mount(below_top("f")).has_locks, cases[i].has_locks, "%s", cases[i].mount);
	}
}
