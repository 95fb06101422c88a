/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/job/joined_job.h"

#include <errno.h>

#include "lib/base/base.h"
#include "shm/sys.h"

#define TICK_NS NS_PER_S
#define READ_RARELY_NS (30 * NS_PER_S)
#define READ_IN_OUTAGE_NS (5 * NS_PER_S)

/* Other observers connect to this one in the network in which it reaches the leader. The job does not need their links,
 * so loopback will do if it cannot listen there. */
static int listen_for_observers(const struct joined_job *j, struct interfaces *ret, char *why)
{
	struct interface_choice choice = j->listen;

	if (choice.name[0])
		return interfaces_listen(ret, &choice, why);
	choice.only = interfaces_address_towards(&j->member.join.reached);
	if (address_size(&choice.only) && !interfaces_listen(ret, &choice, why))
		return 0;
	return interfaces_listen(ret, &(struct interface_choice){ .name = "lo" }, why);
}

static int start_keeper(struct joined_job *j, char *why)
{
	struct member *m = &j->member;
	struct interfaces own;
	int rc = listen_for_observers(j, &own, why);

	if (rc)
		return rc;
	if (j->listen.name[0])
		m->join.reached = own.at[0].address;
	member_configure(m, &own.at[0].address, 1);
	return keeper_child_start(m->keeper, m->config, false, interfaces_keep(&own, 0), why);
}

static int join(struct joined_job *j, char *why)
{
	struct join *asking = &j->member.join;
	int rc;

	if (!asking->begun_ns)
		asking->begun_ns = sys_now_ns();
	rc = join_ask(asking, j->node, why);
	j->read_ns = j->well_ns = sys_now_ns();
	j->tick_ns = j->read_ns + (rc ? (uint64_t)join_pause_ms(asking) * NS_PER_MS : TICK_NS);
	if (rc)
		return rc == -EAGAIN ? 0 : rc;
	return start_keeper(j, why);
}

/* A thousand jobs share one file server. So they read at each tick only when they have just lost their leader, or their
 * voters are not those in force. */
static uint64_t read_interval_ns(const struct joined_job *j, uint64_t now_ns)
{
	if (j->well_ns == now_ns)
		return READ_RARELY_NS;
	return now_ns - j->well_ns < READ_RARELY_NS ? 0 : READ_IN_OUTAGE_NS;
}

static int follow(struct joined_job *j, char *why)
{
	struct paxshm_status st = PAXSHM_INIT(st);
	struct paxshm_next next = PAXSHM_INIT(next);
	struct member *m = &j->member;
	bool is_ready = keeper_child_is_ready(m->keeper);
	uint64_t now_ns = sys_now_ns();

	j->tick_ns = now_ns + TICK_NS;
	if (m->keeper->session)
		paxshm_status(m->keeper->session, 0, &st);
	j->was_registered |= st.incarnation != 0;
	if (!j->was_registered && now_ns >= join_deadline_ns(&m->join))
		return member_explain_unregistered(m, why);
	if (is_ready && st.quorum && !paxshm_next_voters(m->keeper->session, &next))
		j->well_ns = now_ns;
	if (now_ns - j->read_ns < read_interval_ns(j, now_ns))
		return 0;
	j->read_ns = now_ns;
	/* A job goes on without its home directory. */
	return member_follow(m, why) == -ECANCELED ? -ESTALE : 0;
}

int joined_job_tick(struct joined_job *j, char *why)
{
	if (sys_now_ns() < j->tick_ns)
		return 0;
	return j->member.keeper->pid ? follow(j, why) : join(j, why);
}

int joined_job_wait_ms(const struct joined_job *j)
{
	uint64_t now_ns = sys_now_ns();

	return j->tick_ns > now_ns ? (int)((j->tick_ns - now_ns) / NS_PER_MS) + 1 : 0;
}

int joined_job_keeper_ended(struct joined_job *j, char *why)
{
	struct member *m = &j->member;
	int rc = keeper_child_failed(m->keeper, why);

	if (j->was_registered)
		m->join.begun_ns = sys_now_ns();
	if (!member_has_lost_id(m) || sys_now_ns() >= join_deadline_ns(&m->join))
		return rc;
	j->was_registered = false;
	j->tick_ns = sys_now_ns() + (uint64_t)join_pause_ms(&m->join) * NS_PER_MS;
	return 0;
}
