/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/pool/id_request.h"

#include <errno.h>

#include "lib/base/base.h"
#include "net/link/link_query.h"
#include "net/site_advice.h"
#include "shm/sys.h"
#include "tools/paxshmd/io/peers/guest_frame.h"
#include "tools/paxshmd/pool/roster_file.h"

_Static_assert(ROSTER_SERVERS <= LINK_QUERY_HOSTS, "all servers can be asked at once");

const char *id_request_voter_hosts(const struct roster *r, char ret[VOTER_HOSTS_TEXT])
{
	char node[ROSTER_HOST_BYTES];
	size_t len = 0;

	ret[0] = '\0';
	for (unsigned i = 0; i < r->n_servers && len < VOTER_HOSTS_TEXT; i++)
		if (r->servers[i].is_voter)
			len += (size_t)snprintf(ret + len, VOTER_HOSTS_TEXT - len, "%s%s", len ? ", " : "",
						roster_node_of(&r->servers[i], node));
	return ret;
}

static bool take_answer(void *context, const unsigned char *frame, size_t len)
{
	struct guest_frame *answer = context;

	return guest_frame_get(frame, len, answer) && answer->kind == MSG_ID && answer->host;
}

static int explain_unreachable(const struct id_request *q, const struct link_query_host *hosts, char *why)
{
	const char *name = pool_name(q->directory), *reason = "";
	char voters[VOTER_HOSTS_TEXT];

	if (roster_has_journal(&q->roster) && (hosts[0].is_silent || address_size(&hosts[0].reached)))
		return because(
			why, -ETIMEDOUT,
			"the voter of the pool %s on %s does not answer in time; its node or the pool's directory "
			"may be overloaded: try again, or raise PAXSHM_JOB_TIMEOUT or the paxctl option --timeout",
			name, id_request_voter_hosts(&q->roster, voters));
	for (unsigned i = q->roster.n_servers; i--;)
		if (q->roster.servers[i].is_voter && !address_size(&hosts[i].reached))
			reason = hosts[i].reason;
	if (!*reason)
		reason = "it is not the leader yet";
	return because(why, -EHOSTUNREACH, "the voter of the pool %s on %s does not answer (%.*s); %s", name,
		       id_request_voter_hosts(&q->roster, voters), site_advice_offset(reason), reason,
		       roster_has_journal(&q->roster)
			       ? "check that no firewall blocks that port: see --ports and --interface"
			       : "check that no firewall blocks that port, or run paxctl serve there");
}

static int explain_unfounded(const struct id_request *q, const char *name, char *why)
{
	if (q->roster.wait_s)
		return because(why, -EINPROGRESS,
			       "the pool %s admits no host for %u s, until its previous locks have expired%s",
			       pool_name(q->directory), q->roster.wait_s,
			       strstr(name, ROSTER_SERVER_SUFFIX) ? "" : "; if no job waits so long, run paxctl serve");
	return because(why, -EINPROGRESS, "the pool %s has no first voter yet", pool_name(q->directory));
}

/* Spares of 0.3.0 are asked, too: one of them may lead until a change of voters has taken effect.
 * Compatibility: sent until 0.3.0, accepted until 0.4.0. */
static int ask_servers(struct id_request *q, const char *name, unsigned wait_ms, char *why)
{
	const struct roster *r = &q->roster;
	struct guest_frame wanted = { .kind = MSG_ID_WANTED, .ticket = q->ticket }, answer;
	struct link_query_host hosts[ROSTER_SERVERS] = { 0 };
	unsigned char frame[GUEST_FRAME_MAX];
	struct tls_keys keys = { .n = 1 };
	int leader;

	snprintf(wanted.name, sizeof(wanted.name), "%s", name);
	memcpy(keys.key[0], r->key, sizeof(r->key));
	for (unsigned i = 0; i < r->n_servers; i++) {
		hosts[i].id = r->servers[i].id;
		memcpy(hosts[i].addresses, r->servers[i].addresses, sizeof(hosts[i].addresses));
	}
	leader = link_query_run(&(struct link_query){ .keys = &keys,
						      .cluster_id = hash_bytes(0, r->cluster, strlen(r->cluster)),
						      .frame = frame,
						      .len = guest_frame_put(frame, &wanted),
						      .hosts = hosts,
						      .n_hosts = r->n_servers,
						      .handler = take_answer,
						      .context = &answer,
						      .wait_ms = (int)wait_ms });
	if (leader == -EHOSTUNREACH || leader == -EAGAIN)
		return explain_unreachable(q, hosts, why);
	if (leader < 0)
		return because(why, leader, "cannot encrypt a connection: %s", hosts[0].reason);
	if (answer.host == GUEST_NO_ID_FREE)
		return because(why, -EUSERS,
			       "the pool %s is full: it has room for %u nodes; run fewer jobs at once (with Slurm: "
			       "sbatch --array=1-5000%%500)",
			       pool_name(q->directory), HOSTS_MAX - 1 - r->n_servers);
	q->id = answer.host;
	q->reached = hosts[leader].reached;
	memcpy(q->name, answer.name, sizeof(q->name));
	return 0;
}

int id_request_send(struct id_request *q, const char *name, unsigned wait_ms, char *why)
{
	int rc = q->ticket ? 0 : sys_random(&q->ticket, sizeof(q->ticket));

	if (rc)
		return because(why, rc, "cannot get a random number: %s", strerror(-rc));
	return q->roster.is_founded ? ask_servers(q, name, wait_ms, why) : explain_unfounded(q, name, why);
}
