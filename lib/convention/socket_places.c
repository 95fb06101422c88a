/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/convention/socket_places.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Anybody can create this directory in /tmp: it is trusted only if this user owns it and alone may write to it. */
static bool is_ours(const char *directory)
{
	struct stat st;

	return lstat(directory, &st) == 0 && S_ISDIR(st.st_mode) && st.st_uid == geteuid() && !(st.st_mode & 022);
}

unsigned socket_places(char place[SOCKET_PLACES][SOCKET_PLACE_BYTES])
{
	const char *run = secure_getenv("XDG_RUNTIME_DIR");
	char directory[40];
	unsigned n = 0;

	strcpy(place[n++], SOCKET_OF_SITE);
	if (run && *run &&
	    snprintf(place[n], SOCKET_PLACE_BYTES, "%s/paxshm/agent.sock", run) < (int)SOCKET_PLACE_BYTES)
		n++;
	/* cron, su and some batch systems set no XDG_RUNTIME_DIR, or that of another machine. */
	snprintf(place[n], SOCKET_PLACE_BYTES, "/run/user/%u/paxshm/agent.sock", (unsigned)geteuid());
	if (strcmp(place[n], place[n - 1]) != 0)
		n++;
	snprintf(directory, sizeof(directory), "/tmp/paxshm-%u", (unsigned)geteuid());
	if (is_ours(directory))
		snprintf(place[n++], SOCKET_PLACE_BYTES, "%s/agent.sock", directory);
	return n;
}

bool socket_places_expect_agent(void)
{
	char place[SOCKET_PLACES][SOCKET_PLACE_BYTES];

	for (unsigned n = socket_places(place); n--;)
		if (access(place[n], F_OK) == 0)
			return true;
	return access("/run/paxshm", F_OK) == 0 || access("/etc/paxshm/paxshmd.conf", F_OK) == 0 || errno == EACCES;
}
