/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/convention/program_end.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "lib/process/process_stat.h"

#define READABLE_MAX 220u /* limit for the readable part of a file name, which may have 255 bytes in all */

/* Returns the FNV-1a hash, which distinguishes long names with the same beginning. */
static uint64_t hash(const unsigned char *key, size_t len)
{
	uint64_t h = 0xcbf29ce484222325;

	for (size_t i = 0; i < len; i++)
		h = (h ^ key[i]) * 0x100000001b3;
	return h;
}

static bool is_plain(unsigned char byte)
{
	return byte && byte < 128 && (isalnum(byte) || strchr("-_+=@,.", byte));
}

/* The directory is named after the uid that the agent sees. geteuid() would not do: containers share the host's /tmp,
 * and in many of them every user is root. */
char *output_path(const struct paxshm_status *st, const void *key, size_t len, char out[OUTPUT_PATH_MAX])
{
	unsigned char name[3 * PAXSHM_NAME_BYTES + PAXSHM_KEY_MAX];
	size_t n =
		*st->space && strcmp(st->space, "default") != 0 ? (size_t)sprintf((char *)name, "%s@", st->space) : 0;
	char *at = out + sprintf(out, "/tmp/paxshm-%u/", st->session ? st->uid : (unsigned)geteuid());
	const char *end = at + READABLE_MAX;

	n += (size_t)sprintf((char *)name + n, "%s.%s.", st->cluster, st->host);
	memcpy(name + n, key, len);
	n += len;
	for (size_t i = 0; i < n && at < end; i++)
		at += sprintf(at, is_plain(name[i]) ? "%c" : "%%%02x", name[i]);
	if (at >= end)
		at += sprintf(at, "%%%016" PRIx64, hash(name, n));
	strcpy(at, ".out");
	return out;
}

char *reason_text(int32_t reason, char out[REASON_TEXT])
{
	if (reason < 0)
		snprintf(out, REASON_TEXT, "it cannot be started: %s", strerror(-reason));
	else if (reason > REASON_SIGNAL)
		snprintf(out, REASON_TEXT, "killed by signal %d (%s)", reason - REASON_SIGNAL,
			 strsignal(reason - REASON_SIGNAL));
	else
		snprintf(out, REASON_TEXT, "exit status %d", reason % REASON_SIGNAL);
	return out;
}

/* Finds the file that has the standard error of a process, if that runs on this node. `out` must be zeroed. */
static bool find_error_file(const struct paxshm_who *who, char out[OUTPUT_PATH_MAX])
{
	struct process_stat process;
	char link[32];

	snprintf(link, sizeof(link), "/proc/%u/fd/2", who->pid);
	return who->pid && process_stat((pid_t)who->pid, &process) && process.start == who->start_time &&
	       readlink(link, out, OUTPUT_PATH_MAX - 1) > 0 && strncmp(out, "/dev/", 5) != 0 && access(out, F_OK) == 0;
}

/* The callers of a name are usually of one user, so the file on another host has this user's directory, too. */
bool program_failure_text(paxshm_session *s, const struct paxshm_name *n, int rc, char out[FAILURE_TEXT])
{
	struct paxshm_find how = { .size = sizeof(how), .flags = PAXSHM_FIND_NOWAIT | PAXSHM_FIND_ANY };
	struct paxshm_name_info info = PAXSHM_INIT(info);
	struct paxshm_status st = PAXSHM_INIT(st);
	char reason[REASON_TEXT], path[OUTPUT_PATH_MAX] = "";

	if ((rc != -ECHILD && rc != -EREMOTEIO && rc != -EPIPE) || paxshm_status(s, 0, &st))
		return false;
	if (paxshm_find(s, n->key, n->key_len, &how, &info) == 0 && info.who.host_id)
		memcpy(st.host, info.who.host, sizeof(st.host));
	else if (rc != -ECHILD)
		return false;
	reason_text(info.reason, reason);
	if (rc == -ECHILD)
		return snprintf(out, FAILURE_TEXT,
				"the program has repeatedly ended on %s before it received a message: %s%s%s", st.host,
				reason, n->child ? "; its output there: " : "",
				n->child ? output_path(&st, n->key, n->key_len, path) : "");
	if (!find_error_file(&info.who, path))
		snprintf(path, sizeof(path), "in /tmp/paxshm-%u, if a call has started it", info.uid);
	if (rc == -EREMOTEIO)
		return snprintf(out, FAILURE_TEXT,
				"the receiver on %s got the message, but failed before its reply was "
				"complete; its output there: %s",
				st.host, path);
	return info.state == PAXSHM_NAME_WAITING && info.reason &&
	       snprintf(out, FAILURE_TEXT,
			"the receiver ended before it answered, on %s (%s): it may have received the "
			"message; its output there: %s",
			st.host, reason, path);
}
