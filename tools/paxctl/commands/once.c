/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl once FILE -- CMD: paxctl lock --file, with the steps of lib/file/marker.h. */
#include <errno.h>
#include <string.h>

#include "lib/base/print.h"
#include "lib/file/marker.h"
#include "tools/paxctl/commands/lock.h"

/* The output of `fill > >(gzip >out)` is complete when gzip has ended. But the command may also have started a daemon. */
#define LINGER_S 10u

static char marker[PATH_MAX];

static int refuse_directory(const char *path)
{
	print_error("paxctl: %s: the marker must be a file, not a directory, so the command was not run\n", path);
	return EXIT_USAGE;
}

static int skip_unless_needed(bool again)
{
	int rc = marker_needed(marker, again);

	if (rc == -EISDIR)
		return refuse_directory(marker);
	if (rc < 0) {
		print_error("paxctl: %s: the marker cannot be created, so the command was not run: %s\n", marker,
			    strerror(-rc));
		return EXIT_OS;
	}
	return rc ? LOCK_GOES_ON : 0;
}

static int skip_if_done(void)
{
	return skip_unless_needed(true);
}

static void warn_of_early_marker(void)
{
	print_error("paxctl: %s: warning: this file appeared while the command ran, so other callers take the work as "
		    "done: either the command writes it (name another marker), or a caller that does not share these "
		    "locks did the work too (separate jobs need PAXSHM_POOL)\n",
		    marker);
}

static int mark_as_done(const struct foreground *f)
{
	/* A program may answer SIGTERM with a checkpoint and the status 0. This cannot catch every such case: Slurm's
	 * proctrack/linuxproc signals children before their parents, and at the time limit no SIGCONT comes first. */
	if (foreground_cut_short(f)) {
		print_error("paxctl: %s: the marker was not created, because the command was asked to terminate\n",
			    marker);
		return EXIT_OS;
	}
	int rc = marker_create(marker);

	if (rc < 0) {
		print_error("paxctl: %s: the command has succeeded, but the marker cannot be created: %s\n", marker,
			    strerror(-rc));
		return EXIT_OS;
	}
	if (rc == MARKER_EXISTED)
		warn_of_early_marker();
	return 0;
}

static void check_not_marked(void)
{
	if (marker_exists(marker) > 0)
		warn_of_early_marker();
}

int command_once(int argc, char **argv, struct common *common)
{
	static const struct lock_steps steps = { skip_if_done, mark_as_done, check_not_marked, LINGER_S };
	struct lock_options options;

	once_options_parse(&options, argc, argv, common);
	int rc = marker_resolve(options.key, marker);

	if (rc < 0)
		return rc == -EISDIR ? refuse_directory(options.key) : fail_for_path(options.key, rc);
	int status = skip_unless_needed(false);

	if (status != LOCK_GOES_ON)
		return status;
	options.key = file_key(marker, options.file_keys[0]);
	return lock_and_run(&options, &steps);
}
