/* SPDX-License-Identifier: Apache-2.0 */
/*
 * file_calls CASE: uses the key of a file under paxctl job, where a second session serves it. Each case is a function
 * below. files_test.sh runs them.
 */
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/paxshm.h"

#define MUST(fact) ((fact) ? (void)0 : errx(1, "line %d: %s", __LINE__, #fact))
#define KEY "/file"
#define LEN (sizeof(KEY) - 1)
#define THREADS 8

static const struct paxshm_acquire at_once = { .size = sizeof(at_once), .flags = PAXSHM_NOWAIT };
static paxshm_session *s;

static void reads(void)
{
	struct paxshm_who who = PAXSHM_INIT(who);
	int64_t before;

	MUST(paxshm_holder(s, KEY, LEN, 0, &who) == -ESRCH);
	MUST(paxshm_count(s, KEY, LEN, 1, 0, &before) == -ENODATA);
}

static void *lock_own_key(void *number)
{
	struct paxshm_acquire soon = { .size = sizeof(soon), .deadline_ns = paxshm_deadline_ms(60000) };
	char key[32];

	snprintf(key, sizeof(key), KEY "%p", number);
	MUST(paxshm_lock_with(s, key, number ? &at_once : &soon, NULL) == 0 && paxshm_unlock(s, key) == 0);
	return NULL;
}

static void threads(void)
{
	pthread_t all[THREADS];

	reads();
	for (int i = 0; i < THREADS; i++)
		MUST(pthread_create(&all[i], NULL, lock_own_key, i ? &all[i] : NULL) == 0);
	for (int i = 0; i < THREADS; i++)
		pthread_join(all[i], NULL);
}

static void values(void)
{
	paxshm_lock_handle *l;
	int64_t before;

	MUST(paxshm_lock_ref(s, KEY, LEN, &l) == 0);
	for (int first = 1; first >= 0; first--) { /* the second release is a warm one */
		MUST(paxshm_lock_acquire(l, NULL, NULL) == 0 && paxshm_lock_init_value(l, "7", 1) == first);
		MUST(paxshm_count(s, KEY, LEN, 1, paxshm_deadline_ms(20), &before) == -ETIMEDOUT);
		MUST(paxshm_lock_release(l) == 0);
		MUST(paxshm_count(s, KEY, LEN, 1, paxshm_deadline_ms(60000), &before) == 0 && before == 8 - first);
	}
}

static void holder(void)
{
	struct paxshm_message message = PAXSHM_INIT(message);
	struct paxshm_lock_info info = PAXSHM_INIT(info);
	int listed = 0;

	MUST(paxshm_recv(s, &message, 1) == -ETIMEDOUT && paxshm_lock(s, KEY) == 0 && paxshm_lock(s, "plain") == 0);
	MUST(paxshm_send(s, "lock:" KEY, "x", 1) == 0 && paxshm_recv(s, &message, paxshm_deadline_ms(60000)) == 0);
	for (uint32_t cursor = 0; paxshm_next_lock(s, &cursor, &info) == 1;)
		listed += info.owner.pid == (uint32_t)getpid();
	MUST(listed == 2);
}

/* Adopts two processes and locks the file. Only the first, whose pid it prints, outlives it. */
static void adopts(void)
{
	char path[32];
	pid_t pid[2];

	for (int i = 0; i < 2; i++) {
		if ((pid[i] = fork()) == 0)
			for (close(STDOUT_FILENO);;)
				pause();
		snprintf(path, sizeof(path), "/proc/%d", (int)pid[i]);
		MUST(paxshm_adopt(s, open(path, O_RDONLY)) == 0);
	}
	MUST(paxshm_lock(s, KEY) == 0 && kill(pid[1], SIGKILL) == 0 && wait(NULL) == pid[1]);
	printf("%d\n", (int)pid[0]);
}

/* The pool's member is killed. */
static void loses(void)
{
	struct paxshm_event event = PAXSHM_INIT(event);
	struct pollfd events = { .fd = paxshm_fd(s), .events = POLLIN };

	MUST(paxshm_lock(s, KEY) == 0 && system("./kill-member") == 0); /* NOLINT(cert-env33-c) */
	while (event.kind != PAXSHM_EVENT_LOST)
		MUST(poll(&events, 1, 60000) == 1 && paxshm_next_event(s, &event) >= 0);
	while (paxshm_next_event(s, &event) == 1)
		;
	MUST(poll(&events, 1, 0) == 0 && paxshm_unlock(s, KEY) == -ESTALE && paxshm_lock(s, "plain") == 0);
}

/* Two processes take both keys in opposite orders. */
static void cycle(void)
{
	struct paxshm_who who = PAXSHM_INIT(who);
	const char *keys[] = { KEY, "plain" };
	int is_child = fork() == 0;

	MUST(paxshm_open(&s, NULL) == 0 && paxshm_lock(s, keys[is_child]) == 0);
	while (paxshm_holder(s, keys[!is_child], strlen(keys[!is_child]), 0, &who))
		usleep(10000);
	MUST(paxshm_lock(s, keys[!is_child]) == 0);
}

static int begin_max(void *context, int among, int32_t *values, int count) /* NOLINT(readability-non-const-parameter) */
{
	(void)context, (void)among, (void)values, (void)count;
	return 0;
}

static int is_complete(void *context)
{
	(void)context;
	return 1;
}

/* A group of one rank starts its own agents, as paxshm_mpi_open() does. The session `s` is in the default pool. */
static void group(void)
{
	const struct paxshm_group one = {
		.size = sizeof(one), .nodes = 1, .begin_max = begin_max, .test = is_complete
	};
	paxshm_session *rank;

	MUST(paxshm_lock(s, KEY) == 0 && paxshm_lock(s, "plain") == 0 && paxshm_group_open(&rank, &one, NULL) == 0);
	MUST(paxshm_lock_with(rank, "plain", &at_once, NULL) == 0);
	MUST(paxshm_lock_with(rank, KEY, &at_once, NULL) == -EBUSY && paxshm_group_close(rank, &one) == 0);
}

int main(int argc, char **argv)
{
	static const struct {
		const char *name;
		void (*run)(void);
	} cases[] = { { "reads", reads },   { "threads", threads }, { "values", values }, { "holder", holder },
		      { "adopts", adopts }, { "loses", loses },     { "cycle", cycle },   { "group", group } };

	for (size_t i = 0; argc == 2 && i < sizeof(cases) / sizeof(*cases); i++)
		if (!strcmp(argv[1], cases[i].name)) {
			MUST(paxshm_open(&s, NULL) == 0);
			cases[i].run();
			return 0;
		}
	errx(2, "usage: file_calls CASE");
}
