/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/job/job_names.h"

#include <errno.h>
#include <sys/random.h>
#include <unistd.h>

/* Fills `ret` with random hexadecimal digits and a NUL. `size` is at most that of a key. Returns 0 or negative
 * errno. */
static int random_hex(char *ret, size_t size)
{
	unsigned char bytes[JOB_KEY_BYTES];

	while (getrandom(bytes, size / 2, 0) < 0) /* a request this small is never filled in part */
		if (errno != EINTR)
			return -errno;
	for (size_t i = 0; i < size / 2; i++)
		snprintf(ret + 2 * i, 3, "%02x", bytes[i]);
	explicit_bzero(bytes, sizeof(bytes));
	return 0;
}

int job_names_make(struct job_names *ret, const char *tmpdir)
{
	char id[JOB_ID_MAX + 1], random[JOB_RANDOM_DIGITS + 1];
	int len = (int)strlen(tmpdir), rc = random_hex(random, sizeof(random));

	if (rc)
		return rc;
	job_id_in_cluster(batch_job_id() ? batch_job_id() : "", id);
	snprintf(ret->cluster, sizeof(ret->cluster), JOB_CLUSTER_PREFIX "%s%s%s", id, *id ? "-" : "", random);
	while (len && tmpdir[len - 1] == '/')
		len--;
	len = snprintf(ret->directory, sizeof(ret->directory), "%.*s/" JOB_DIRECTORY_PREFIX "%u-%s", len, tmpdir,
		       (unsigned)geteuid(), random);
	return len < (int)sizeof(ret->directory) ? random_hex(ret->key, sizeof(ret->key)) : -ENAMETOOLONG;
}

void job_names_socket(const struct job_names *names, char ret[JOB_SOCKET_BYTES])
{
	snprintf(ret, JOB_SOCKET_BYTES, "%s/" JOB_SOCKET, names->directory);
}

const char *job_socket_random(const char *socket)
{
	const char *end = strstr(socket, "/" JOB_FILES_MEMBER) ?: "/" JOB_SOCKET;
	const size_t tail = JOB_RANDOM_DIGITS + strlen(end);
	const char *random = socket + strlen(socket) - (strlen(socket) > tail ? tail : 0);

	if (!strstr(socket, "/" JOB_DIRECTORY_PREFIX) || strspn(random, "0123456789abcdef") != JOB_RANDOM_DIGITS)
		return NULL;
	return strcmp(random + JOB_RANDOM_DIGITS, end) == 0 ? random : NULL;
}

bool job_cluster_parse(const char *cluster, char ret_id[JOB_ID_MAX + 1])
{
	if (cluster_kind(cluster) != CLUSTER_OF_JOB)
		return false;
	const char *id = cluster + strlen(JOB_CLUSTER_PREFIX);
	int with_dash = (int)(strlen(id) - JOB_RANDOM_DIGITS);

	snprintf(ret_id, JOB_ID_MAX + 1, "%.*s", with_dash ? with_dash - 1 : 0, id);
	return true;
}
