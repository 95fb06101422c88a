/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/pool/joined_job.h"

#include <poll.h>
#include <sys/wait.h>

#include "lib/core/session.h"
#include "lib/job/voter_failure.h"
#include "lib/process/fork.h"
#include "shm/state/host_table.h"
#include "shm/sys.h"
#include "tools/paxshmd/agent.h"
#include "tools/paxshmd/common/keeper_ipc.h"
#include "tools/paxshmd/pool/create.h"
#include "tools/paxshmd/pool/location.h"
#include "tools/paxshmd/pool/pool_config.h"
#include "tools/paxshmd/pool/owner_file.h"
#include "tools/paxshmd/pool/roster_file.h"
#include "tools/paxshmd/pool/voter.h"

#define LEAVE_NS (5 * NS_PER_S)

_Static_assert(VOTER_FAILURE_BYTES == CONFIG_WHY, "the job's programs get the whole text");

static void tell(const struct joined_job *j, const char *before, const char *text)
{
	char line[2 * CONFIG_WHY];

	snprintf(line, sizeof(line), "%s%s", before, text);
	j->tell(j->context, line);
}

static enum membership_answer answer_of(int rc)
{
	return !rc ? MEMBERSHIP_DONE : pool_error_may_pass(rc) ? MEMBERSHIP_AGAIN : MEMBERSHIP_FAILED;
}

struct interface_choice joined_job_interfaces(const struct job_settings *s)
{
	struct interface_choice choice = { .first_port = s->first_port, .last_port = s->last_port };

	strcpy(choice.name, s->interface);
	return choice;
}

/* ---- the keeper ---- */

/* Other observers connect to this one in the network in which it reaches the leader. The job does not need their links,
 * so loopback will do if it cannot listen there. The last port of a range is left to the voter. */
static int listen_for_observers(const struct joined_job *j, struct interfaces *ret, char *why)
{
	struct interface_choice choice = j->listen;
	bool has_port = !choice.first_port || choice.last_port-- > choice.first_port;

	if (!choice.name[0])
		choice.only = interfaces_address_towards(&j->request.reached);
	int rc = -EADDRINUSE;

	if (has_port && (choice.name[0] || address_size(&choice.only)))
		rc = interfaces_listen(ret, &choice, why);
	if (!rc || (choice.name[0] && rc != -EADDRINUSE))
		return rc;
	return interfaces_listen(ret, &(struct interface_choice){ .name = "lo" }, why);
}

static int start_keeper(struct joined_job *j, char *why)
{
	struct config_host self = { .id = j->request.id };
	struct interfaces own;
	int rc = listen_for_observers(j, &own, why);

	if (rc)
		return rc;
	if (j->listen.name[0])
		j->request.reached = own.at[0].address;
	memcpy(self.name, j->request.name, sizeof(self.name));
	self.addresses[0] = own.at[0].address;
	pool_config_fill(j->config, &j->request.roster, &self, &j->request.reached);
	voter_failure_write(j->config->socket, "");
	return keeper_child_start(j->keeper, j->config, false, interfaces_keep(&own, 0), why);
}

static int reload_keeper(struct joined_job *j, const struct roster *next, char *why)
{
	struct config_host self = j->config->hosts[j->config->self];

	pool_config_fill(j->config, next, &self, &j->request.reached);
	return keeper_child_reload(j->keeper, j->config, why);
}

static void count_guests(const struct tables *t, struct membership_view *ret)
{
	for (uint16_t host = ROSTER_VOTER_ID + 1; host < t->n_hosts; host++) {
		if (!host_table_alive(t, host))
			continue;
		ret->hosts++;
		ret->rank += host < t->self;
		ret->has_server |= strstr(tables_host(t, host)->name, ROSTER_SERVER_SUFFIX) != NULL;
	}
}

static struct membership_view view_agent(const struct joined_job *j)
{
	struct membership_view v = { .has_lease = keeper_child_is_ready(j->keeper) };
	struct paxshm_status st = PAXSHM_INIT(st);
	struct paxshm_next next = PAXSHM_INIT(next);
	paxshm_session *s = j->keeper->session;

