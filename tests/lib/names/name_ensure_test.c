/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of paxshm_ensure(). A script replaces paxctl: it records its arguments, and reports the result that the test
 * has chosen. */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/lib/two_sessions.h"

static char folder[] = "/tmp/paxshm-ensure-XXXXXX", text[4096];
static char *argv[] = { "/bin/server", "--port", "7 0", NULL };

static void put(const char *name, const void *bytes, size_t len, mode_t mode)
{
	char path[128], made[160];

	snprintf(path, sizeof(path), "%s/%s", folder, name);
	snprintf(made, sizeof(made), "%s.new", path);
	int fd = open(made, O_CREAT | O_WRONLY | O_CLOEXEC, mode);
	cr_assert_eq(write(fd, bytes, len), (ssize_t)len);
	close(fd);
	cr_assert_eq(rename(made, path), 0);
}

static char *get(const char *name)
{
	char path[128];

	snprintf(path, sizeof(path), "%s/%s", folder, name);
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t n = read(fd, text, sizeof(text) - 1);
	close(fd);
	text[n > 0 ? n : 0] = '\0';
	return text;
}

static bool is_there(const char *name)
{
	char path[128];

	snprintf(path, sizeof(path), "%s/%s", folder, name);
	return access(path, F_OK) == 0;
}

static void start_with_paxctl(void)
{
	char script[512], path[128];

	start();
	cr_assert(mkdtemp(folder));
	snprintf(script, sizeof(script),
		 "#!/bin/sh\ncd %s\nfor word; do echo \"$word\"; done >called.new\necho \"$COLOUR\" >colour\nls "
		 "/proc/$$/fd | wc -l >fds\nmv called.new called\n"
		 "(until [ -f say ] || [ \"$((n += 1))\" -gt 3000 ]; do sleep 0.01; done; cat say >&3) &\n",
		 folder);
	put("paxctl", script, strlen(script), 0700);
	snprintf(path, sizeof(path), "%s/paxctl", folder);
	setenv("PAXSHM_PAXCTL", path, 1);
}

static void stop_with_paxctl(void)
{
	char command[128];

	snprintf(command, sizeof(command), "rm -rf %s", folder);
	cr_expect_eq(system(command), 0);
	stop();
}

TestSuite(name_ensure, .init = start_with_paxctl, .fini = stop_with_paxctl, .timeout = 30);

static struct paxshm_name name_of(const char *key, const struct paxshm_child *child)
{
	struct paxshm_name n;

	cr_assert_eq(paxshm_name_init(&n, key, strlen(key), child), 0);
	return n;
}

static void say(int32_t word)
{
	put("say", (int32_t[]){ word, 0 }, 2 * sizeof(word), 0600);
}

/* Waits until the fake paxctl is called, registers the name "n" on host beta, and lets the script report success. */
static void *serve(void *context)
{
	(void)context;
	while (!is_there("called"))
		usleep(1000);
	testbed_name_hold("n", 77, "");
	say(0);
	return NULL;
}

Test(name_ensure, starts_what_does_not_run_and_answers_who_it_is)
{
	static char *envp[] = { "COLOUR=red", "PATH=/usr/bin:/bin", NULL };
	struct paxshm_child child = { .size = sizeof(child), .argv = argv, .envp = envp, .cwd = "/tmp" };
	struct paxshm_name n = name_of("n", &child);
	struct paxshm_who who = PAXSHM_INIT(who);
	unsigned fds = testbed_count_fds();
	char expected[512];
	pthread_t thread;

	cr_expect(!is_there("called"), "paxshm_name_init() starts nothing");
	cr_assert_eq(pthread_create(&thread, NULL, serve, NULL), 0);
	cr_expect_eq(paxshm_ensure(ours, &n, 0, &who), 0);
	pthread_join(thread, NULL);
	cr_expect_eq(who.pid, 77);
	snprintf(expected, sizeof(expected),
		 "ensure\n--tell\n3\n--socket\n%s\n--space\ndefault\n--hex\n--cwd\n/tmp\n6e\n--\n/bin/"
		 "server\n--port\n7 0\n",
		 testbed.path);
	cr_expect_str_eq(get("called"), expected);
	cr_expect_str_eq(get("colour"), "red\n");
	cr_expect_eq(testbed_count_fds(), fds);
	cr_assert_eq(unlink(strcat(strcpy(text, folder), "/called")), 0);
	memset(&who, 0, sizeof(who));
	who.size = sizeof(who);
	cr_expect_eq(paxshm_ensure(ours, &n, 0, &who), 0);
	cr_expect_eq(who.pid, 77, "filled as well when it ran already");
	cr_expect(!is_there("called"));
}

Test(name_ensure, failed_start_says_why_and_leaves_who_alone)
{
	const struct {
		int32_t said;
		int rc;
	} cases[] = { { -ENOENT, -ENOENT }, { -EACCES, -EACCES }, { 3, -ECHILD }, { 0, -ECHILD } };
	struct paxshm_child child = { .size = sizeof(child), .argv = argv };
	struct paxshm_name n = name_of("n", &child);
	struct paxshm_who who = PAXSHM_INIT(who);

	for (unsigned i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		say(cases[i].said);
		cr_expect_eq(paxshm_ensure(ours, &n, 0, &who), cases[i].rc);
		cr_expect_eq(who.host_id, 0);
	}
	put("say", "", 0, 0600);
	cr_expect_eq(paxshm_ensure(ours, &n, 0, &who), -EIO, "it died without a word");
	setenv("PAXSHM_PAXCTL", "/nowhere/paxctl", 1);
	cr_expect_eq(paxshm_ensure(ours, &n, 0, &who), -ENOENT);
}

