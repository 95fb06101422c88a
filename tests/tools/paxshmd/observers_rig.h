/* SPDX-License-Identifier: Apache-2.0 */
/* observers_rig: three voters, and three observers without links to each other that contend for the lock "k". */
#ifndef PAXSHM_TESTS_TOOLS_PAXSHMD_OBSERVERS_RIG_H
#define PAXSHM_TESTS_TOOLS_PAXSHMD_OBSERVERS_RIG_H

#ifndef HOSTS
#define HOSTS 6
#endif
#include "tests/tools/paxshmd/agent_rig.h"
#include "shm/table/table.h"

static struct contender {
	struct host *host;
	uint32_t session;
	struct ring_completion grant;
} contenders[3];

/* Simulates one message delay: each host runs until it is idle, and then the frames in flight arrive. */
static inline void hop(void)
{
	for (uint16_t i = 1; i <= n_hosts; i++)
		while (hosts[i].up && step(&hosts[i], (struct agent_event){ .kind = AGENT_TURN }).again)
			;
	for (unsigned end = queue_end; queue_first < end;) {
		struct frame *f = queue[queue_first++];
		struct agent_event e = { .kind = AGENT_FRAME, .from = f->from, .bytes = f->bytes, .len = f->len };

		if (hosts[f->to].up && hosts[f->from].up && !(is_lost && is_lost(f)))
			step(&hosts[f->to], e);
		free(f);
	}
}

static inline void asks(struct contender *c)
{
	request(c->host, c->session, make_request(REQUEST_ACQUIRE, 0, "k", 0));
}

static inline void releases(struct contender *c)
{
	cr_assert(let_go(c->host, c->session, &c->grant));
}

static inline bool is_granted(struct contender *c)
{
	while (step(c->host, (struct agent_event){ .kind = AGENT_TURN }).again)
		;
	return answered(c->host, c->session, &c->grant) && c->grant.result == 0;
}

static inline unsigned hops_until_granted(struct contender *c)
{
	unsigned hops = 0;

	for (; !is_granted(c); hops++) {
		cr_assert_lt(hops, 20, "no grant");
		hop();
	}
	return hops;
}

static inline struct lock_value lock_on(const struct host *h)
{
	struct lock_value v = { 0 };

	cr_assert_geq(table_read(h->memory.tables, "k", 1, &v), 0);
	return v;
}

/* Creates the cluster. The first contender holds the lock, and the next `waiters` contenders queue for it in order. */
static inline void observers_contend(unsigned waiters)
{
	n_voters = 3;
	observers_link_on_demand = true;
	ready(HOSTS, 64);
	for (unsigned i = 0; i < ARRAY_LEN(contenders); i++) {
		contenders[i].host = &hosts[n_voters + 1 + i];
		contenders[i].session = open_session(contenders[i].host, i + 1);
	}
	contenders[0].grant = acquire(contenders[0].host, contenders[0].session, "k");
	for (unsigned i = 1; i <= waiters; i++) {
		asks(&contenders[i]);
		settle();
	}
}

#endif
