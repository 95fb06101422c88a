/* SPDX-License-Identifier: Apache-2.0 */
/* probe: the operations of table.py in C, the baselines of all compiled languages, and what prepares a cell. */
#define _GNU_SOURCE
#include <dirent.h>
#include <err.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/paxshm.h"

#define UNUSED __attribute__((unused))
#define KEYS_MAX 16384
#define WARM_UP 131072 /* acquires, after which a process with threads has its full speed */

static paxshm_session *s;
static char lines[KEYS_MAX][PAXSHM_KEY_MAX + 1], bytes[PAXSHM_MESSAGE_MAX];
static const char *keys[KEYS_MAX];
static unsigned n_keys, size;
static int ends[2];
static bool holds; /* such a process has no other thread, so it can close its session */

static int ok(long rc)
{
	if (rc < 0)
		errx(1, "%s", rc == -1 ? "a call has failed" : paxshm_strerror((int)rc));
	return (int)rc;
}

/* ---- features ---- */

static void do_lock(const char *key)
{
	ok(paxshm_lock(s, key));
	ok(paxshm_unlock(s, key));
}

static void do_hold(const char *key UNUSED)
{
	ok(paxshm_lock_keys(s, keys, n_keys, NULL, NULL));
	holds = true;
}

static void do_several(const char *key)
{
	do_hold(key);
	for (unsigned i = 0; i < n_keys; i++)
		ok(paxshm_unlock(s, keys[i]));
}

static void do_file(const char *path)
{
	char key[PAXSHM_FILE_KEY_BYTES];

	ok(paxshm_file_key(path, key));
	do_lock(key);
}

static void do_permit(const char *key)
{
	paxshm_lock_handle *l;

	ok(paxshm_semaphore_ref(s, key, strlen(key), size, &l));
	ok(paxshm_lock_acquire(l, NULL, NULL));
	ok(paxshm_lock_release(l));
	ok(paxshm_lock_unref(l));
}

static void do_count(const char *key)
{
	ok(paxshm_count(s, key, strlen(key), 1, 0, &(int64_t){ 0 }));
}

static void do_once(const char *path)
{
	paxshm_once *once;

	if (ok(paxshm_once_begin(s, path, NULL, NULL, &once)))
		ok(paxshm_once_end(once, 1));
}

static void do_find(const char *key)
{
	struct paxshm_name_info info = PAXSHM_INIT(info);

	ok(paxshm_find(s, key, strlen(key), NULL, &info));
}

static void do_send(const char *key)
{
	struct paxshm_name name;

	ok(paxshm_name_init(&name, key, strlen(key), NULL));
	ok(paxshm_name_send(s, &name, bytes, size, 0));
}

static void do_call(const char *key)
{
	struct paxshm_message reply = PAXSHM_INIT(reply);
	struct paxshm_name name;

	ok(paxshm_name_init(&name, key, strlen(key), NULL));
	ok(paxshm_name_call(s, &name, bytes, size, 0, &reply));
}

static void do_ls(const char *key UNUSED)
{
	struct paxshm_lock_info info = PAXSHM_INIT(info);

	for (uint32_t cursor = 0; ok(paxshm_next_lock(s, &cursor, &info));)
		continue;
}

/* ---- baselines ---- */

static void do_mutex(const char *key UNUSED)
{
	static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

	pthread_mutex_lock(&mutex);
	pthread_mutex_unlock(&mutex);
}

static void do_flock(const char *key UNUSED)
{
	int fd = ok(open("flock", O_RDONLY | O_CREAT, 0600));

	ok(flock(fd, LOCK_EX));
	close(fd);
}

static void do_stat(const char *path)
{
	ok(stat(path, &(struct stat){ 0 }));
}

static void do_pipe(const char *key UNUSED)
{
	ok(write(ends[1], bytes, size));
	ok(read(ends[0], bytes, size));
}

static void do_readdir(const char *key UNUSED)
{
	DIR *directory = opendir(".");

	ok(directory ? 0 : -1);
	while (readdir(directory))
		continue;
	closedir(directory);
}

/* ---- preparations ---- */

static void do_zero(const char *key)
{
	paxshm_lock_handle *l;

	ok(paxshm_lock(s, key));
	ok(paxshm_handle(s, key, &l));
	ok(paxshm_lock_set_value(l, "0", 1));
	ok(paxshm_unlock(s, key));
}

static void do_register(const char *key)
{
	ok(paxshm_register_wait(s, key, strlen(key), "address", 0));
}

static void *echo(void *context UNUSED)
{
	for (struct paxshm_message m = PAXSHM_INIT(m); paxshm_recv(s, &m, 0) >= 0;)
		if (m.call)
			ok(paxshm_reply(s, &m, m.bytes, m.len));
	return NULL;
}

static void do_serve(const char *key)
{
	do_register(key);
	ok(-pthread_create(&(pthread_t){ 0 }, NULL, echo, NULL));
}

/* Makes this process like an MPI rank, which has threads and holds another lock. */
static void do_rank(const char *key)
{
	ok(-pthread_create(&(pthread_t){ 0 }, NULL, echo, NULL));
	ok(paxshm_lock(s, "another"));
	for (int i = 0; i < WARM_UP; i++)
		do_lock(key);
}

static const struct operation {
	const char *name;
	void (*run)(const char *key);
} operations[] = {
	{ "lock", do_lock },     { "several", do_several }, { "file", do_file },
	{ "permit", do_permit }, { "count", do_count },     { "once", do_once },
	{ "find", do_find },     { "send", do_send },       { "call", do_call },
	{ "ls", do_ls },         { "mutex", do_mutex },     { "flock", do_flock },
	{ "stat", do_stat },     { "pipe", do_pipe },       { "readdir", do_readdir },
	{ "hold", do_hold },     { "zero", do_zero },       { "register", do_register },
	{ "serve", do_serve },   { "rank", do_rank },       { 0 },
};

int main(void)
{
	char name[16];

	ok(paxshm_open(&s, NULL));
	ok(pipe(ends));
	for (unsigned count; scanf("%15s %u %u %u", name, &count, &size, &n_keys) == 4;) {
		const struct operation *operation = operations;

		while (operation->name && strcmp(operation->name, name) != 0)
			operation++;
		ok(operation->name && n_keys <= KEYS_MAX ? 0 : -1);
		for (unsigned i = 0; i < n_keys; keys[i] = lines[i], i++)
			ok(scanf("%255s", lines[i]));
		uint64_t began_ns = paxshm_deadline_ms(0);

		for (unsigned i = 0; count--; i = i + 1 < n_keys ? i + 1 : 0)
			operation->run(keys[i]);
		printf("%llu\n", (unsigned long long)(paxshm_deadline_ms(0) - began_ns));
		fflush(stdout);
	}
	if (holds)
		ok(paxshm_close(s)); /* or the pool would remember a death for each lock */
	return 0;
}