static void *cancel(void *context)
{
	(void)context;
	while (!is_there("called"))
		usleep(1000);
	paxshm_cancel(ours);
	return NULL;
}

Test(name_ensure, wait_ends_by_deadline_and_cancel)
{
	struct paxshm_child child = { .size = sizeof(child), .argv = argv };
	struct paxshm_name n = name_of("n", &child);
	struct paxshm_who who = PAXSHM_INIT(who);
	pthread_t thread;

	cr_expect_eq(paxshm_ensure(ours, &n, paxshm_deadline_ms(300), &who), -ETIMEDOUT);
	cr_expect(strstr(get("called"), "-w\n0."), "paxctl has the deadline, too");
	cr_assert_eq(unlink(strcat(strcpy(text, folder), "/called")), 0);
	cr_assert_eq(pthread_create(&thread, NULL, cancel, NULL), 0);
	cr_expect_eq(paxshm_ensure(ours, &n, 0, &who), -ECANCELED);
	pthread_join(thread, NULL);
	say(0); /* lets the fake paxctl scripts exit */
}

Test(name_ensure, without_a_child_nothing_is_started)
{
	struct paxshm_who who = PAXSHM_INIT(who);
	struct paxshm_name n = name_of("n", NULL);

	cr_expect_eq(paxshm_ensure(ours, &n, 0, &who), -ESRCH);
	cr_expect(!is_there("called"));
}

/* For a permanent name that runs on another host, paxshm_ensure() starts one standby on this host. */
Test(name_ensure, permanent_name_has_a_stand_by_on_each_host_that_asked)
{
	struct paxshm_child child = { .size = sizeof(child), .argv = argv, .restart = PAXSHM_PERMANENT };
	struct paxshm_name n = name_of("n", &child);
	struct paxshm_who who = PAXSHM_INIT(who);

	testbed_name_hold("n", 77, "");
	say(0);
	cr_expect_eq(paxshm_ensure(ours, &n, 0, &who), 0);
	cr_expect_eq(who.pid, 77);
	cr_expect(strstr(get("called"), "--restart\n"));
	cr_assert_eq(unlink(strcat(strcpy(text, folder), "/called")), 0);
	table_show_claim(testbed.tables, 1, 1, 2, CLAIM_SHOWN_WAITS, LOCK_MODE_EX, name_claim_hash("n", 1), 1);
	cr_expect_eq(paxshm_ensure(ours, &n, 0, &who), 0);
	cr_expect(!is_there("called"), "one for each host, name and user");
	tables_session(testbed.tables, 2)->uid = ours->self.uid = geteuid() + 1; /* simulates a user namespace */
	cr_expect_eq(paxshm_ensure(ours, &n, 0, &who), 0);
	cr_expect(!is_there("called"), "the user is the one that the agent sees");
}

Test(name_ensure, many_are_started_at_once)
{
	struct paxshm_child child = { .size = sizeof(child), .argv = argv };
	struct paxshm_name names[] = { name_of("n", &child), name_of("m", NULL), name_of("r", NULL) };
	pthread_t thread;

	testbed_name_hold("r", 78, "");
	cr_assert_eq(pthread_create(&thread, NULL, serve, NULL), 0);
	cr_expect_eq(paxshm_start_children(ours, names, 3, 0), 2);
	pthread_join(thread, NULL);
	names[1].size = 0;
	cr_expect_eq(paxshm_start_children(ours, names, 3, 0), -EINVAL);
}

Test(name_ensure, a_session_that_only_looks_starts_nothing)
{
	struct paxshm_child child = { .size = sizeof(child), .argv = argv };
	struct paxshm_name names[] = { name_of("r", &child), name_of("m", &child) };
	struct paxshm_who who = PAXSHM_INIT(who);

	testbed_name_hold("r", 78, "");
	ours->look_only = true;
	cr_expect_eq(paxshm_start_children(ours, names, 1, 0), 1, "it runs already");
	cr_expect_eq(paxshm_start_children(ours, names, 2, 0), -EACCES);
	cr_expect_eq(paxshm_ensure(ours, &names[1], 0, &who), -EACCES);
	cr_expect_not(is_there("called"));
}

Test(name_ensure, arguments_are_checked)
{
	struct paxshm_child child = { .size = sizeof(child), .argv = argv, .placement = "alpha" }, unset = { 0 };
	struct paxshm_who who = PAXSHM_INIT(who);
	struct paxshm_name n;

	cr_expect_eq(paxshm_name_init(&n, "n", 1, &unset), -EINVAL);
	cr_expect_eq(paxshm_name_init(&n, "", 0, NULL), -EINVAL);
	cr_expect_eq(paxshm_name_init(NULL, "n", 1, NULL), -EINVAL);
	n = name_of("n", &child);
	say(-EPERM);
	cr_expect_eq(paxshm_ensure(ours, &n, 0, &who), -EPERM);
	cr_expect_eq(paxshm_ensure(ours, NULL, 0, &who), -EINVAL);
	n.key[0] = '\0';
	cr_expect_eq(paxshm_ensure(ours, &n, 0, &who), -EINVAL, "no environment can have it");
	cr_expect_eq(paxshm_ensure(ours, &n, 0, NULL), -EINVAL);
}
