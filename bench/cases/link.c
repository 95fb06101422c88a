/* SPDX-License-Identifier: Apache-2.0 */
/* link: measures the round trip of a frame over each kind of link in kinds[], with the agents' code but without agents.
 * With --to the far end is `paxbench --listen` on another host. Otherwise it is a process on another core. */
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "bench/cases/link_end.h"
#include "bench/harness/baseline.h"
#include "bench/harness/case.h"
#include "bench/harness/floor.h"
#include "bench/harness/sync.h"
#include "lib/base/print.h"
#include "lib/process/fork.h"

#define NONE UINT32_MAX

/* The kinds of link that are measured. Each is compared with the kind at the index `baseline`. */
static const struct kind {
	const char *name;
	struct link_end_plan plan;
	unsigned baseline;
} kinds[] = {
	{ "tcp, plain", { .number = 0 }, NONE },
	{ "tcp, sealed", { .number = 1, .encrypted = true }, 0 },
	{ "tcp, plain, awake", { .number = 2, .awake = true }, NONE },
	{ "tcp, sealed, awake", { .number = 3, .awake = true, .encrypted = true }, 2 },
	/* The RDMA links are measured only if both hosts have RDMA: see goes_by_rdma(). */
	{ "rdma, sealed", { .number = 4, .encrypted = true, .rdma = true }, 1 },
	{ "rdma, sealed, awake", { .number = 5, .awake = true, .encrypted = true, .rdma = true }, 3 },
	{ "rdma, plain", { .number = 6, .rdma = true }, 0 },
	{ "rdma, plain, awake", { .number = 7, .awake = true, .rdma = true }, 2 },
};
#define KINDS_OF_RDMA 4u

struct link_with {
	const union address *to;
	const struct kind *kind;
};

/* ---- the near end ---- */

static void link_begin(struct worker *w, const void *with)
{
	const struct link_with *l = with;

	w->own = link_end_new(l->to, &l->kind->plan);
	if (!w->own)
		worker_fail(w, "no memory");
	else if (!link_end_ask(w->own))
		worker_fail(w, "%s", link_end_why(w->own));
}

static void link_turn(struct worker *w, const void *with)
{
	(void)with;
	while (!w->errors && worker_goes_on(w)) {
		uint64_t start = now_ns();

		if (link_end_ask(w->own))
			worker_record(w, start, now_ns());
		else
			worker_fail(w, "%s", link_end_why(w->own));
	}
}

static void link_stop(struct worker *w, const void *with)
{
	(void)with;
	link_end_free(w->own);
}

/* ---- the far end ---- */

static int listen_at(const union address *a)
{
	int fd = socket(a->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	int rc = fd < 0 ? -errno : address_listen(a, fd);

	if (rc == 0)
		return fd;
	if (fd >= 0)
		close(fd);
	return rc;
}

int link_listen(const char *where)
{
	union address all[ADDRESSES_MAX];
	unsigned n = link_end_addresses(where, true, all);
	char text[ADDRESS_TEXT];
	int fds[ADDRESSES_MAX];

	for (unsigned i = 0; i < n; i++) {
		socklen_t len = sizeof(all[i]);

		fds[i] = listen_at(&all[i]);
		if (fds[i] < 0) {
			print_error("paxbench: cannot listen at %s: %s\n", address_text(&all[i], text),
				    strerror(-fds[i]));
			return fds[i];
		}
		(void)getsockname(fds[i], &all[i].any, &len); /* gets the port if the kernel chose it */
		print_error("paxbench: answers at %s until it is stopped\n", address_text(&all[i], text));
	}
	if (n == 0)
		return -EINVAL;
	link_end_answer(fds, n);
	return -EIO;
}

/* Forks the process that echoes frames. It runs on the second core, as two real hosts never share a core. */
static pid_t start_far_end(union address *ret)
{
	pid_t pid;
	socklen_t len = sizeof(*ret);
	int fd;

	*ret = (union address){ .v4 = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) } };
	fd = listen_at(ret);
	if (fd < 0 || getsockname(fd, &ret->any, &len))
		return -1;
	fflush(NULL);
	pid = fork_child(SIGKILL);
	if (pid == 0) {
		prctl(PR_SET_TIMERSLACK, 1ul);
		worker_pin(0, 1);
		link_end_answer(&fd, 1);
		_exit(1);
	}
	close(fd);
	return pid;
}

/* ---- the case ---- */

static bool goes_by_rdma(const union address *to)
{
	struct link_end *e = link_end_new(
		to, &(struct link_end_plan){ .number = ARRAY_LEN(kinds), .encrypted = true, .rdma = true });
	bool does = e && link_end_ask(e);

	if (!does)
		bench_skipped("link", "rdma", e ? link_end_why(e) : "no memory");
	link_end_free(e);
	return does;
}

static void measure(struct bench *b, const union address *to, bool local)
{
	unsigned n_kinds = ARRAY_LEN(kinds) - (goes_by_rdma(to) ? 0 : KINDS_OF_RDMA);
	/* The plain TCP baselines: [false] for link ends that sleep, and [true] for ends that poll. */
	struct group_plan tcp[] = { [false] = baseline_tcp(PLACE_TWO), [true] = floor_tcp() };
	struct link_with with[ARRAY_LEN(kinds)];
	struct series *all[ARRAY_LEN(kinds) + ARRAY_LEN(tcp)];
	unsigned n = 0;

	for (; n < n_kinds; n++) {
		with[n] = (struct link_with){ .to = to, .kind = &kinds[n] };
		struct group_plan plan = { .name = kinds[n].name,
					   .n = 1,
					   .place = PLACE_TWO,
					   .begin = link_begin,
					   .turn = link_turn,
					   .end = link_stop,
					   .with = &with[n] };
		all[n] = series_new(&plan);
	}
	for (unsigned i = 0; local && i < ARRAY_LEN(tcp); i++)
		all[n++] = series_new(&tcp[i]);
	series_measure(all, n, b->seconds, "link");
	for (unsigned i = 0; i < n_kinds; i++) {
		bool awake = kinds[i].plan.awake;
		struct baseline other = { .name = awake ? tcp[true].name : "tcp ping-pong",
					  .part = { local ? all[n_kinds + awake] : NULL } };

		if (kinds[i].baseline != NONE)
			other = (struct baseline){ .name = kinds[kinds[i].baseline].name,
						   .part = { all[kinds[i].baseline] } };
		report_latency(&b->report, "link", kinds[i].name, "us", all[i], &other);
	}
	for (unsigned i = 0; i < n; i++)
		series_free(all[i]);
}

static int run(struct bench *b)
{
	union address to[ADDRESSES_MAX] = { 0 };
	pid_t far = 0;

	if (b->link_to ? !link_end_addresses(b->link_to, false, to) : (far = start_far_end(to)) < 0)
		return -EADDRNOTAVAIL;
	measure(b, to, far > 0);
	if (far > 0) {
		kill(far, SIGKILL);
		waitpid(far, NULL, 0);
	}
	return 0;
}

const struct bench_case case_link = {
	.name = "link",
	.what = "200 bytes to another host and back over each kind of link between agents",
	.limit = "TCP ping-pong; the plain link",
	.needs = true,
	.bare = true,
	.run = run
};
