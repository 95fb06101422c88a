/* SPDX-License-Identifier: Apache-2.0 */
/* flock: flock(2) as a peer, with a file for each key. Its locks never leave this host, so it can beat the floor. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "bench/peers/server.h"

/* In a worker. The file of the hot key stays open; the file of a fresh key is made and removed with each pair. */
static int file = -1;
static bool hot;

static void start(const struct bench *b, struct peer_status *status)
{
	(void)b;
	(void)status;
}

static bool checked(struct worker *w, const char *call, int rc)
{
	if (rc < 0)
		worker_fail(w, "%s: %s", call, strerror(errno));
	return rc >= 0;
}

/* In the private folder, which spares flock the walk along the path. */
static const char *file_of(const char *key)
{
	return key + PEER_KEY - PEER_FILE;
}

static bool open_file(struct worker *w, const char *key)
{
	file = open(file_of(key), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	return checked(w, "open", file);
}

static bool enter_folder(struct worker *w, enum work work)
{
	hot = work == WORK_HOT;
	return checked(w, "chdir", chdir(server_path("."))) && (!hot || open_file(w, PEER_HOT_KEY));
}

static bool acquire(struct worker *w, const char *key)
{
	return (hot || open_file(w, key)) && checked(w, "flock", flock(file, LOCK_EX));
}

static bool release(struct worker *w, const char *key)
{
	if (hot)
		return checked(w, "flock", flock(file, LOCK_UN));
	return checked(w, "unlink", unlink(file_of(key))) && checked(w, "close", close(file));
}

const struct peer peer_flock = { .name = "flock, one host",
				 .after_death = "freed at once",
				 .start = start,
				 .open = enter_folder,
				 .acquire = acquire,
				 .release = release };
