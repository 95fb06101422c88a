/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/job/filelock.h"

#include <glob.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/job/batch_job.h"
#include "tools/paxctl/job/environment.h"

#define HOOK "/paxshm/_site/sitecustomize.py"

/* The hook is searched at these paths, relative to paxctl's directory. It works with every Python version, whichever
 * one it was installed for. */
static const char *const places[] = {
	"python" HOOK,                      /* make python */
	"../lib/paxshm/python" HOOK,        /* make install */
	"../lib*/python3*/*-packages" HOOK, /* pip */
	".." HOOK,                          /* pip install --target */
};

/* Looks for the glob pattern `place` below `bin`. `bin` is escaped, because it may contain glob characters. */
static bool find_from(const char *bin, const char *place, char ret_hook[PATH_MAX])
{
	char pattern[3 * PATH_MAX], *end = pattern;
	glob_t found = { 0 };

	for (; *bin; *end++ = *bin++)
		if (strchr("*?[\\", *bin))
			*end++ = '\\';
	snprintf(end, PATH_MAX, "/%s", place);
	bool exists = glob(pattern, 0, NULL, &found) == 0 && realpath(found.gl_pathv[0], ret_hook);

	globfree(&found);
	return exists;
}

static bool find_hook(char ret_hook[PATH_MAX])
{
	char self[PATH_MAX];
	const char *bin = realpath("/proc/self/exe", self) ? dirname(self) : NULL;

	for (size_t i = 0; bin && i < ARRAY_LEN(places); i++)
		if (find_from(bin, places[i], ret_hook))
			return true;
	print_error("paxctl: --filelock needs the Python package of paxshm, which was not installed with the paxctl in "
		    "%s; in the source of paxshm, run \"pip install .\" and use the paxctl that this installs, or "
		    "repeat \"make install\" with PYTHON= naming a Python that has its headers\n",
		    bin ? bin : "use");
	return false;
}

bool filelock_set_path(void)
{
	const char *others = batch_variable("PYTHONPATH");
	char hook[PATH_MAX], *path;

	if (!find_hook(hook))
		return false;
	const char *directory = dirname(hook);

	if (strchr(directory, ':')) {
		print_error(
			"paxctl: cannot add %s to PYTHONPATH, because it contains a colon; install paxshm elsewhere\n",
			directory);
		return false;
	}
	if (asprintf(&path, "%s%s%s", directory, others ? ":" : "", others ? others : "") < 0)
		path = NULL;
	bool is_set = path && setenv("PYTHONPATH", path, 1) == 0 && setenv("PAXSHM_FILELOCK", "1", 1) == 0;

	environment_pass_on_filelock();
	if (!is_set)
		print_error("paxctl: no memory for PYTHONPATH\n");
	free(path);
	return is_set;
}
