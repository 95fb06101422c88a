/* SPDX-License-Identifier: Apache-2.0 */
/* Voters boot with a torn era file, with that of another host or machine, with a new machine id, or without a disk. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "tests/cluster/rigs/power.h"
#include "tools/paxshmd/disk/era_file_format.h"

RIG_SUITE(machines);

#define LONG_LEASE_S 60 /* longer than any wait of a test */

/* ---- damaged era files ---- */

/* Writes half of the next entry into host n's era file, as a power cut in the middle of a write would. */
static void tear_record(unsigned n)
{
	unsigned char bytes[ERA_FILE_SIZE];
	int fd = open(record_of(n), O_RDWR | O_CLOEXEC);
	struct era_entry r;

	cr_assert_eq(read(fd, bytes, sizeof(bytes)), ERA_FILE_SIZE);
	int place = era_file_newest(bytes, sizeof(bytes), &r);

	cr_assert_geq(place, 0);
	r.writes++;
	r.era += 7;
	era_file_encode(&r, bytes);
	cr_assert_eq(pwrite(fd, bytes, ERA_ENTRY_BYTES / 2, !place * (off_t)ERA_FILE_PLACE), ERA_ENTRY_BYTES / 2);
	close(fd);
}

Test(machines, the_records_of_all_voters_are_torn)
{
	rig_start(&(struct rig_plan){ .voters = 3 });
	for (unsigned era = 1; era <= 2; era++) {
		expect_all_vote();
		expect_higher_token(1);
		power_off();
		for (unsigned n = 1; n <= 3; n++)
			tear_record(n);
		power_on();
	}
	expect_all_vote();
	expect_higher_token(2);
	cr_assert_lt(era_on(1).era, 7, "half a record was believed");
	for (unsigned n = 1; n <= 3; n++)
		cr_assert_eq(rig_log_count(n, "event=record.unreadable"), 0);
	rig_end();
}

/* Host 1 has a copy of host 2's era file. It must ignore the file, and write one that works at the next power cut. */
Test(machines, a_voter_has_the_record_of_another_one)
{
	char said[512], theirs[192];

	rig_start(&(struct rig_plan){ .voters = 3 });
	expect_all_vote();
	expect_higher_token(1);
	power_off();
	strcpy(theirs, record_of(2));
	cr_assert_eq(rig_run(said, sizeof(said), (const char *const[]){ "cp", theirs, record_of(1), NULL }), 0, "%s",
		     said);
	power_on();
	expect_all_vote();
	expect_higher_token(1);
	cr_assert_eq(rig_log_count(1, "event=record.unreadable"), 1);
	cr_assert_eq(rig_log_count(1, "event=voter.votes_again"), 1, "it took a vote without asking the others");

	power_off();
	for (unsigned n = 1; n <= 2; n++)
		rig_start_host(n, false);
	rig_settle(0);
	expect_higher_token(1);
	rig_end();
}

/* ---- boot ids and machine ids ---- */

static struct {
	unsigned boot, system, board; /* the boot id and machine ids that the next keeper will read */
	bool is_diskless;
} machine = { 1, 1, 1, false };

static void write_id(const char *path, unsigned n, unsigned id)
{
	FILE *file = fopen(path, "we");

	if (!file || fprintf(file, "%08x-0000-4000-8000-%012x\n", id, n) < 0 || fclose(file))
		_exit(126);
}

static void be_machine(unsigned n)
{
	if (unshare(CLONE_NEWNS) || mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) ||
	    mount("ids", "/sys/class", "tmpfs", 0, NULL) || mkdir("/sys/class/dmi", 0755) ||
	    mkdir("/sys/class/dmi/id", 0755))
		_exit(126);
	write_id("/sys/class/dmi/id/product_uuid", n, machine.board);
	write_id("/sys/class/boot", n, machine.boot);
	write_id("/sys/class/system", n, machine.system);
	if (mount("/sys/class/boot", "/proc/sys/kernel/random/boot_id", NULL, MS_BIND, NULL) ||
	    mount("/sys/class/system", "/etc/machine-id", NULL, MS_BIND, NULL))
		_exit(126);
	if (machine.is_diskless && ((mkdir(rig->host[n].state, 0755) && errno != EEXIST) ||
				    mount("state", rig->host[n].state, "tmpfs", 0, NULL)))
		_exit(126);
}

