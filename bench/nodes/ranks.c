/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "bench/nodes/ranks.h"

#include <signal.h>
#include <sys/utsname.h>

#include "bench/harness/sync.h"
#include "lib/base/print.h"
#include "lib/base/small_file.h"
#include "lib/job/batch_job.h"
#include "lib/job/cluster_kind.h"

#define ARRIVAL_MS 60000u /* for all ranks; a launcher or a pool can be slow */
#define NOTICE_MS 3000u   /* a call may fail so long before the rank's agent knows that the voter has gone */
#define LOOK_MS 250u      /* a waiting director checks so often whether the voter has moved */
#define RETRY_NS (20 * NS_PER_MS)
#define TERMINATE(text) ((text)[sizeof(text) - 1] = '\0')

/* ---- deadlines and failures ---- */

static uint64_t within(uint64_t ms)
{
	alarm((unsigned)((ms + RANKS_PATIENCE_MS) / 1000));
	return paxshm_deadline_ms(ms);
}

uint64_t ranks_begin_step(void)
{
	return within(RANKS_PATIENCE_MS);
}

static void on_alarm(int signal)
{
	(void)signal;
	print_error("paxbench: the cluster, the name service or the file system does not answer\n");
	_exit(1);
}

static void dismiss(struct ranks *r, unsigned kind)
{
	ranks_begin_step();
	for (unsigned i = 1; i < r->n; i++)
		if (!r->rank[i].busy)
			paxshm_reply(r->session, &r->rank[i].call, &(struct order){ .kind = kind },
				     sizeof(struct order));
	paxshm_close(r->session);
	alarm(0);
	free(r->rank);
}

void ranks_leave(struct ranks *r)
{
	dismiss(r, ORDER_END);
}

/* Returns whether the agent has been restarted or has another leader. A pool's agents restart when the voter moves. */
static bool cluster_has_changed(const struct ranks *r)
{
	struct paxshm_status st = PAXSHM_INIT(st);

	return paxshm_status(r->session, 0, &st) == 0 &&
	       (st.leader_id != r->status.leader_id || st.agent_starts != r->status.agent_starts);
}

/* Starts the run again, if it may. The end of the old session frees its locks, its name and its mailbox. The new one is
 * opened first, so that the agent stays in the pool. */
static void repeat(struct ranks *r)
{
	struct paxshm_options options = { .size = sizeof(options), .socket = paxshm_socket(r->session) };
	paxshm_session *next;

	if (!r->repeat || paxshm_open(&next, &options) < 0)
		return;
	if (r->partner)
		print_error("paxbench: the pool's voter has moved, so the run starts again\n");
	dismiss(r, ORDER_REPEAT);
	r->session = next;
	longjmp(*r->repeat, 1);
}

static void repeat_if_voter_moves(struct ranks *r, unsigned within_ms)
{
	if (!r->repeat || cluster_kind(r->status.cluster) != CLUSTER_OF_POOL)
		return;
	for (uint64_t end = now_ns() + within_ms * NS_PER_MS; !cluster_has_changed(r); sleep_ns(RETRY_NS))
		if (now_ns() >= end)
			return;
	repeat(r);
}

void ranks_fail(struct ranks *r, const char *format, ...)
{
	char why[512];
	va_list args;

	repeat_if_voter_moves(r, NOTICE_MS);
	va_start(args, format);
	vprint_into(why, sizeof(why), format, args);
	va_end(args);
	print_error("paxbench: %s: %s\n", r->own.node, why);
	dismiss(r, ORDER_ABORT);
	exit(1);
}

void ranks_check(struct ranks *r, const char *what, int rc)
{
	if (rc < 0)
		ranks_fail(r, "%s: %s", what, paxshm_strerror(rc));
}

/* ---- what a rank knows about its node ---- */

/* In a pool, the agents of a node are NODE, NODE+NUMBER and NODE+voter. No network lies between them, so all count as
 * the leader. */
static enum role role_of_node(const struct paxshm_status *st)
{
	size_t len = strcspn(st->host, "+");

