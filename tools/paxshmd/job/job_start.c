/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/job/job_start.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/file/path.h"
#include "lib/file/place.h"
#include "lib/job/batch_job.h"
#include "lib/job/pool_directory.h"
#include "tools/paxshmd/job/rendezvous.h"
#include "tools/paxshmd/parent/directory.h"
#include "tools/paxshmd/pool/location.h"

#define NAMES_PER_NODE 2u /* the starter's and that of wind_down.h; there is room for as many names as locks */
/* In a pool, an idle lock is released after so long. So a lock that has been idle for twice as long is free even if the
 * agent is killed without warning. A lock that is used more rarely costs a round trip each time, which usually takes
 * less than a hundredth of this. */
#define JOINED_KEEP_MS 100u
/* An agent gives up joining so much earlier than its coordinator, so that it can report the reason. */
#define EXPLAIN_NS (5 * NS_PER_S)

static_assert(JOB_NODES_MAX == CONFIG_HOSTS && JOB_NODE_BYTES == NAME_BYTES, "each node is a host");
static_assert(JOB_KEY_BYTES == TLS_KEY_BYTES, "the job's key is the cluster's");

/* Passes a notice of the pool's member on to the user, who is not told that the default pool was created. */
static void tell(void *context, enum reason reason, const char *text)
{
	struct job *j = context;

	if (!(j->settings.is_default && reason == REASON_POOL_CREATED))
		channel_write_to(&j->channel, STDOUT_FILENO, JOB_NOTICE, reason, text);
}

/* ssh does not forward the job id, so more than one node also implies a batch job. */
static bool is_batch_job(const struct job_settings *s)
{
	return s->is_in_job || s->nodes > 1 || batch_job_id();
}

/* Returns the priority with which this member runs the pool's voter. The shell of salloc has a job's id, but does not
 * count as a job, because the agents that its programs start are on the login node. */
static enum pool_priority priority_in_pool(const struct job_settings *s)
{
	bool is_below_salloc =
		s->shared[0] && slurm_variable("SLURM_JOB_NODELIST") && !slurm_variable("SLURMD_NODENAME");

	if (is_batch_job(s) && !is_below_salloc)
		return POOL_JOB;
	return s->join_mode == JOIN_READ_ONLY ? POOL_READER : POOL_PROGRAM;
}

/* Leaves a note in the job's directory if the pool is local to this node or container. Programs that have not named the
 * pool then refuse to lock a file that others could lock in a pool of their own. */
static void note_local_pool(const struct job *j)
{
	char device[24];
	dev_t of_container;

	if (!location_is_local(j->settings.join, &of_container))
		return;
	snprintf(device, sizeof(device), "%llu", (unsigned long long)of_container);
	(void)!symlinkat(device, j->directory_fd, JOB_LOCAL_NOTE);
}

/* Leaves a note in the job's directory with the place and the path of the pool. */
static void note_place(const struct job *j)
{
	char directory[PATH_MAX], note[JOB_LINE_MAX];

	if (path_resolve(j->settings.join, directory))
		return;
	print_into(note, sizeof(note), "%" PRIx64 " %s", place_of_pool(directory), directory);
	(void)!symlinkat(note, j->directory_fd, JOB_POOL_NOTE);
}

/* The keeper is started later, by pool_member_tick(), when the pool has answered. */
static void begin_joining(struct job *j)
{
	static struct pool_member member;
	uint64_t timeout_ns = j->settings.timeout_s * NS_PER_S;

	note_place(j);
	if (j->settings.is_nested || j->settings.shared[0])
		note_local_pool(j);
	member = (struct pool_member){
		.request.directory = j->settings.join,
		.config = &j->config,
		.keeper = &j->keeper,
		.node = j->channel.node,
		.listen = pool_member_interfaces(&j->settings),
		.timeout_ns = timeout_ns - MIN(timeout_ns / 4, EXPLAIN_NS),
		.mode = j->settings.join_mode,
		.has_bare_name = j->settings.has_bare_name,
		.is_in_job = is_batch_job(&j->settings),
		.is_patient = j->settings.is_patient,
		.awaits_place = j->settings.awaits_place,
		.serves_only_files = j->settings.is_nested,
		.priority = priority_in_pool(&j->settings),
		.tell = tell,
		.context = j,
	};
	j->member = &member;
	pool_member_begin(&member);
	j->config.may_be_killed = 1;
	j->config.keep_ms = JOINED_KEEP_MS;
}

/* Starts the keeper of a job that has a cluster of its own. Several nodes first meet, to learn each other's
 * addresses. */
static int start_own_cluster(struct job *j, char *why)
{
	const struct job_settings *s = &j->settings;
	struct config *c = &j->config;

	config_fit_long_keys(c);
	if (s->nodes == 1) {
		c->single = 1;
		config_add_host(c, 1, j->channel.node, HOST_VOTER, NULL, 0);
		return keeper_child_start(&j->keeper, c, true, -1, why);
	}
	const struct interface_choice listen = pool_member_interfaces(s);

	c->keys.n = 1;
	key_file_decode(s->names.key, strlen(s->names.key), c->keys.key[0]); /* Its digits were checked. */
	int peer_fd = rendezvous(&j->channel, j->signal_fd, s, &listen, c, why);

	if (peer_fd < 0)
		return peer_fd;
	return keeper_child_start(&j->keeper, c, true, peer_fd, why);
}

int job_start_agent(struct job *j, char *why)
{
	const struct job_settings *s = &j->settings;
	struct config *c = &j->config;

	config_job(c);
	strcpy(c->cluster, s->names.cluster);
	job_names_socket(&s->names, c->socket);
	c->report = s->report;
	c->rdma = s->rdma == JOB_RDMA_AUTO ? RDMA_AUTO : RDMA_NO;
	if (s->locks)
		c->locks = MAX(s->locks, NAMES_PER_NODE * s->nodes);
	if (s->is_nested)
		(void)pool_choose_default(j->settings.join);
	if (s->is_default) {
		int rc = location_check_default(s->join, s->join_mode == JOIN_CREATES, is_batch_job(s), why);

		if (rc) {
			j->lacks_home = true;
			return rc;
		}
	}
	if (!s->join[0])
		return start_own_cluster(j, why);
	begin_joining(j);
	return 0;
}
