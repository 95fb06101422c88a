/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/job/batch_environment.h"

#include <stdlib.h>
#include <sys/syscall.h>

#include "lib/base/base.h"
#include "lib/base/number.h"
#include "lib/process/process_stat.h"

#define ANCESTORS_MAX 64u
#define PIECE_BYTES 16384u

const char *batch_variable(const char *name)
{
	const char *value = name ? secure_getenv(name) : NULL;

	return value && *value ? value : NULL;
}

bool batch_means_no(const char *value)
{
	static const char *const words[] = { "0", "n", "no", "false", "off" }; /* as in lib/python/paxshm.pth */

	for (size_t i = 0; i < ARRAY_LEN(words); i++)
		if (strcspn(value, " \r") == strlen(words[i]) && strncasecmp(value, words[i], strlen(words[i])) == 0)
			return true;
	return false;
}

int32_t batch_number(const char *name)
{
	return (int32_t)number_parse(batch_variable(name), 0, INT32_MAX);
}

struct proc_strings proc_strings_read(pid_t pid, const char *file)
{
	struct proc_strings strings = { 0 };
	char path[64], *more;

	/* The files of this process are empty if its main thread has exited, but those of this thread are not. */
	snprintf(path, sizeof(path), "/proc/%ld/%s", pid == getpid() ? syscall(SYS_gettid) : pid, file);
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return strings;
	for (ssize_t n = 1; n > 0 && (more = realloc(strings.bytes, strings.len + PIECE_BYTES + 1));) {
		n = read(fd, more + strings.len, PIECE_BYTES);
		strings = (struct proc_strings){ more, strings.len + (n > 0 ? (size_t)n : 0) };
		more[strings.len] = '\0'; /* a process may have overwritten the NUL of its last string */
	}
	close(fd);
	return strings;
}

const char *proc_strings_value(const struct proc_strings *environment, const char *name)
{
	size_t len = strlen(name);

	for (size_t at = 0; at < environment->len; at += strlen(environment->bytes + at) + 1)
		if (strncmp(environment->bytes + at, name, len) == 0 && environment->bytes[at + len] == '=')
			return environment->bytes + at + len + 1;
	return NULL;
}

bool batch_began_with(pid_t pid, const char *name)
{
	const char *value = batch_variable(name);

	if (!value || !pid)
		return !value;
	struct proc_strings environment = proc_strings_read(pid, "environ");
	const char *first = proc_strings_value(&environment, name);
	bool same = first && strcmp(first, value) == 0;

	free(environment.bytes);
	return same;
}

pid_t batch_ancestor(pid_t pid, const char *const *prefixes, pid_t *ret_child)
{
	struct process_stat st;

	if (!*prefixes || !process_stat(pid, &st))
		return 0;
	for (unsigned depth = 0; depth < ANCESTORS_MAX; depth++) {
		pid_t parent = st.parent;

		if (!process_stat(parent, &st))
			break;
		for (const char *const *prefix = prefixes; *prefix; prefix++) {
			if (strncmp(st.name, *prefix, strlen(*prefix)) == 0) {
				*ret_child = pid;
				return parent;
			}
		}
		pid = parent;
	}
	return 0;
}