static void start_machines(const char *settings, unsigned observers)
{
	if (geteuid() || access("/etc/machine-id", F_OK))
		cr_skip_test("to mount over /etc/machine-id needs root, and that file");
	rig_start(&(struct rig_plan){
		.voters = 3, .observers = observers, .settings = settings, .in_keeper = be_machine });
	expect_all_vote();
	expect_higher_token(1);
}

static void start_with_long_lease(void)
{
	struct timespec up;
	char settings[32];

	clock_gettime(CLOCK_BOOTTIME, &up);
	if (up.tv_sec <= LONG_LEASE_S)
		cr_skip_test("this machine has not run for a lease");
	snprintf(settings, sizeof(settings), "host_lease_ms = %d000\n", LONG_LEASE_S);
	start_machines(settings, 0);
}

Test(machines, voters_that_booted_more_than_a_lease_ago_begin_an_era_at_once)
{
	start_with_long_lease();
	power_off();
	machine.boot++;
	power_on();
	expect_all_vote();
	expect_higher_token(2);
	rig_end();
}

/* Reboots the voters with `*id` changed, as if their disks had moved to other machines. The old machines may have just
 * voted, so the new era must wait for a whole lease. */
static void move_disks(unsigned *id)
{
	uint64_t leases_end;

	start_with_long_lease();
	power_off();
	machine.boot++;
	++*id;
	leases_end = paxshm_deadline_ms(LONG_LEASE_S * 1000ull);
	power_on();
	for (unsigned n = 1; n <= 3; n++) {
		expect_in_status(n, "the next era opens in");
		RIG_WAIT(era_on(n).opens_ns >= leases_end, "host %u waits for a whole lease", n);
		cr_assert_not(rig_status(n).quorum);
	}
	for (unsigned n = 1; n <= 3; n++)
		cr_assert_eq(rig_stop_host(n), 0);
	rig_end();
}

Test(machines, with_the_disks_of_other_machines_wait_for_a_whole_lease)
{
	move_disks(&machine.board);
}

Test(machines, and_so_do_those_with_another_machine_id)
{
	move_disks(&machine.system);
}

Test(machines, whose_id_is_new_at_each_boot_keep_their_records)
{
	start_machines(NULL, 0);
	uint64_t history = rig_status(1).history;

	for (unsigned n = 1; n <= 2; n++) {
		power_off();
		machine.boot++;
		machine.system++;
		power_on();
		expect_all_vote();
		expect_higher_token(n);
	}
	cr_assert_eq(rig_status(1).history, history);
	rig_end();
}

/* ---- no disk at all ---- */

static void boot_diskless(unsigned n, bool bootstrap)
{
	machine.boot++;
	machine.system++;
	rig_start_host(n, bootstrap);
}

Test(machines, without_disks_say_what_that_means_and_are_rebooted_one_by_one)
{
	struct remote *owner;

	machine.is_diskless = true;
	start_machines(NULL, 1);
	owner = remote_new(4);
	cr_assert_eq(remote_lock(owner, "held").rc, 0);
	for (unsigned n = 1; n <= 3; n++) {
		cr_assert_eq(rig_log_count(n, "event=record.in_memory"), 1);
		expect_in_status(n, "era file in memory: a reboot removes it");
		power_off_host(n);
		boot_diskless(n, n == 1); /* as if --bootstrap had been left in one host's boot image */
		expect_all_vote();
		expect_higher_token(n);
	}
	cr_assert_eq(remote_check(owner, "held"), 0);
	remote_free(owner);
	rig_end();
}

/* A new cluster's fencing tokens start from the beginning, so its bootstrap must wait until the observer, which knows
 * the old cluster, has restarted. */
Test(machines, without_disks_found_another_cluster_after_a_power_cut)
{
	machine.is_diskless = true;
	start_machines(NULL, 1);
	uint64_t history = rig_status(1).history;

	power_off();
	for (unsigned n = 1; n <= 3; n++)
		boot_diskless(n, n == 1);
	rig_log_wait(1, "event=founding.waits");
	cr_assert_eq(rig_stop_host(4), 0);
	rig_start_host(4, false);
	expect_all_vote();
	cr_assert_neq(rig_status(1).history, history);
	rig_end();
}
