/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxcluster/assign.h"

#include <stdio.h>
#include <stdlib.h>

#include "lib/base/print.h"

typedef void visit(const char *name, const char *value);

static void visit_all(const struct cluster *c, visit *visit)
{
	char name[32], value[32];

	visit("PAXCLUSTER_DIR", c->dir);
	snprintf(value, sizeof(value), "%u", cluster_size(c));
	visit("PAXCLUSTER_HOSTS", value);
	if (c->netns)
		visit("PAXCLUSTER_NETNS", c->tag);
	for (unsigned n = 1; n <= cluster_size(c); n++) {
		snprintf(name, sizeof(name), "PAXSHM_SOCKET_%u", n);
		visit(name, cluster_path(c, n, "agent.sock"));
		snprintf(name, sizeof(name), "PAXCLUSTER_PID_%u", n);
		snprintf(value, sizeof(value), "%d", (int)cluster_keeper(c, n).pid);
		visit(name, value);
	}
}

static void print_assignment(const char *name, const char *value)
{
	print("%s='", name);
	for (; *value; value++)
		*value == '\'' ? (void)print("'\\''") : print_verbatim(stdout, value, 1);
	print("'\n");
}

static void print_name(const char *name, const char *)
{
	print(" %s", name);
}

void assign_print(const struct cluster *c)
{
	visit_all(c, print_assignment);
	print("export"); /* on a separate line, because scripts parse the plain assignments */
	visit_all(c, print_name);
	print("\n");
}

static void set_variable(const char *name, const char *value)
{
	setenv(name, value, 1);
}

void assign_environment(const struct cluster *c)
{
	visit_all(c, set_variable);
}