	if (!s || paxshm_status(s, 0, &st))
		return v;
	v.is_registered = st.incarnation != 0;
	v.is_linked = st.leader_id && paxshm_link(s, st.leader_id) > 0 && !paxshm_next_voters(s, &next);
	v.has_commands = atom_load_relaxed(&tables_names(s->tables)->commands_in_flight) != 0;
	/* The status converts this time between two clocks, so there it differs at each call. */
	v.lease_ends_ns = atom_load_relaxed(&s->tables->deadline_boot_ns);
	v.renewal_ns = st.host_lease_ns / LEASE_RENEWALS;
	v.applied = st.applied;
	if (j->membership.state != MEMBERSHIP_FOLLOWING)
		count_guests(s->tables, &v);
	return v;
}

/* ---- the roster ---- */

static int create(struct joined_job *j, struct roster *r, char *why)
{
	const char *folder = j->request.folder;
	int rc = location_check_new(folder, j->has_bare_name, j->is_in_job, why);

	if (rc)
		return rc;
	*r = (struct roster){ 0 };
	rc = pool_create(folder, r, &(struct pool_settings){ 0 }, why);
	if (!rc)
		tell(j, "created the pool ", folder);
	return rc;
}

static int read_roster(struct joined_job *j, struct roster *ret, char *why)
{
	const char *folder = j->request.folder;
	bool is_guest = j->keeper->pid, keeps_lease = is_guest || j->priority == POOL_SERVER;
	int rc = is_guest ? pool_config_read_roster(folder, &j->request.roster, ret, why)
			  : roster_file_read(folder, ret, why);

	if (!is_guest && rc == -ENOENT && location_check_name(folder, why))
		return -EINVAL;
	if (!is_guest && !rc && j->priority != POOL_SERVER)
		rc = location_check_existing(folder, ret, j->is_in_job, why);
	if (rc || ret->is_exposed || j->mode == JOIN_LOOKS || j->membership.state == MEMBERSHIP_FOLLOWING)
		return rc;
	return pool_may_convert(ret) ? pool_convert(folder, ret, keeps_lease ? 0 : POOL_LEASE_S, why) : 0;
}

/* After an error the name stays zero. An owner is then started, which explains the error. */
static void list_owner_file(const struct joined_job *j, struct owner_name *ret)
{
	char data[CONFIG_PATH];

	roster_file_data_path(j->request.folder, j->request.roster.servers[0].state, data);
	(void)owner_file_list(data, ret);
}

static enum membership_answer follow_roster(struct joined_job *j, struct membership_result *ret, char *why)
{
	struct roster *known = &j->request.roster, next;
	int rc = j->membership.task == MEMBERSHIP_CREATE ? create(j, &next, why) : read_roster(j, &next, why);

	if (!rc && next.is_exposed && !j->keeper->pid)
		return MEMBERSHIP_EXPOSED;
	if (!rc && next.is_founded && j->keeper->pid && !pool_config_has_same_hosts(known, &next))
		rc = reload_keeper(j, &next, why);
	if (rc == -ENOENT || rc == -ECANCELED)
		return rc == -ENOENT ? MEMBERSHIP_NO_POOL : MEMBERSHIP_REPLACED;
	if (rc && answer_of(rc) == MEMBERSHIP_FAILED)
		strcpy(j->cause, why);
	if (rc)
		return rc == -ERANGE || rc == -EPROTONOSUPPORT ? MEMBERSHIP_UNUSABLE : answer_of(rc);
	ret->has_moved = next.generation != known->generation;
	/* Servers of 0.3.0 need a host lease and a leader lease. */
	ret->restart_ns = roster_has_journal(&next) ? 0 : (2ull * next.lease_s + 5) * NS_PER_S;
	*known = next;
	if (j->membership.state != MEMBERSHIP_FOLLOWING)
		list_owner_file(j, &ret->owner_name);
	return MEMBERSHIP_DONE;
}

