/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/pool/join.h"

#include <errno.h>

#include "lib/base/base.h"
#include "lib/job/advice.h"
#include "net/link/link_query.h"
#include "shm/sys.h"
#include "tools/paxshmd/io/peers/guest_frame.h"
#include "tools/paxshmd/pool/roster_file.h"

_Static_assert(ROSTER_SERVERS <= LINK_QUERY_HOSTS, "all servers can be asked at once");

#define ABSENT_NS (5 * NS_PER_S) /* for a server that is just being started */
#define QUERY_MS 3000
#define PAUSE_MIN_MS 50u
#define PAUSE_MAX_MS 2000u

const char *join_voter_hosts(const struct roster *r, char ret[JOIN_HOSTS_TEXT])
{
	size_t len = 0;

	ret[0] = '\0';
	for (unsigned i = 0; i < r->n_servers && len < JOIN_HOSTS_TEXT; i++)
		if (r->servers[i].is_voter)
			len += (size_t)snprintf(ret + len, JOIN_HOSTS_TEXT - len, "%s%s", len ? ", " : "",
						r->servers[i].host);
	return ret;
}

/* ---- time ---- */

/* A restart takes a host lease and a leader lease. */
uint64_t join_patience_ns(const struct roster *r)
{
	return (2ull * r->lease_s + 5) * NS_PER_S;
}

uint64_t join_deadline_ns(const struct join *j)
{
	return j->begun_ns + join_patience_ns(&j->roster);
}

/* The pause grows, because a thousand jobs may be asking. */
int join_pause_ms(const struct join *j)
{
	uint64_t waited_ms = (sys_now_ns() - j->begun_ns) / NS_PER_MS;

	return (int)MIN(MAX(waited_ms / 8, PAUSE_MIN_MS), PAUSE_MAX_MS);
}

static int retry_until(uint64_t deadline_ns, int rc)
{
	return sys_now_ns() < deadline_ns ? -EAGAIN : rc;
}

/* ---- asking ---- */

static bool take_answer(void *context, const unsigned char *frame, size_t len)
{
	struct guest_frame *answer = context;

	return guest_frame_get(frame, len, answer) && answer->kind == MSG_ID && answer->host;
}

static int explain_unreachable(const struct join *j, const struct link_query_host *hosts, char *why)
{
	const char *name = pool_name(j->folder), *reason = "";
	char voters[JOIN_HOSTS_TEXT];

	for (unsigned i = j->roster.n_servers; i--;)
		if (j->roster.servers[i].is_voter && !address_size(&hosts[i].reached))
			reason = hosts[i].reason;
	int shown = advice_reason_length(j->roster.cluster, reason);

	join_voter_hosts(&j->roster, voters);
	if (j->is_server)
		return because(
			why, -EHOSTUNREACH,
			"the cluster %s may still be running on %s, which does not answer (%.*s); run paxctl serve "
			"there, or add --force if it has ended for certain",
			name, voters, shown, reason);
	return because(why, -EHOSTUNREACH,
		       "paxctl serve %s on %s does not answer (%.*s); start it again there, or check that no firewall "
		       "blocks that port",
		       name, voters, shown, reason);
}

static int explain_leaderless(const struct join *j, char *why)
{
	char voters[JOIN_HOSTS_TEXT];

	return because(why, -ENETUNREACH,
		       "no leader of the cluster %s can be reached; paxctl serve must be running on a majority of its "
		       "voters: %s",
		       pool_name(j->folder), join_voter_hosts(&j->roster, voters));
}

static int explain_unfounded(const struct join *j, char *why)
{
	const char *name = pool_name(j->folder), *host = j->roster.servers[0].host;

	if (j->roster.wait_s)
		return because(why, -EHOSTUNREACH,
			       "paxctl serve %s on %s admits no host for %u s after --force; try again later, and "
			       "check that it is still running",
			       name, host, j->roster.wait_s);
	return because(why, -EHOSTUNREACH,
		       "paxctl serve %s on %s has not finished its first start; run it again there, or with --force on "
		       "another host",
		       name, host);
}

/* Spares are asked, too: one of them may lead until a change of voters has taken effect. */
static int ask_servers(struct join *j, const char *name, char *why)
{
	const struct roster *r = &j->roster;
	struct guest_frame wanted = { .kind = MSG_ID_WANTED, .ticket = j->ticket }, answer;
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
						      .wait_ms = QUERY_MS });
	if (leader == -EHOSTUNREACH)
		return explain_unreachable(j, hosts, why);
	if (leader == -EAGAIN)
		return explain_leaderless(j, why);
	if (leader < 0)
		return because(why, leader, "cannot encrypt a connection: %s", hosts[0].reason);
	if (answer.host == GUEST_NO_ID_FREE)
		return because(why, -EUSERS,
			       "the cluster %s is full: it has room for %u nodes; run fewer jobs at once (with Slurm: "
			       "sbatch --array=1-5000%%500)",
			       pool_name(j->folder), HOSTS_MAX - 1 - r->n_servers);
	j->id = answer.host;
	j->reached = hosts[leader].reached;
	memcpy(j->name, answer.name, sizeof(j->name));
	return 0;
}

static bool have_all_ended(const struct roster *r)
{
	for (unsigned i = 0; i < r->n_servers; i++)
		if (!r->servers[i].has_ended)
			return false;
	return true;
}

int join_ask(struct join *j, const char *name, char *why)
{
	uint64_t absent_ns = j->begun_ns + ABSENT_NS;
	char voters[JOIN_HOSTS_TEXT];
	int rc = roster_file_read(j->folder, &j->roster, why);

	if (rc)
		return rc == -ENOENT ? retry_until(absent_ns, rc) : rc;
	if (have_all_ended(&j->roster))
		return retry_until(absent_ns,
				   because(why, -ECONNREFUSED, "paxctl serve %s has ended on %s; start it again",
					   pool_name(j->folder), join_voter_hosts(&j->roster, voters)));
	if (!j->ticket && (rc = sys_random(&j->ticket, sizeof(j->ticket))))
		return because(why, rc, "cannot get a random number: %s", strerror(-rc));
	rc = j->roster.is_founded ? ask_servers(j, name, why) : explain_unfounded(j, why);
	if (!rc)
		j->ticket = 0; /* a host that asks again has found this id in use */
	return rc == -EHOSTUNREACH || rc == -ENETUNREACH || rc == -EUSERS ? retry_until(join_deadline_ns(j), rc) : rc;
}
