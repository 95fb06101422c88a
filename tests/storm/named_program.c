/* SPDX-License-Identifier: Apache-2.0 */
/* named_program FILE NAME [REQUEST]: the program that paxctl runs under a name in a storm. One thread keeps reporting
 * its token to the checker (named.h), and another receives messages. PAXSHM_SOCKET tells it on which host it runs. */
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
static uint64_t token, request = UINT64_MAX;

static void nap(void)
{
	nanosleep(&(struct timespec){ .tv_nsec = 1000000L * m->slowness }, NULL);
}

static void begin(void)
{
	named_begins(m, name, token);
	record->starts++;
	record->moves += record->host && record->host != host;
	record->host = host;
	if (request != record->request)
		record->first_host = host;
	record->guard = process_of(getppid());
	record->request = request;
	__atomic_thread_fence(__ATOMIC_RELEASE); /* publish the other fields before `program` */
	record->program = process_of(getpid());
}

/* Returns the host that has this socket, or 0. */
static unsigned host_of(const char *socket)
{
	unsigned n = RIG_HOSTS;

	while (n && strcmp(m->socket[n], socket) != 0)
		n--;
	return n;
}

/* Publishes the token as the name's address, so that callers can compare the two, and then receives messages. Returns
 * the error that ended the session. */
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

/* Receives messages, and reopens the session after each failure. If the agent is gone, the guard ends this program. */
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
			named_fail(m, "name %u, token %llu: publish or recv: %s", name, (unsigned long long)token,
				   paxshm_strerror(rc));
		paxshm_close(s);
	}
	return NULL;
}

int main(int argc, char **argv)
{
	const char *given = getenv("PAXSHM_NAME_TOKEN"), *socket = getenv("PAXSHM_SOCKET");
	int fd = argc >= 3 ? open(argv[1], O_RDWR | O_CLOEXEC) : -1;
	pthread_t thread;

	if (fd < 0 || !given || !socket) {
		fprintf(stderr, "named_program: started by the storm alone\n");
		return 2;
	}
	m = mmap(NULL, sizeof(*m), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (m == MAP_FAILED)
		return 2;
	host = host_of(socket);
	name = (unsigned)atoi(argv[2]);
	if (argc > 3)
		request = strtoull(argv[3], NULL, 10);
	if (!host)
		named_fail(m, "name %u: a program is given the socket %s", name, socket);
	record = &m->name[name];
	token = strtoull(given, NULL, 10);
	begin();
	if (pthread_create(&thread, NULL, take_messages, NULL))
		return 2;
	for (;; nap()) {
		named_writes(m, name, token);
		named_runs_for(m, name, request);
	}
}
