/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxcluster/cluster.h"

#include <dirent.h>
#include <errno.h>
#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "lib/base/print.h"
#include "tools/paxcluster/net.h"
#include "tools/paxcluster/say.h"

const char *cluster_path(const struct cluster *c, unsigned n, const char *name)
{
	static char paths[4][CLUSTER_PATH + 64];
	static unsigned turn;
	char *path = paths[turn++ % 4];

	if (n)
		snprintf(path, sizeof(paths[0]), "%s/%u/%s", c->dir, n, name);
	else
		snprintf(path, sizeof(paths[0]), "%s/%s", c->dir, name);
	return path;
}

/* ---- making ---- */

/* Ends the line with `value` in double quotes, and a backslash before each character of `special`. */
static void write_quoted(FILE *file, const char *value, const char *special)
{
	putc('"', file);
	for (; *value; value++)
		fprintf(file, strchr(special, *value) ? "\\%c" : "%c", *value);
	fprintf(file, "\"\n");
}

/* Writes "key=value" in the syntax of the configuration. The value is quoted, which numbers tolerate, unless it has its
 * own quotes. */
static void write_setting(FILE *file, const char *setting)
{
	const char *value = strchr(setting, '=') + 1;

	if (memchr(setting, '{', (size_t)(value - setting))) { /* a whole entry */
		fprintf(file, "%s\n", setting);
		return;
	}
	fprintf(file, "%.*s = ", (int)(value - 1 - setting), setting);
	if (*value == '"') {
		fprintf(file, "%s\n", value);
		return;
	}
	write_quoted(file, value, "\"\\");
}

static bool is_set(const char *const *settings, unsigned n, const char *key)
{
	for (unsigned i = 0; i < n; i++)
		if (strncasecmp(settings[i], key, strlen(key)) == 0 && settings[i][strlen(key)] == '=')
			return true;
	return false;
}

/* A new key, as paxshmd --create-key writes it. */
static int write_key(const char *path)
{
	unsigned char key[32];
	FILE *file;

	if (getrandom(key, sizeof(key), 0) != sizeof(key))
		return say(-errno, "cannot get a random number");
	file = fopen(path, "wex");
	if (!file)
		return say_unwritten(-errno, path);
	fchmod(fileno(file), 0400);
	for (unsigned i = 0; i < sizeof(key); i++)
		fprintf(file, "%02x", key[i]);
	putc('\n', file);
	int rc = file_close(file);
	return rc < 0 ? say_unwritten(rc, path) : 0;
}

/* Writes a setting, unless the caller has given it. */
static void write_default(FILE *file, const char *const *settings, unsigned n, const char *key, const char *value)
{
	if (!is_set(settings, n, key))
		fprintf(file, "%s = %s\n", key, value);
}

/* Writes the settings that say whether links are encrypted, and with which key. */
static int write_links(const struct cluster *c, FILE *file, const char *const *settings, unsigned n)
{
	const char *path = cluster_path(c, 0, "key");

	if (c->plain) {
		write_default(file, settings, n, "key", "none");
		write_default(file, settings, n, "insecure", "yes");
		return 0;
	}
	if (is_set(settings, n, "key"))
		return 0;
	fputs("key = ", file);
	write_quoted(file, path, "\"\\$");
	return write_key(path);
}

static int write_configuration(const struct cluster *c, const uint16_t *ports, const char *const *settings, unsigned n)
{
	const char *path = cluster_path(c, 0, "cluster.conf");
	FILE *file = fopen(path, "we");

	if (!file)
		return say_unwritten(-errno, path);
	write_default(file, settings, n, "cluster", c->tag);
	write_default(file, settings, n, "locks", "4096");
	write_default(file, settings, n, "default_space", "shared");
	if (c->spaces)
		fprintf(file, "spaces = %u\n", c->spaces);
	for (unsigned i = 0; i < n; i++)
		write_setting(file, settings[i]);
	int rc = write_links(c, file, settings, n);
	for (unsigned i = 1; i <= cluster_size(c); i++) {
		fprintf(file, "host \"host%u\" { id = %u  address = \"", i, i);
		if (c->netns)
			fprintf(file, "10.77.0.%u:%u", i, NETNS_PORT);
		else
			fprintf(file, "127.0.0.1:%u", ports[i - 1]);
		fprintf(file, "\"  role = \"%s\" }\n", i <= c->voters ? "voter" : "observer");
	}
	int closed = file_close(file);
	return rc < 0 ? rc : closed < 0 ? say_unwritten(closed, path) : 0;
}

static int save(const struct cluster *c)
{
	const char *path = cluster_path(c, 0, "paxcluster");
	FILE *file = fopen(path, "we");

	if (!file)
		return say_unwritten(-errno, path);
	fprintf(file, "%s %u %u %d\n", c->tag, c->voters, c->observers, c->netns);
	int rc = file_close(file);
	return rc < 0 ? say_unwritten(rc, path) : 0;
}

static bool is_empty(const char *path)
{
	DIR *dir = opendir(path);
	struct dirent *entry;
	unsigned n = 0;

	while (dir && (entry = readdir(dir)))
		n += strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
	if (dir)
		closedir(dir);
	return dir && n == 0;
}