	if (len == strcspn(st->leader, "+") && strncmp(st->host, st->leader, len) == 0)
		return ROLE_LEADER;
	return st->role == PAXSHM_ROLE_VOTER ? ROLE_VOTER : ROLE_OBSERVER;
}

static void learn_facts(struct ranks *r)
{
	struct paxshm_status *st = &r->status;
	struct rank_facts *f = &r->own;
	uint64_t deadline = ranks_begin_step();
	struct utsname u;

	uname(&u);
	strcpy(f->node, u.nodename);
	strcpy(f->kernel, u.release);
	for (st->size = sizeof(*st);; sleep_ns(RETRY_NS)) {
		ranks_check(r, "status", paxshm_status(r->session, 0, st));
		if (st->leader_id)
			break;
		if (now_ns() > deadline)
			ranks_fail(r, "the cluster has no leader: see paxctl status");
	}
	f->host_id = st->host_id;
	f->pid = st->pid;
	f->role = role_of_node(st);
	strcpy(f->engine, client_engine(st, "unknown"));
	snprintf(f->address, sizeof(f->address), "pid:%s/%u", st->host, st->pid);
	small_file_value("/proc/sys/kernel/random/boot_id", "", f->boot, sizeof(f->boot));
}

/* Answers with the LINKS_ bits of the agent, or with -ESTALE if the cluster has changed. */
static struct answer survey(const struct ranks *r)
{
	return (struct answer){ .rc = cluster_has_changed(r) ? -ESTALE
							     : (int)client_links(r->session, r->own.host_id) };
}

/* At a site, other users can send messages, too. */
static bool is_from_same_user(const struct ranks *r, const struct paxshm_message *m)
{
	return m->uid == r->status.uid || m->uid == PAXSHM_UID_UNKNOWN;
}

/* ---- a rank that takes orders ---- */

/* Calls the director, and stores its order. Returns -ESRCH if nobody has received the call. */
static int call(struct ranks *r, const void *bytes, size_t len)
{
	struct paxshm_message m = PAXSHM_INIT(m);
	uint64_t deadline = within(r->idle_ms);
	int rc;

	/* A mailbox holds only 256 messages, and the members of a pool reach a new voter at different times. */
	for (uint64_t give_up = paxshm_deadline_ms(RANKS_PATIENCE_MS);; sleep_ns(RETRY_NS)) {
		repeat_if_voter_moves(r, 0);
		rc = paxshm_call(r->session, r->director, bytes, len, deadline, &m);
		if ((rc != -EAGAIN && rc != -ENETUNREACH) || now_ns() > give_up)
			break;
	}
	if (rc < 0 || m.len != sizeof(r->order) || !is_from_same_user(r, &m))
		return rc < 0 ? rc : -EPROTO;
	ranks_begin_step();
	memcpy(&r->order, m.bytes, sizeof(r->order));
	TERMINATE(r->order.text);
	if (r->order.kind == ORDER_REPEAT) {
		repeat(r);
		return -EPIPE;
	}
	if (r->order.kind == ORDER_END || r->order.kind == ORDER_ABORT) { /* the director has printed the outcome */
		ranks_leave(r);
		exit(r->order.kind == ORDER_ABORT);
	}
	r->awaits_end = r->order.kind == ORDER_SURVEY && r->order.number;
	return 0;
}

static void check_director(struct ranks *r, int rc)
{
	bool is_known = !strncmp(r->director, "pid:", strlen("pid:")); /* until then, it is an internal name */

	if (rc < 0)
		ranks_fail(r,
			   "the rank %s has gone, or the leader has changed (%s); "
			   "if no other rank has said why, repeat the run",
			   is_known ? r->director : "that coordinates", strerror(-rc));
}

/* Calls the director until it gives an order that is not a survey. */
static void await_order(struct ranks *r, const void *bytes, size_t len)
{
	check_director(r, call(r, bytes, len));
	while (r->order.kind == ORDER_SURVEY) {
		struct answer answer = survey(r);

		answer.index = r->order.index;
		check_director(r, call(r, &answer, sizeof(answer)));
	}
}

void ranks_next(struct ranks *r, struct answer answer)
{
	answer.index = r->order.index;
	await_order(r, &answer, sizeof(answer));
}

