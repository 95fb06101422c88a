/* SPDX-License-Identifier: Apache-2.0 */
/*
 * job_names: the cluster name, the folder and the key that a coordinator of job_channel.h makes up. The library reads
 * the job's id back from a cluster name.
 */
#ifndef PAXSHM_LIB_JOB_JOB_NAMES_H
#define PAXSHM_LIB_JOB_JOB_NAMES_H

#include <errno.h>
#include <stdbool.h>
#include <sys/random.h>
#include <unistd.h>

#include "lib/job/batch_job.h"
#include "lib/job/job_channel.h"

#define JOB_RANDOM_BYTES 8u     /* of RANDOM in a name */
#define JOB_ID_MAX BATCH_ID_MAX /* bytes of ID in a cluster name */

struct job_names {
	char cluster[64], folder[64], key[2 * JOB_KEY_BYTES + 1];
};

/* Writes 2 * n digits and a NUL; n is at most JOB_KEY_BYTES. Returns 0 or negative errno. */
static inline int job_random_hex(char *ret, size_t n)
{
	unsigned char bytes[JOB_KEY_BYTES];

	while (getrandom(bytes, n, 0) < 0) /* so few bytes come whole or not at all */
		if (errno != EINTR)
			return -errno;
	for (size_t i = 0; i < n; i++)
		snprintf(ret + 2 * i, 3, "%02x", bytes[i]);
	explicit_bzero(bytes, sizeof(bytes));
	return 0;
}

/* Returns 0 or negative errno. */
static inline int job_names_make(struct job_names *ret)
{
	char id[JOB_ID_MAX + 1], random[2 * JOB_RANDOM_BYTES + 1];
	int rc = job_random_hex(random, JOB_RANDOM_BYTES);

	if (rc)
		return rc;
	job_id_in_cluster(batch_job_id() ? batch_job_id() : "", id);
	snprintf(ret->cluster, sizeof(ret->cluster), JOB_CLUSTER_PREFIX "%s%s%s", id, *id ? "-" : "", random);
	snprintf(ret->folder, sizeof(ret->folder), "/tmp/" JOB_FOLDER_PREFIX "%u-%s", (unsigned)geteuid(), random);
	return job_random_hex(ret->key, JOB_KEY_BYTES);
}

/* Whether this is the socket of an agent in a folder that job_names_make() named. If so, returns the RANDOM in it, which
 * a slash follows; else NULL. */
static inline const char *job_socket_random(const char *socket)
{
	const size_t digits = 2 * (size_t)JOB_RANDOM_BYTES, tail = digits + strlen("/" JOB_SOCKET);
	const char *random = socket + strlen(socket) - (strlen(socket) > tail ? tail : 0);

	if (!strstr(socket, "/" JOB_FOLDER_PREFIX) || strspn(random, "0123456789abcdef") != digits)
		return NULL;
	return strcmp(random + digits, "/" JOB_SOCKET) == 0 ? random : NULL;
}

/* Whether job_names_make() made this name. If so, *ret_id is the job's id in it; "": it has none. */
static inline bool job_cluster_parse(const char *cluster, char ret_id[JOB_ID_MAX + 1])
{
	const size_t prefix = strlen(JOB_CLUSTER_PREFIX), digits = 2 * (size_t)JOB_RANDOM_BYTES, len = strlen(cluster);

	if (len < prefix + digits || strncmp(cluster, JOB_CLUSTER_PREFIX, prefix) != 0 ||
	    cluster[len - digits - 1] != '-' || strspn(cluster + len - digits, "0123456789abcdef") != digits)
		return false;
	size_t between = len - digits - prefix;

	snprintf(ret_id, JOB_ID_MAX + 1, "%.*s", between ? (int)between - 1 : 0, cluster + prefix);
	return true;
}

#endif
