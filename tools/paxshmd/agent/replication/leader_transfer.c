/* SPDX-License-Identifier: Apache-2.0 */
/* leader_transfer: moves leadership to another voter. net/paxos/leader_transfer.c says why that is safe. */
#include "tools/paxshmd/agent/internal.h"

#include <errno.h>
#include <syslog.h>

static void send_lead(struct agent *a, uint16_t leader, uint16_t to)
{
	struct writer w = agent_frame_begin(a, MSG_LEAD);

	put_u16(&w, to);
	agent_frame_send(a, leader, &w);
}

int leader_transfer(struct agent *a, uint16_t to)
{
	uint16_t leader = a->paxos.leader;
	int rc;

	if (agent_voter(a, to) < 0)
		return -EINVAL;
	if (!leader)
		return -ENETUNREACH;
	if (leader == to)
		return 0;
	if (leader == a->config.self) {
		rc = paxos_may_hand_over(&a->paxos, to, a->now_ns);
		if (!rc)
			a->next_leader = to;
		return rc;
	}
	if (!a->linked[leader])
		return -ENETUNREACH;
	send_lead(a, leader, to);
	return 0;
}

void leader_transfer_to_one_of(struct agent *a, const struct voter_list *list)
{
	for (uint32_t i = 0; i < list->n && !a->next_leader; i++)
		if (!paxos_may_hand_over(&a->paxos, list->voters[i], a->now_ns))
			a->next_leader = list->voters[i];
}

void leader_transfer_to_any(struct agent *a)
{
	leader_transfer_to_one_of(a, &a->state.header->voters);
}

void receive_lead(struct agent *a, uint16_t from, struct reader *r)
{
	uint16_t to = get_u16(r);
	int rc;

	if (!reader_done(r) || a->paxos.leader != a->config.self)
		return;
	rc = leader_transfer(a, to);
	if (rc)
		agent_log(a, LOG_WARNING, "event=leader.stays asked_by=%u for=%u reason=\"%s\"", from, to,
			  rc == -EINVAL         ? "that host is not a voter"
			  : rc == -EHOSTUNREACH ? "that host does not answer heartbeats"
						: "this host has only just become the leader: try again");
}

bool leader_transfer_tick(struct agent *a)
{
	struct paxos_event e = { .kind = PAXOS_EVENT_HAND_OVER, .now_ns = a->now_ns, .from = a->next_leader };

	if (!a->next_leader)
		return false;
	agent_log(a, LOG_NOTICE, "event=leader.moves to=%u", a->next_leader);
	/* The remaining leases go out ahead of MOVE: the next leader has no use for them once it leads. */
	if (paxos_may_hand_over(&a->paxos, a->next_leader, a->now_ns) == 0)
		commands_stop_leading(a);
	a->next_leader = 0;
	step_paxos(a, &e);
	return true;
}
