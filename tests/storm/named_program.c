/* SPDX-License-Identifier: Apache-2.0 */
/* named_program FILE HOST NAME: a program behind a name, started by paxctl. One thread writes all the time, the other
 * takes messages. */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "tests/storm/named.h"

static struct named_memory *m;
static struct named_record *record;
static unsigned host, name;
static uint64_t token;

static void nap(void)
{
	nanosleep(&(struct timespec){ .tv_nsec = 1000000 }, NULL);
}

static void begin(void)
{
	named_begins(m, name, token);
	record->program = process_of(getpid());
	record->guard = process_of(getppid());
	record->starts++;
	record->moves += record->host && record->host != host;
	record->host = host;
}

/* Whoever finds this address must find this token beside it. Returns how the session ended. */
static int serve(paxshm_session *s)
{
	struct paxshm_message message = PAXSHM_INIT(message);
	char address[32];
	int rc;

	snprintf(address, sizeof(address), "%llu", (unsigned long long)token);
	rc = paxshm_publish(s, address);
	while (rc == 0) {
		rc = paxshm_recv(s, &message, 0);
		if (rc == 0)
			named_hears(m, name, token, &message);
	}
	return rc;
}

/* Sessions end with their host's agent; this program soon after. */
static void *take_messages(void *context)
{
	struct paxshm_options options = PAXSHM_INIT(options);
	paxshm_session *s;

	(void)context;
	options.socket = m->socket[host];
	for (;; nap()) {
		if (paxshm_open(&s, &options))
			continue;
		int rc = serve(s);
		if (rc != -ENOTCONN && rc != -ENETUNREACH && rc != -ESTALE && rc != -ESRCH)
			named_break(m, "name %u, token %llu: publish or recv: %s", name, (unsigned long long)token,
				    paxshm_strerror(rc));
		paxshm_close(s);
	}
	return NULL;
}

int main(int argc, char **argv)
{
	const char *given = getenv("PAXSHM_NAME_TOKEN");
	int fd = argc == 4 ? open(argv[1], O_RDWR | O_CLOEXEC) : -1;
	pthread_t thread;

	if (fd < 0 || !given) {
		fprintf(stderr, "named_program: started by the storm alone\n");
		return 2;
	}
	m = mmap(NULL, sizeof(*m), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (m == MAP_FAILED)
		return 2;
	host = (unsigned)atoi(argv[2]);
	name = (unsigned)atoi(argv[3]);
	record = &m->name[name];
	token = strtoull(given, NULL, 10);
	begin();
	if (pthread_create(&thread, NULL, take_messages, NULL))
		return 2;
	for (;; nap())
		named_writes(m, name, token);
}