/* ---- the director ---- */

/* Waits for a call of exactly `len` bytes, and copies them. Returns false at the deadline. */
static bool receive(struct ranks *r, uint64_t deadline, struct paxshm_message *ret_call, void *ret, size_t len)
{
	struct paxshm_message m = PAXSHM_INIT(m);

	for (;;) {
		uint64_t look = paxshm_deadline_ms(LOOK_MS);
		int rc = paxshm_recv(r->session, &m, MIN(deadline, look));

		if (rc == 0 && m.call && m.len == len && is_from_same_user(r, &m))
			break;
		ranks_check(r, "receive", rc == -ETIMEDOUT ? 0 : rc);
		repeat_if_voter_moves(r, 0);
		if (now_ns() >= deadline)
			return false;
	}
	memcpy(ret, m.bytes, len);
	*ret_call = m;
	return true;
}

void ranks_order(struct ranks *r, struct rank *to, unsigned kind, unsigned number, const char *text)
{
	struct order order = { .kind = kind, .number = number, .run = r->order.run };

	snprintf(order.text, sizeof(order.text), "%s", text);
	for (struct rank *k = to ? to : &r->rank[1]; k < (to ? to + 1 : &r->rank[r->n]); k++) {
		order.index = (uint64_t)(k - r->rank);
		ranks_check(r, "reply", paxshm_reply(r->session, &k->call, &order, sizeof(order)));
		k->busy = true;
		r->busy++;
	}
}

void ranks_await(struct ranks *r)
{
	struct paxshm_message m;
	struct answer answer;

	while (r->busy && receive(r, ranks_begin_step(), &m, &answer, sizeof(answer))) {
		if (answer.index >= r->n || !r->rank[answer.index].busy)
			continue;
		struct rank *k = &r->rank[answer.index];

		k->call = m;
		k->answer = answer;
		k->busy = false;
		r->busy--;
	}
	for (unsigned i = 1; r->busy && i < r->n; i++)
		if (r->rank[i].busy)
			ranks_fail(r, "%u of %u ranks did not answer within %u s; the first is process %u on %s",
				   r->busy, r->n, RANKS_PATIENCE_MS / 1000, r->rank[i].facts.pid,
				   r->rank[i].facts.node);
}

void ranks_survey(struct ranks *r, bool is_last)
{
	r->rank[0].answer = survey(r);
	if (r->rank[0].answer.rc >= 0) {
		ranks_order(r, NULL, ORDER_SURVEY, is_last, "");
		ranks_await(r);
	}
	for (struct rank *k = r->rank; k < &r->rank[r->n]; k++) {
		if (k->answer.rc < 0)
			ranks_fail(r, "the leader or the agent of %s has changed: repeat the run", k->facts.node);
		k->facts.links |= (uint32_t)k->answer.rc;
	}
}

/* ---- meeting ---- */

/* Observers come first, because most nodes of a large job are observers. The leader is the least typical node. */
static int typical_first(const void *a, const void *b)
{
	const struct rank_facts *x = &((const struct rank *)a)->facts, *y = &((const struct rank *)b)->facts;
	int by_node = strverscmp(x->node, y->node);

	return x->role != y->role ? (int)y->role - (int)x->role : by_node ? by_node : strcmp(x->address, y->address);
}

static void gather(struct ranks *r, unsigned n, unsigned ms)
{
	uint64_t deadline = within(ms);

	r->rank[0].facts = r->own;
	r->busy = 0;
	for (r->n = 1; r->n < n; r->n++) {
		struct rank *k = &r->rank[r->n];
		bool arrived = receive(r, deadline, &k->call, &k->facts, sizeof(k->facts));

		repeat_if_voter_moves(r, 0);     /* a rank that has started again must not be counted twice */
		if (!arrived && r->awaits_end) { /* the director has finished, and only its ORDER_END was lost */
			ranks_leave(r);
			exit(0);
		}
		if (!arrived)
			ranks_fail(r,
				   "only %u of %u ranks arrived within %u s: all must use the same paxctl job, pool or "
				   "site",
				   r->n, n, ms / 1000);
		k->busy = false;
		TERMINATE(k->facts.node);
		TERMINATE(k->facts.kernel);
		TERMINATE(k->facts.engine);
		TERMINATE(k->facts.address);
		TERMINATE(k->facts.boot);
	}
	qsort(r->rank + 1, n - 1, sizeof(*r->rank), typical_first);
}

