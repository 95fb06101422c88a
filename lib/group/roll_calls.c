/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A roll call takes two operations among the nodes: one for the lengths of their lines, and one for the lines
 * themselves. The first is repeated while an agent has not written yet. So every node soon learns of a failure,
 * although its own agent still waits for the one that failed.
 */
#include "lib/group/roll_calls.h"

#include <errno.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/group/collective.h"
#include "shm/sys.h"

#define LISTEN_NS (200 * NS_PER_MS) /* how long to wait for the agent before the nodes compare their states again */
#define WORD sizeof(int32_t)

struct roll_calls {
	const struct paxshm_group *g;
	struct nodes nodes;
	struct agent_child *child;
	struct agent_output output;
	uint32_t timeout_s;
	uint64_t deadline_ns;
	int rc;     /* the failure of this node */
	bool ready; /* its agent has reported "ready", or this rank starts no agent */
	size_t len; /* of its agent's line in this roll call; 0: none yet */
	char line[JOB_LINE_MAX + 1];
	int32_t *all; /* room for a line of each node */
};

struct tally {
	int32_t failed, waiting;      /* 1 if that is true of any node */
	int32_t words[JOB_NODES_MAX]; /* the length of each node's line, in 32-bit words */
};

static int refuse_late(const struct roll_calls *r)
{
	return open_refuse(-ETIMEDOUT,
			   "the agent was not ready within %u s: if a firewall separates the nodes, set "
			   "PAXSHM_JOB_INTERFACE or PAXSHM_JOB_PORTS; on a slow system, raise PAXSHM_JOB_TIMEOUT",
			   r->timeout_s);
}

static void send_to_agent(struct roll_calls *r, const char *text, size_t len)
{
	if (agent_child_send(r->child, text, len, r->deadline_ns))
		r->rc = refuse_late(r);
}

static bool is_waiting(const struct roll_calls *r)
{
	return !r->rc && !r->ready && !r->len;
}

static void listen_to_agent(struct roll_calls *r)
{
	struct job_line line;
	int rc = agent_child_read(r->child, &r->output, sys_now_ns() + LISTEN_NS, &line);

	if (rc < 0)
		r->rc = rc;
	else if (rc == 0)
		r->rc = sys_now_ns() >= r->deadline_ns ? refuse_late(r) : 0;
	else if (job_line_is(&line, "ready"))
		r->ready = true;
	else
		r->len = (size_t)snprintf(r->line, sizeof(r->line), "%s\n", line.text);
}

static int take_tally(struct roll_calls *r, struct tally *ret)
{
	*ret = (struct tally){ .failed = r->rc != 0, .waiting = is_waiting(r) };
	if (r->len)
		ret->words[r->nodes.own] = (int32_t)(align_up(r->len, WORD) / WORD);
	return collective_max(r->g, PAXSHM_AMONG_NODES, (int32_t *)ret,
			      offsetof(struct tally, words) / WORD + (size_t)r->nodes.count);
}

/* Removes the NULs that fill each line up to a whole word. Returns the new length. */
static size_t squeeze(char *text, size_t len)
{
	size_t kept = 0;

	for (size_t i = 0; i < len; i++)
		if (text[i])
			text[kept++] = text[i];
	return kept;
}

/* Returns 1 if another roll call follows, 0 if no node had a line because all are ready, or -ECOMM. */
static int pass_lines(struct roll_calls *r, const struct tally *tally)
{
	size_t words = 0;

	ASSERT(r->all); /* without this buffer, the node would have reported a failure */
	for (int32_t node = 0; node < r->nodes.count; node++) {
		bool ours = node == r->nodes.own;

		for (int32_t i = 0; i < tally->words[node]; i++)
			r->all[words + (size_t)i] = ours ? 0 : COLLECTIVE_NOTHING;
		if (ours)
			memcpy(&r->all[words], r->line, r->len);
		words += (size_t)tally->words[node];
	}
	if (!words)
		return 0;
	int rc = collective_max(r->g, PAXSHM_AMONG_NODES, r->all, words);

	if (rc)
		return rc;
	if (!r->ready)
		send_to_agent(r, (char *)r->all, squeeze((char *)r->all, words * WORD));
	r->len = 0;
	return 1;
}

static int run(struct roll_calls *r)
{
	for (int more = 1;;) {
		struct tally tally;

		if (is_waiting(r))
			listen_to_agent(r);
		int rc = take_tally(r, &tally);

		if (rc || tally.failed)
			return rc ? rc : r->rc;
		if (!tally.waiting)
			more = pass_lines(r, &tally);
		if (more <= 0)
			return more;
	}
}

int roll_calls_run(const struct paxshm_group *g, struct nodes nodes, const struct settings *settings,
		   struct agent_child *ret_child)
{
	struct roll_calls r = {
		.g = g,
		.nodes = nodes,
		.ready = nodes.own < 0,
		.child = ret_child,
		.output.log = -1,
		.timeout_s = settings->ranks.timeout_s,
		.deadline_ns = sys_now_ns() + settings->ranks.timeout_s * NS_PER_S,
		.all = calloc((size_t)nodes.count, JOB_LINE_MAX),
	};

	if (!r.all)
		r.rc = open_refuse(-ENOMEM, "no memory for the addresses of the nodes");
	if (is_waiting(&r))
		r.rc = agent_child_start(ret_child, g->paxshmd, &r.output);
	if (is_waiting(&r))
		send_to_agent(&r, settings->lines, strlen(settings->lines));
	int rc = run(&r);

	if (r.output.log >= 0)
		close(r.output.log);
	free(r.all);
	return rc;
}