/* Creates the cluster's directory, or accepts an existing one if it is empty. */
static int make_directory(struct cluster *c)
{
	const char *tmp = getenv("TMPDIR");

	if (!c->dir[0]) {
		if (snprintf(c->dir, sizeof(c->dir), "%s/paxcluster-XXXXXX", tmp && *tmp ? tmp : "/tmp") >=
		    (int)sizeof(c->dir))
			return say(-ENAMETOOLONG, "TMPDIR");
		return mkdtemp(c->dir) ? 0 : say_unwritten(-errno, c->dir);
	}
	if (mkdir(c->dir, 0700) == 0 || (errno == EEXIST && is_empty(c->dir)))
		return 0;
	if (errno != EEXIST)
		return say_unwritten(-errno, c->dir);
	print_error("paxcluster: %s: the directory must be new or empty\n", c->dir);
	return -EEXIST;
}

/* Makes the directory's path absolute, and checks that an agent's socket fits into it. */
static int name_directory(struct cluster *c)
{
	char path[PATH_MAX];
	struct sockaddr_un address;

	if (!realpath(c->dir, path))
		return say(-errno, "%s", c->dir);
	if (strlen(path) < sizeof(c->dir)) {
		strcpy(c->dir, path);
		if (strlen(cluster_path(c, cluster_size(c), "agent.sock")) < sizeof(address.sun_path))
			return 0;
	}
	print_error("paxcluster: %s: this path is too long, because a socket path can have at most %zu bytes; choose a "
		    "shorter one with --dir or TMPDIR\n",
		    path, sizeof(address.sun_path) - 1);
	return -ENAMETOOLONG;
}

static int make_hosts(const struct cluster *c)
{
	for (unsigned i = 1; i <= cluster_size(c); i++)
		if (mkdir(cluster_path(c, i, ""), 0700) < 0 || mkdir(cluster_path(c, i, "state"), 0700) < 0)
			return say_unwritten(-errno, cluster_path(c, i, "state"));
	return 0;
}

/* Lets other users reach the sockets. The key, the logs and the state directories are protected by their own modes. */
static int admit_other_users(const struct cluster *c)
{
	for (unsigned i = 0; i <= cluster_size(c); i++)
		if (chmod(cluster_path(c, i, ""), 0711) < 0)
			return say(-errno, "cannot open %s to other users", cluster_path(c, i, ""));
	return 0;
}

static int make_network(const struct cluster *c, uint16_t *ret_ports)
{
	if (!c->netns && !net_loopback_up())
		return say(-ENETDOWN, "agents cannot reach each other through lo (bring it up: ip link set lo up)");
	if (!c->netns && !net_free_ports(ret_ports, cluster_size(c)))
		return say(-errno, "not enough free ports on 127.0.0.1");
	if (!c->netns || netns_make(c->tag, cluster_size(c)))
		return 0;
	print_error("paxcluster: cannot create network namespaces: this needs root and ip(8) from iproute2\n");
	return -EPERM;
}

int cluster_make(struct cluster *c, const char *const *settings, unsigned n_settings)
{
	uint16_t ports[CLUSTER_HOSTS] = { 0 };
	uint32_t random;
	int rc = make_directory(c);

	if (rc < 0)
		return rc;
	if (getrandom(&random, sizeof(random), 0) != sizeof(random))
		rc = say(-errno, "cannot get a random number");
	snprintf(c->tag, sizeof(c->tag), "paxcluster-%08x", random);
	if (rc == 0)
		rc = name_directory(c);
	if (rc == 0)
		rc = make_hosts(c);
	if (rc == 0)
		rc = make_network(c, ports);
	if (rc == 0)
		rc = write_configuration(c, ports, settings, n_settings);
	if (rc == 0)
		rc = save(c);
	if (rc == 0 && c->spaces)
		rc = admit_other_users(c);
	if (rc < 0)
		cluster_remove(c);
	return rc;
}

int cluster_load(struct cluster *c, const char *dir)
{
	char path[PATH_MAX];
	int netns, rc = 0;

	*c = (struct cluster){ 0 };
	if (!realpath(dir, path))
		return say(-errno, "no cluster at %s", dir);
	if (strlen(path) >= sizeof(c->dir))
		return say(-ENAMETOOLONG, "no cluster at %s", dir);
	strcpy(c->dir, path);
	FILE *file = fopen(cluster_path(c, 0, "paxcluster"), "re");
	if (!file || fscanf(file, "%31s %u %u %d", c->tag, &c->voters, &c->observers, &netns) != 4 ||
	    c->voters > CLUSTER_HOSTS || c->observers > CLUSTER_HOSTS || cluster_size(c) > CLUSTER_HOSTS)
		rc = say(file ? -ENOENT : -errno, "no cluster at %s", dir);
	else
		c->netns = netns;
	if (file)
		fclose(file);
	return rc;
}

static int remove_entry(const char *path, const struct stat *, int, struct FTW *)
{
	return remove(path);
}

void cluster_unplug(const struct cluster *c)
{
	if (c->netns)
		netns_remove(c->tag, cluster_size(c));
}

void cluster_remove(const struct cluster *c)
{
	cluster_unplug(c);
	nftw(c->dir, remove_entry, 16, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
}