/* ---- the voter ---- */

static enum membership_answer ask(struct joined_job *j, char *why)
{
	struct id_request request = j->request;
	int rc = id_request_send(&request, j->node, (unsigned)(j->membership.ask_ns / NS_PER_MS), why);

	if (j->keeper->pid) /* a guest only wants to know whether it can reach the voter */
		return rc == -EHOSTUNREACH ? MEMBERSHIP_UNREACHABLE : MEMBERSHIP_DONE;
	j->request = request;
	if (!rc && j->needs_name && strcmp(j->request.name, j->node) != 0)
		rc = because(why, -EADDRINUSE, "the pool still has a host %s", j->node);
	bool is_known = rc == -EUSERS || rc == -EADDRINUSE || (rc == -EINPROGRESS && j->request.roster.wait_s);

	strcpy(j->waiting, is_known ? why : "");
	if (is_known && rc != j->told) {
		tell(j, JOB_WAITING, why);
		j->told = rc;
	}
	switch (rc) {
	case 0: j->request.ticket = 0; return MEMBERSHIP_DONE; /* a host that asks again has found this id in use */
	case -EHOSTUNREACH: return MEMBERSHIP_UNREACHABLE;
	case -ETIMEDOUT: return MEMBERSHIP_SILENT;
	case -EINPROGRESS: return MEMBERSHIP_AGAIN;
	case -EUSERS:
	case -EADDRINUSE: return MEMBERSHIP_FULL;
	default: return MEMBERSHIP_FAILED;
	}
}

/* A voter that listens only on loopback would serve no other node. */
static int request(const struct joined_job *j)
{
	char why[CONFIG_WHY];
	struct interfaces own;

	if (!strcmp(j->listen.name, "lo") || interfaces_listen(&own, &j->listen, why))
		return -ENODEV;
	interfaces_close(&own);
	return roster_file_request(j->request.folder, &j->request.roster, j->priority);
}

/* If no process can be started, the next tick finds that. */
static void start_owner(struct joined_job *j)
{
	const struct membership *m = &j->membership;
	struct voter_plan plan = { .folder = j->request.folder,
				   .roster = &j->request.roster,
				   .guest_socket = j->config->socket,
				   .listen = j->listen,
				   .slot = j->keeper->pid ? m->view.applied : 0,
				   .priority = j->priority,
				   .watch_until_ns = m->watch_until_ns };

	(void)subprocess_start(&j->owner, FORK_SURVIVES, FD_NULL, voter_own, &plan, j->cause);
}

static enum ownership_outcome poll_owner(struct joined_job *j)
{
	struct subprocess_report report;

	if (j->membership.has_owner && !j->owner.pid)
		return OWNERSHIP_UNABLE;
	while (subprocess_poll(&j->owner, &report)) {
		if (report.result == OWNERSHIP_UNABLE || report.result == OWNERSHIP_DAMAGED)
			strcpy(j->cause, report.why);
		if (report.result)
			return report.result < 0 ? OWNERSHIP_GIVEN_UP : report.result;
		tell(j, "warning: ", report.why);
	}
	return OWNERSHIP_RUNS;
}

/* The programs of the job need not wait for a voter that it cannot run. */
static void show_trouble(struct joined_job *j)
{
	const char *text = j->membership.is_unable && j->keeper->pid ? j->cause : "";

	if (!strcmp(j->trouble, text))
		return;
	if (!*j->trouble)
		tell(j, "warning: this job cannot run the pool's voter: ", text);
	strcpy(j->trouble, text);
	voter_failure_write(j->config->socket, text);
}

/* ---- the steps ---- */

