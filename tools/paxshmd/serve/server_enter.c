/* SPDX-License-Identifier: Apache-2.0 */
/*
 * server_enter: how a process becomes a server. Each way ends with a compare-and-swap of the roster, and a process that
 * loses it begins again.
 *
 *   there is no roster, or --force     create a cluster with a new name and key. No other way bootstraps
 *   a server has ended for certain     continue with its id and era file, like a voter after a reboot
 *   otherwise                          join like a job, and enter the roster as a spare once registered
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>

#include "lib/base/base.h"
#include "lib/job/job_names.h"
#include "lib/process/process_stat.h"
#include "shm/sys.h"
#include "tools/paxshmd/common/files.h"
#include "tools/paxshmd/disk/era_file.h"
#include "tools/paxshmd/pool/roster_file.h"
#include "tools/paxshmd/serve/internal.h"
#include "tools/paxshmd/serve/predecessor.h"

#define PORT_FREE_NS (5 * NS_PER_S) /* the keeper of a killed server takes up to 2 s to stop */
#define REGISTERED_POLL_MS 20

static int make_random(struct serve *s, void *ret, size_t len)
{
	int rc = sys_random(ret, len);

	return rc ? because(s->why, rc, "cannot get a random number: %s", strerror(-rc)) : 0;
}

static int make_state(struct serve *s)
{
	int rc = make_random(s, &s->self.state, sizeof(s->self.state));

	s->self.state |= 1;
	return rc;
}

/* ---- this process ---- */

/* The agent itself listens at all addresses but the first. */
static int open_port(struct serve *s)
{
	struct interface_choice choice = s->options.listen;
	struct interfaces own;
	int rc = interfaces_listen(&own, &choice, s->why);

	if (rc == -ENODEV && !choice.name[0]) { /* a laptop without a network */
		strcpy(choice.name, "lo");
		rc = interfaces_listen(&own, &choice, s->why);
	}
	if (rc)
		return rc;
	for (unsigned i = 0; i < ADDRESSES_MAX; i++)
		s->self.addresses[i] = i < own.n ? own.at[i].address : (union address){ 0 };
	s->listen_fd = interfaces_keep(&own, 0);
	return 0;
}

static void configure(struct serve *s, const struct roster *r)
{
	struct member *m = &s->member;

	m->join.roster = *r;
	m->join.id = s->self.id;
	roster_server_name(s->self.host, m->join.name);
	m->state = s->self.state;
	member_configure(m, s->self.addresses, ADDRESSES_MAX);
}

static int start_keeper(struct serve *s, bool bootstrap)
{
	int fd = fcntl(s->listen_fd, F_DUPFD_CLOEXEC, 0);

	if (fd < 0)
		return because(s->why, -errno, "cannot start the agent: %s", strerror(errno));
	return keeper_child_start(&s->keeper, &s->config, bootstrap, fd, s->why);
}

static int commit(struct serve *s, const struct roster *before, struct roster *next)
{
	int rc = roster_file_write(s->options.folder, before, next, s->why);

	s->is_listed = !rc;
	return rc == -EEXIST ? -EAGAIN : rc;
}

/* ---- a new cluster ---- */

static void name_cluster(const struct serve *s, char ret[NAME_BYTES])
{
	const char *slash = strrchr(s->name, '/');
	char name[JOB_ID_MAX + 1];

	job_id_in_cluster(slash ? slash + 1 : s->name, name);
	snprintf(ret, NAME_BYTES, SERVE_CLUSTER_PREFIX "%s-%08" PRIx64, name, s->self.state >> 32);
}

/* Nothing tells the new cluster when the old one's locks are free. So it waits until the old servers renew no leases any
 * more, and those that they gave have ended. A cluster that was never founded has granted no lock, but may not have
 * finished that wait. If the roster is damaged, an earlier one tells the lease; if all are gone, the user does. */
static uint32_t wait_for_replaced(const struct serve *s, const struct roster *before, const struct roster *next)
{
	struct roster earlier;

	if (before->lease_s)
		return before->is_founded ? before->lease_s + ROSTER_NOTICE_S : before->wait_s;
	if (roster_file_read_earlier(s->options.folder, before->generation, &earlier))
		return MAX(earlier.lease_s + ROSTER_NOTICE_S, earlier.is_founded ? 0 : earlier.wait_s);
	return s->options.force ? next->lease_s + ROSTER_NOTICE_S : 0;
}

static int create_cluster(struct serve *s, const struct roster *before)
{
	const struct serve_options *o = &s->options;
	struct roster next = { .locks = o->locks ? o->locks : SERVE_LOCKS,
			       .lease_s = o->lease_s ? o->lease_s : SERVE_LEASE_S,
			       .n_servers = 1 };
	int rc = files_make_directory(o->folder, 0700, s->why);

	if (!rc)
		rc = make_random(s, next.key, sizeof(next.key));
	if (!rc)
		rc = make_state(s);
	if (!rc)
		rc = open_port(s);
	if (rc)
		return rc;
	s->self.id = 1;
	s->self.is_voter = true;
	next.servers[0] = s->self;
	next.wait_s = wait_for_replaced(s, before, &next);
	name_cluster(s, next.cluster);
	rc = commit(s, before, &next);
	if (rc)
		return rc;
	s->opens_ns = sys_now_ns() + next.wait_s * NS_PER_S;
	if (next.wait_s)
		server_tell(
			s,
			"warning: --force has replaced the cluster %s: its fencing tokens start again, and its jobs "
			"lose their locks. Waiting %u s for that",
			s->name, next.wait_s);
	s->options.force = false;
	configure(s, &next);
	return start_keeper(s, true);
}

/* ---- a server that has ended ---- */

