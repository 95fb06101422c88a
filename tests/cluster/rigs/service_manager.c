/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tests/cluster/rigs/service_manager.h"

#include <linux/sockios.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "shm/sys.h"
#include "tests/cluster/rigs/rig.h"

#define KEPT_MAX 2u /* as FileDescriptorStoreMax= in paxshmd's systemd unit */

static struct service {
	int notices;
	char path[108];
	unsigned n;
	int fds[KEPT_MAX];
	char names[KEPT_MAX][64];
} services[RIG_HOSTS + 1];

void service_manager_open(void)
{
	for (unsigned n = 1; n <= rig->n; n++) {
		struct service *s = &services[n];
		struct sockaddr_un address = { .sun_family = AF_UNIX };

		snprintf(s->path, sizeof(s->path), "%s/%u.notify", rig->dir, n);
		strcpy(address.sun_path, s->path);
		s->notices = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
		cr_assert_eq(bind(s->notices, (struct sockaddr *)&address, sizeof(address)), 0);
	}
}

void service_manager_prepare(unsigned n)
{
	const struct service *s = &services[n];
	char number[16], names[KEPT_MAX * 64] = "";

	setenv("NOTIFY_SOCKET", s->path, 1);
	snprintf(number, sizeof(number), "%u", KEPT_MAX);
	setenv("FDSTORE", number, 1);
	if (!s->n)
		return;
	for (unsigned i = 0; i < s->n; i++)
		snprintf(names + strlen(names), sizeof(names) - strlen(names), "%s%s", i ? ":" : "", s->names[i]);
	setenv("LISTEN_FDNAMES", names, 1);
	snprintf(number, sizeof(number), "%u", s->n);
	setenv("LISTEN_FDS", number, 1);
	snprintf(number, sizeof(number), "%d", (int)getpid());
	setenv("LISTEN_PID", number, 1);
}

/* ---- the imitation of systemd's descriptor store ---- */

static void drop(struct service *s, unsigned i)
{
	close(s->fds[i]);
	s->n--;
	s->fds[i] = s->fds[s->n];
	strcpy(s->names[i], s->names[s->n]);
}

static void handle_notice(struct service *s, const char *text, int *fds, unsigned n_fds)
{
	char name[64] = "stored";
	const char *found = strstr(text, "FDNAME=");

	if (found)
		sscanf(found, "FDNAME=%63[^\n]", name);
	if (strstr(text, "FDSTOREREMOVE=1"))
		for (unsigned i = s->n; i--;)
			if (!strcmp(s->names[i], name))
				drop(s, i);
	for (unsigned i = 0; i < n_fds; i++) {
		if (!strstr(text, "FDSTORE=1") || s->n == KEPT_MAX) {
			close(fds[i]);
			continue;
		}
		s->fds[s->n] = fds[i];
		strcpy(s->names[s->n++], name);
	}
}

/* Handles the service's pending sd_notify() messages, and drops stored descriptors that have hung up. systemd does both
 * at once, but it is enough to do them before the stored descriptors are used. */
static void collect(struct service *s)
{
	char text[1024];
	int fds[SYS_FDS_MAX];
	unsigned n = 0;
	ssize_t len;

	while ((len = sys_recv_fds(s->notices, text, sizeof(text) - 1, fds, SYS_FDS_MAX, &n, MSG_DONTWAIT)) > 0) {
		text[len] = '\0';
		handle_notice(s, text, fds, n);
	}
	for (unsigned i = s->n; i--;) {
		struct pollfd p = { .fd = s->fds[i] }; /* no events: poll() reports only POLLHUP and POLLERR */

		if (poll(&p, 1, 0) == 1)
			drop(s, i);
	}
}

unsigned service_manager_bytes(unsigned n)
{
	struct service *s = &services[n];
	unsigned sum = 0;

	collect(s);
	cr_assert_gt(s->n, 0u, "nothing is kept");
	for (unsigned i = 0; i < s->n; i++) {
		int bytes = 0;

		cr_assert_eq(ioctl(s->fds[i], SIOCOUTQ, &bytes), 0);
		sum += (unsigned)bytes;
	}
	return sum;
}

unsigned service_manager_descriptors(unsigned n)
{
	struct service *s = &services[n];
	unsigned sum = 0;

	collect(s);
	for (unsigned i = 0; i < s->n; i++) {
		char path[64], text[512] = "";

		snprintf(path, sizeof(path), "/proc/self/fdinfo/%d", s->fds[i]);
		FILE *file = fopen(path, "re");
		cr_assert(file);
		cr_assert_gt(fread(text, 1, sizeof(text) - 1, file), 0u);
		fclose(file);
		const char *count = strstr(text, "scm_fds:");
		if (!count)
			cr_skip_test("this kernel does not show descriptors in flight");
		else
			sum += (unsigned)strtoul(count + strlen("scm_fds:"), NULL, 10);
	}
	return sum;
}

/* ---- services ---- */

void service_manager_start(unsigned n, bool bootstrap)
{
	collect(&services[n]);
	rig->host[n].passed = services[n].fds;
	rig->host[n].n_passed = services[n].n;
	rig_start_host(n, bootstrap);
}

void service_manager_restart(unsigned n)
{
	cr_assert_eq(rig_stop_host(n), 0);
	service_manager_start(n, false);
}

void service_manager_crash(unsigned n)
{
	rig_kill_host(n);
	service_manager_start(n, false);
}

void service_manager_stop(unsigned n)
{
	struct service *s = &services[n];

	cr_assert_eq(rig_stop_host(n), 0);
	collect(s);
	while (s->n)
		drop(s, 0);
}