static enum membership_answer carry_out(struct joined_job *j, struct membership_result *ret, char *why)
{
	switch (j->membership.task) {
	case MEMBERSHIP_READ:
	case MEMBERSHIP_CREATE: return follow_roster(j, ret, why);
	case MEMBERSHIP_ASK: return ask(j, why);
	case MEMBERSHIP_START: return answer_of(start_keeper(j, why));
	case MEMBERSHIP_REQUEST: return answer_of(request(j));
	case MEMBERSHIP_OWN: start_owner(j); break;
	case MEMBERSHIP_WAIT:
	case MEMBERSHIP_END: break;
	}
	return MEMBERSHIP_DONE;
}

/* Ends a wait with `answer`, and carries out all tasks up to the next wait. */
static int run(struct joined_job *j, enum membership_answer answer, char *why)
{
	struct membership *m = &j->membership;
	struct membership_result result = { .answer = answer, .view = view_agent(j), .owner = poll_owner(j) };
	char voters[VOTER_HOSTS_TEXT];

	if (result.owner >= OWNERSHIP_UNABLE && !answer)
		strcpy(why, j->cause);
	for (;;) {
		result.now_ns = sys_boot_ns();
		membership_step(m, &result);
		if (m->task == MEMBERSHIP_WAIT || m->task == MEMBERSHIP_END)
			break;
		result = (struct membership_result){ 0 };
		result.answer = carry_out(j, &result, why);
	}
	show_trouble(j);
	if (m->is_late)
		because(why, 0, "the pool's voter on %s has not registered this host in time%s%s",
			id_request_voter_hosts(&j->request.roster, voters), *j->trouble ? ": " : "", j->trouble);
	return m->task == MEMBERSHIP_END ? -EHOSTDOWN : 0;
}

void joined_job_begin(struct joined_job *j)
{
	membership_init(&j->membership,
			&(struct membership_config){ .priority = j->priority,
						     .timeout_ns = j->timeout_ns,
						     .may_create = j->mode == JOIN_CREATES,
						     .only_looks = j->mode == JOIN_LOOKS },
			sys_boot_ns());
}

int joined_job_tick(struct joined_job *j, char *why)
{
	return joined_job_wait_ms(j) ? 0 : run(j, MEMBERSHIP_DONE, why);
}

int joined_job_wait_ms(const struct joined_job *j)
{
	uint64_t now_ns = sys_boot_ns(), wake_ns = j->membership.wake_ns;

	return wake_ns > now_ns ? (int)((wake_ns - now_ns) / NS_PER_MS) + 1 : 0;
}

int joined_job_keeper_ended(struct joined_job *j, char *why)
{
	(void)keeper_child_failed(j->keeper, why);
	bool has_lost_id = WIFEXITED(j->keeper->status) && WEXITSTATUS(j->keeper->status) == AGENT_EXIT_FATAL;

	return run(j, has_lost_id ? MEMBERSHIP_ID_LOST : MEMBERSHIP_FAILED, why);
}

unsigned joined_job_other_guests(const struct joined_job *j)
{
	struct membership_view v = { 0 };

	if (j->owner.pid && j->keeper->session)
		count_guests(j->keeper->session->tables, &v);
	return v.hosts - (v.hosts > 0);
}

pid_t joined_job_next_process(const struct keeper_child *keeper, uint32_t *cursor)
{
	const struct tables *t = keeper->session->tables;
	uint32_t pid = 0;

	while (!pid && ++*cursor <= t->n_sessions)
		pid = atom_load_relaxed(&tables_session(t, *cursor)->pid);
	return (pid_t)pid;
}

void joined_job_await_voter(struct joined_job *j)
{
	const struct membership *m = &j->membership;
	uint64_t until_ns = sys_now_ns() + LEAVE_NS;
	char why[CONFIG_WHY];

	while (j->keeper->pid && !run(j, MEMBERSHIP_DONE, why) && m->state == MEMBERSHIP_OUTAGE && !m->is_unable &&
	       sys_now_ns() < until_ns && !poll(&(struct pollfd){ j->keeper->fd, POLLIN, 0 }, 1, joined_job_wait_ms(j)))
		;
}

void joined_job_end(struct joined_job *j)
{
	subprocess_stop(&j->owner);
}