/* Without it an only voter could not begin the next era. One of several gets its vote from the others. */
static int check_era_file(struct serve *s)
{
	struct era_entry own, found;
	char path[PATH_MAX];
	int rc = era_file_begin(&s->config, &own, path);

	if (!rc)
		rc = era_file_read(path, &own, &found);
	if (rc > 0)
		return 0;
	return because(s->why, -ENOENT,
		       "cannot read %s, which keeps the fencing tokens rising: %s; create a new cluster with --force",
		       path, strerror(rc ? -rc : ENOENT));
}

static int continue_server(struct serve *s, const struct roster *before, unsigned index)
{
	const struct server *ended = &before->servers[index];
	struct roster next = *before;
	int rc = open_port(s);

	if (rc)
		return rc;
	s->self.id = ended->id;
	s->self.state = ended->state;
	s->self.is_voter = ended->is_voter;
	next.servers[index] = s->self;
	configure(s, &next);
	if (ended->is_voter && roster_count_voters(before) == 1)
		rc = check_era_file(s);
	if (!rc)
		rc = commit(s, before, &next);
	s->member.join.roster.generation = next.generation;
	return rc ? rc : start_keeper(s, false);
}

static int refuse_second(struct serve *s, const struct server *first)
{
	struct process_stat process;
	char address[ADDRESS_TEXT];

	if (process_stat((pid_t)first->pid, &process) && process.state != 'Z' && !strcmp(process.name, "paxshmd") &&
	    first->pid != s->self.pid)
		return because(s->why, -EBUSY, "paxctl serve %s is already running on %s, as process %u", s->name,
			       first->host, first->pid);
	if (sys_now_ns() < s->member.join.begun_ns + PORT_FREE_NS)
		return -EAGAIN;
	return because(s->why, -EBUSY,
		       "paxctl serve %s may still be running on %s, because its address %s is in use; stop the program "
		       "that ss -tanp shows there",
		       s->name, first->host, address_text(&first->addresses[0], address));
}

/* *ret_index: a server that has ended, a voter if possible; -1: there is none. */
static int find_ended(struct serve *s, const struct roster *r, int *ret_index)
{
	*ret_index = -1;
	for (unsigned i = 0; i < r->n_servers; i++) {
		enum predecessor found = predecessor_check(&r->servers[i], &s->self.place);

		if (found == PREDECESSOR_PORT_IN_USE)
			return refuse_second(s, &r->servers[i]);
		if (found == PREDECESSOR_ENDED &&
		    (*ret_index < 0 || r->servers[i].is_voter > r->servers[*ret_index].is_voter))
			*ret_index = (int)i;
	}
	return 0;
}

/* ---- a further server ---- */

static int await_registration(struct serve *s)
{
	int rc = 0;

	while (!rc && !keeper_child_is_ready(&s->keeper))
		rc = sys_now_ns() < join_deadline_ns(&s->member.join) ? server_wait(s, REGISTERED_POLL_MS)
								      : member_explain_unregistered(&s->member, s->why);
	return rc;
}

/* -EEXIST: another writer was first. */
static int enlist(struct serve *s)
{
	const struct roster *before = &s->member.join.roster;
	struct roster next;
	int rc = member_follow(&s->member, s->why);

	if (rc)
		return rc == -ECANCELED || rc == -ESTALE ? -EAGAIN : rc;
	for (unsigned i = 0; i < before->n_servers; i++)
		if (before->servers[i].id == s->self.id ||
		    predecessor_check(&before->servers[i], &s->self.place) != PREDECESSOR_UNKNOWN)
			return -EAGAIN;
	if (before->n_servers == ROSTER_SERVERS)
		return because(s->why, -EUSERS, "the cluster %s has %u servers already, and needs no more", s->name,
			       ROSTER_SERVERS);
	next = *before;
	next.servers[next.n_servers++] = s->self;
	rc = roster_file_write(s->options.folder, before, &next, s->why);
	s->is_listed = !rc;
	return rc ? rc : member_apply(&s->member, &next, s->why);
}

/* A process that cannot reach the cluster changes nothing, so it cannot become a voter for which the others wait. */
static int join_cluster(struct serve *s)
{
	struct join *j = &s->member.join;
	char name[NAME_BYTES];
	int rc = join_ask(j, roster_server_name(s->self.host, name), s->why);

	if (!rc)
		rc = make_state(s);
	if (!rc)
		rc = open_port(s);
	if (rc)
		return rc;
	s->self.id = j->id;
	s->self.is_voter = false;
	configure(s, &j->roster);
	rc = start_keeper(s, false);
	if (!rc)
		rc = await_registration(s);
	if (rc)
		return rc;
	while ((rc = enlist(s)) == -EEXIST)
		;
	return rc;
}

/* ---- which way ---- */

static int check_options(struct serve *s, const struct roster *r)
{
	const struct serve_options *o = &s->options;

	if ((o->locks && o->locks != r->locks) || (o->lease_s && o->lease_s != r->lease_s))
		return because(s->why, -EINVAL,
			       "the cluster %s was created with --locks %u --lease %u; leave these options out, or "
			       "replace the cluster with --force",
			       s->name, r->locks, r->lease_s);
	return 0;
}

int server_enter(struct serve *s)
{
	struct roster r;
	int rc = roster_file_read(s->options.folder, &r, s->why), ended = -1;

	if (rc == -ENOENT || (s->options.force && r.generation))
		return create_cluster(s, &r);
	if (!rc)
		rc = find_ended(s, &r, &ended);
	if (rc)
		return rc;
	if (ended >= 0 && !r.is_founded) /* it has admitted no host */
		return create_cluster(s, &r);
	rc = check_options(s, &r);
	if (rc)
		return rc;
	return ended >= 0 ? continue_server(s, &r, (unsigned)ended) : join_cluster(s);
}
