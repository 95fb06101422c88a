/* SPDX-License-Identifier: Apache-2.0 */
/*
 * precious: helpers for the suites of bad input. begin() acquires the lock "precious", and end() checks that nothing
 * that the test did to the agents has affected it.
 */
#ifndef PAXSHM_TESTS_CLUSTER_RIGS_PRECIOUS_H
#define PAXSHM_TESTS_CLUSTER_RIGS_PRECIOUS_H

#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include "tests/cluster/rigs/remote.h"
#include "tests/cluster/rigs/rig.h"

static struct {
	struct remote *owner;
	struct answer grant;
} precious;

static inline void begin(const struct rig_plan *plan, unsigned n)
{
	rig_start(plan);
	precious.owner = remote_new(n);
	precious.grant = remote_lock(precious.owner, "precious");
	cr_assert_eq(precious.grant.rc, 0);
}

static inline void expect_untouched(void)
{
	for (unsigned n = 1; n <= rig->n; n++) {
		if (!rig_runs(n))
			continue;
		struct paxshm_who who = rig_holder(n, "precious");

		cr_assert_eq(who.host_id, precious.owner->host);
		cr_assert_eq(who.pid, (uint32_t)precious.owner->process.pid);
		cr_assert_eq(who.token, precious.grant.grant.token);
	}
	cr_assert_eq(remote_check(precious.owner, "precious"), 0);
}

static inline void end(void)
{
	expect_untouched();
	cr_assert_eq(remote_unlock(precious.owner, "precious"), 0);
	struct answer a = remote_lock(precious.owner, "precious");
	cr_assert_eq(a.rc, 0);
	cr_assert_gt(a.grant.token, precious.grant.grant.token);
	remote_free(precious.owner);
	rig_end();
}

static inline void write_file(const char *path, const char *text)
{
	FILE *file = fopen(path, "we");

	cr_assert(file);
	fputs(text, file);
	cr_assert_eq(fclose(file), 0);
}

/* Runs a paxshmd that must refuse to start. It must exit with `code` and print both `words` and `more`. */
static inline void expect_no_start(const char *config, const char *host, const char *socket, int code,
				   const char *words, const char *more)
{
	char said[4096];
	int status = rig_run(said, sizeof(said),
			     (const char *const[]){ "paxshmd", "--config", config, "--host", host, "--socket", socket,
						    "--state", rig_path("nowhere"), NULL });

	cr_assert(rig_exited(status, code), "status %d: %s", status, said);
	cr_assert(strstr(said, words), "\"%s\" is not in: %s", words, said);
	cr_assert(strstr(said, more), "\"%s\" is not in: %s", more, said);
}

#endif
