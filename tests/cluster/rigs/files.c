/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/cluster/rigs/files.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "tests/cluster/rigs/rig.h"

static char whole[8192]; /* the original configuration, as the rig wrote it */

static void read_whole(void)
{
	FILE *file = fopen(rig_path("cluster.conf"), "re");

	cr_assert(file);
	whole[fread(whole, 1, sizeof(whole) - 1, file)] = '\0';
	fclose(file);
}

void files_store(const char *roles)
{
	char text[sizeof(whole) + 512] = "";
	size_t len = 0;
	unsigned n;
	FILE *file;

	if (!whole[0])
		read_whole();
	for (const char *line = whole; *line; line = strchr(line, '\n') + 1) {
		int end = (int)(strstr(line, "role = ") - line);

		if (sscanf(line, "host \"h%u\"", &n) != 1)
			len += (size_t)snprintf(text + len, sizeof(text) - len, "%.*s\n", (int)strcspn(line, "\n"),
						line);
		else if (n <= strlen(roles) && roles[n - 1] != '-')
			len += (size_t)snprintf(text + len, sizeof(text) - len, "%.*srole = %s }\n", end, line,
						roles[n - 1] == 'v' ? "voter" : "observer");
	}
	file = fopen(rig_path("cluster.conf"), "we");
	cr_assert(file);
	fputs(text, file);
	cr_assert_eq(fclose(file), 0);
}

static void reload(unsigned n, const char *event)
{
	unsigned before = rig_log_count(n, event);

	cr_assert(process_signal(&rig->host[n].keeper, SIGHUP));
	RIG_WAIT(rig_log_count(n, event) > before, "host %u: %s", n, event);
}

void files_reload(unsigned n)
{
	reload(n, "event=config.reloaded");
}

void files_reload_refused(unsigned n)
{
	reload(n, "event=config.refused");
}
