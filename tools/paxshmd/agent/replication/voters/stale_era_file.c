/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stale_era_file: tells a voter, first on a new link, that another agent state of its host was registered in this era.
 *
 * Normally the voter knows that from its era file. It does not when it bootstraps with a new disk beside the running
 * cluster, or when its disk was restored from an old image. Then it would vote a second time.
 */
#include "tools/paxshmd/agent/internal.h"

#include <syslog.h>

bool era_file_is_stale(const struct agent *a, uint16_t host, const struct wire_hello *hello)
{
	const struct host_row *h = tables_host(a->tables, host);

	/* Only a voter with a vote decides this, because an observer may not know the host's latest state. A
	 * registration from an earlier era than that of our vote says nothing about this era. */
	return a->paxos.config.votes && h->incarnation && h->incarnation >= era_begin(present_era(a)) &&
	       h->nonce != hello->nonce;
}

void send_stale_era_file(struct agent *a, uint16_t host)
{
	struct writer w = agent_frame_begin(a, MSG_STALE_ERA_FILE);

	put_u32(&w, present_era(a));
	agent_frame_send(a, host, &w);
}

/* The sender is not required to be in this host's list of voters, because an outdated era file may not list it. */
void receive_stale_era_file(struct agent *a, uint16_t from, struct reader *r)
{
	uint32_t era = get_u32(r);
	uint64_t voted = a->state.header->era_voted;

	if (!reader_done(r) || era > ERA_MAX || !a->config.record.kept)
		return;
	if (a->paxos.config.votes) {
		if (!era && !present_era(a) && agent_voter(a, from) >= 0)
			vote_renounce(
				a, "the cluster already exists and knows an earlier state of this host, so --bootstrap "
				   "is ignored. This host votes again when all other voters are connected");
		return;
	}
	if (voted == NEVER || voted >= era)
		return;
	CHANGE(a->state.header->era_voted, era);
	era_list_is_recorded(a, era); /* update the file, so that the next state of this host knows it */
	agent_log(a, LOG_WARNING,
		  "event=record.old era=%u text=\"this host's era file is outdated, perhaps because its disk was "
		  "restored from an old copy. This host votes again when all other voters are connected\"",
		  era);
}