/* Writes an address that the ranks of this launch have in common. Other launches get another one, as far as the
 * environment tells them apart. Ranks that ssh has started have no job id, so it is used only where jobs can meet. */
static void name_meeting(struct ranks *r, unsigned n)
{
	const char *job = cluster_kind(r->status.cluster) == CLUSTER_OF_JOB ? NULL : batch_job_id(), *step = NULL;
	struct batch_task task = batch_task();
	const char *counted_by = task.count == (int32_t)n && task.variable ? task.variable : "";

	if (strcmp(counted_by, "OMPI_COMM_WORLD_SIZE") == 0)
		job = getenv("PMIX_NAMESPACE");
	else if (strcmp(counted_by, "SLURM_STEP_NUM_TASKS") == 0)
		step = getenv("SLURM_STEP_ID");
	snprintf(r->director, sizeof(r->director), "name:paxbench-%s-%u-%.99s.%.12s", paxshm_version(), r->status.uid,
		 job ? job : "", step ? step : "");
}

/* The first rank to arrive takes the name, and tells the others which rank directs. This sets r->director. */
static void elect(struct ranks *r, unsigned n)
{
	const char *name = r->director + strlen("name:");
	uint64_t deadline = within(ARRIVAL_MS);
	int rc;

	name_meeting(r, n);
	while ((rc = paxshm_register(r->session, name, strlen(name))) == -EEXIST) {
		rc = call(r, &r->own, sizeof(r->own));
		/* After these two errors, the rank that had the name has gone, or has started again. */
		if ((rc != -ESRCH && rc != -EPIPE) || now_ns() > deadline) {
			check_director(r, rc);
			memcpy(r->director, r->order.text, sizeof(r->director));
			return;
		}
		sleep_ns(RETRY_NS);
	}
	ranks_check(r, "register", rc);
	gather(r, n, r->awaits_end ? RANKS_PATIENCE_MS : ARRIVAL_MS);
	r->awaits_end = false;
	paxshm_unregister(r->session, name, strlen(name));
	if (receive(r, 1, &r->rank[0].call, &(struct rank_facts){ 0 }, sizeof(struct rank_facts)))
		ranks_fail(r, "more than %u ranks arrived: check --ranks, and start one run at a time", n);
	strcpy(r->director, r->rank[typical_first(&r->rank[0], &r->rank[1]) > 0].facts.address);
	ranks_order(r, NULL, ORDER_MOVE, 0, r->director);
}

bool ranks_meet(struct ranks *r, unsigned n, double idle_seconds)
{
	struct paxshm_message m = PAXSHM_INIT(m);

	ASSERT(n >= 2);
	sigaction(SIGALRM, &(struct sigaction){ .sa_handler = on_alarm }, NULL);
	learn_facts(r);
	r->idle_ms = ARRIVAL_MS + RANKS_PATIENCE_MS + (uint64_t)(idle_seconds * 1000);
	r->rank = calloc(n, sizeof(*r->rank));
	if (!r->rank)
		ranks_fail(r, "out of memory");
	(void)paxshm_recv(r->session, &m, 1); /* creates the mailbox */
	elect(r, n);
	if (strcmp(r->director, r->own.address) != 0) {
		await_order(r, &r->own, sizeof(r->own));
		return false;
	}
	gather(r, n, RANKS_PATIENCE_MS);
	r->order.run = hash_bytes(clock_ns(CLOCK_REALTIME), r->director, strlen(r->director));
	for (struct rank *k = r->rank; k < &r->rank[n] && !r->partner; k++)
		if (k->facts.host_id != r->own.host_id && strcmp(k->facts.node, r->own.node) != 0)
			r->partner = k;
	if (!r->partner)
		ranks_fail(r, "all %u ranks run on this node: spread them, as with srun -N 2 or mpirun --map-by node",
			   n);
	return true;
}
