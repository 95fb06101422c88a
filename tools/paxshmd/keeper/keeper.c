/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/keeper/keeper.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "shm/sys.h"
#include "tools/paxshmd/common/files.h"
#include "tools/paxshmd/disk/founding_mark.h"
#include "tools/paxshmd/common/keeper_ipc.h"
#include "tools/paxshmd/common/log.h"
#include "tools/paxshmd/common/priority.h"
#include "tools/paxshmd/keeper/agent_process.h"
#include "tools/paxshmd/keeper/state_fds.h"
#include "tools/paxshmd/keeper/capabilities.h"
#include "tools/paxshmd/keeper/cgroup.h"
#include "tools/paxshmd/keeper/lock_file.h"
#include "tools/paxshmd/keeper/process_reset.h"
#include "tools/paxshmd/keeper/program.h"
#include "tools/paxshmd/keeper/sockets.h"
#include "tools/paxshmd/keeper/fdstore.h"
#include "tools/paxshmd/keeper/restore.h"
#include "tools/paxshmd/keeper/starter_guard.h"
#include "tools/paxshmd/keeper/systemd.h"
#include "tools/paxshmd/keeper/watchdog.h"

#define DEATHS_MAX 5u
#define DEATHS_NS (10 * NS_PER_S)
#define STORE_SPARE 64u
#define STOP_NS (2 * NS_PER_S)     /* for an agent that was told to end */
#define PREVIOUS_POLL_MS 50        /* how often to look whether processes of the previous state have ended */
#define PREVIOUS_GRACE_NS NS_PER_S /* for those that are just ending */
#define PREVIOUS_LOG_NS (10 * NS_PER_S)
#define PREVIOUS_PORT_NS (3 * NS_PER_S)
#define PAUSE_MAX_S 30u /* between agent states that end in crashes */
#define RETRY_MS 250    /* between tries to start an agent */
#define RETRY_LOG_NS (10 * NS_PER_S)

struct keeper {
	struct config *config;
	struct keeper_options options;
	struct program program;
	int lock_fd;   /* the lock file, locked by this keeper alone */
	int signal_fd; /* signalfd(2) */
	struct state_fds state;
	struct fdstore store;
	unsigned fdstore_most; /* messages in it before it is written anew */
	unsigned starts;       /* see struct succession */
	char mark[PATH_MAX];   /* founding mark that this keeper made and may still revoke; "": none */
	unsigned states;       /* how many so far */
	uint64_t oom_killed;   /* as cgroup_memory() counts */

	struct agent_process agent;
	bool serves, told_ready;
	struct watchdog watchdog;
	struct starter_guard starter;
	uint64_t death_ns[DEATHS_MAX];
	unsigned deaths;

	bool stop, hangup;
};

/* ---- processes of the previous agent state ---- */

static void take_orders(struct keeper *k)
{
	struct pollfd parent = { .fd = k->options.parent_fd, .events = POLLIN | POLLRDHUP };
	bool obeys_signals = parent.fd < 0;
	struct signalfd_siginfo info;

	if (!obeys_signals && poll(&parent, 1, 0) == 1) {
		k->stop |= parent.revents != POLLIN;
		k->hangup = true;
	}
	while (read(k->signal_fd, &info, sizeof(info)) == sizeof(info)) {
		if (obeys_signals && info.ssi_signo == SIGHUP) {
			k->hangup = true;
		} else if (!obeys_signals || (info.ssi_signo != SIGTERM && info.ssi_signo != SIGINT)) {
			log_peer("signals", sys_now_ns(), LOG_INFO, "event=signal.ignored signal=%s pid=%u",
				 log_quote(strsignal((int)info.ssi_signo)), info.ssi_pid);
		} else if (!k->stop) {
			k->stop = true;
			log_line(LOG_NOTICE, "event=keeper.stopping signal=%s", strsignal((int)info.ssi_signo));
		}
	}
}

/* Sleeps until the time is over or a signal comes. */
static void pause_ms(struct keeper *k, int ms)
{
	struct pollfd p = { .fd = k->signal_fd, .events = POLLIN };

	poll(&p, 1, ms);
	take_orders(k);
}

static void log_previous_processes(struct keeper *k, const char *what)
{
	char pids[128];
	unsigned n = lock_file_previous_processes(k->lock_fd, pids, sizeof(pids));

	log_line(LOG_WARNING,
		 "event=life.waiting processes=%u pids=%s text=\"processes of the previous paxshmd are still running "
		 "and may hold locks: %s\"",
		 n, pids[0] ? pids : "unknown", what);
}

/* The lease of such a host has no end. */
static bool is_only_voter(const struct config *c)
{
	unsigned voters = 0;

	for (unsigned i = 0; i < c->n_hosts; i++)
		voters += c->hosts[i].role == HOST_VOTER;
	return voters == 1 && c->hosts[c->self].role == HOST_VOTER;
}

/* Prepares for new agent state. Returns 0, or -ECANCELED when asked to stop. Processes of the previous state get a
 * moment to end. After that their lease ends what they hold, and the cluster registers this host when it has. A host
 * that founds a cluster, or is its only voter, cannot rely on such a lease, so it waits until all of them have
 * ended. */
static int begin_state(struct keeper *k, bool founding, char *why)
{
	uint64_t begin = sys_now_ns(), log_at = begin + PREVIOUS_GRACE_NS;
	int rc;

	while ((rc = lock_file_previous_ended(k->lock_fd)) == -EAGAIN && !k->stop) {
		if (sys_now_ns() >= log_at) {
			if (!founding && !is_only_voter(k->config))
				break;
			log_at = sys_now_ns() + PREVIOUS_LOG_NS;
			log_previous_processes(k, "this host starts when they have ended");
			systemd_notify("STATUS=waiting for processes of the previous paxshmd to end");
		}
		pause_ms(k, PREVIOUS_POLL_MS);
	}
	if (k->stop)
		return -ECANCELED;
	if (rc == -EAGAIN)
		log_previous_processes(k, "this host grants locks again when their lease has ended");
	else if (rc)
		return because(why, rc, "%s.lock: cannot lock this file: %s", k->config->socket, strerror(-rc));
	k->state.heir_of = rc ? 0 : k->state.nonce;
	rc = k->state.life_fd = lock_file_begin_state(k->lock_fd, !rc, why);
	return rc < 0 ? rc : 0;
}

static int create_state(struct keeper *k, char *why)
{
	int rc = segments_create(k->config, k->state.segment, why);

	if (rc)
		return rc;
	do
		rc = sys_random(&k->state.nonce, sizeof(k->state.nonce));
	while (!rc && !k->state.nonce);
	return rc ? because(why, rc, "cannot get a random number: %s", strerror(-rc))
		  : lock_file_note_state(k->lock_fd, k->state.nonce, why);
}

/* ---- for the next keeper ---- */

static void keep_lock_file(struct keeper *k)
{
	fdstore_add(&k->store, &(struct ipc_message){ .kind = IPC_KEEPER, .starts = k->starts }, &k->lock_fd, 1);
}

static void keep_agent(struct keeper *k)
{
	const struct ipc_message m = { .kind = IPC_AGENT, .pid = (uint32_t)k->agent.pid };

	if (k->agent.control >= 0)
		fdstore_add(&k->store, &m, (int[]){ k->agent.control, k->agent.pidfd }, 2);
}

/* All of it, in place of what is there. The lock file comes last: the next keeper refuses a state without it, so it
 * never continues with only some of the sessions. */
static void write_state(struct keeper *k)
{
	unsigned older = k->store.used;

	k->store.deferred = false;
	if (fdstore_is_open(&k->store))
		fdstore_added(&k->store, state_fds_send(&k->state, k->store.in));
	keep_agent(k);
	keep_lock_file(k);
	fdstore_remove(&k->store, older);
	k->store.fds = session_fds_descriptors(k->state.sessions);
	k->fdstore_most = 2 * k->store.used + STORE_SPARE;
}

/* Writes the state, or defers that if it has too many descriptors: see fdstore.h. */
static void keep_state(struct keeper *k)
{
	if (!fdstore_is_open(&k->store))
		return;
	if (session_fds_descriptors(k->state.sessions) <= (k->store.deferred ? STORE_FDS_RESUME : STORE_FDS_DEFER)) {
		write_state(k);
	} else if (!k->store.deferred) {
		store_defer(&k->store);
		log_peer("store", sys_now_ns(), LOG_INFO,
			 "event=store.deferred sessions=%u text=\"this host has too many sessions to keep them if the "
			 "keeper is killed; an orderly restart still keeps them\"",
			 session_fds_count(k->state.sessions));
	}
}

/* ---- messages from the agent ---- */

/* Owns the descriptors from here on. */
static void handle(struct keeper *k, const struct ipc_message *m, int *fds, unsigned n)
{
	if (m->kind != IPC_SERVES) {
		session_fds_handle(k->state.sessions, m, fds, n);
		return;
	}
	k->serves = true;
	if (k->options.may_run_starter && !k->stop)
		starter_guard_follow(&k->starter, k->config);
	if (k->starts) {
		k->starts = 0;
		keep_lock_file(k);
	}
	systemd_notify(k->told_ready ? "STATUS=serving" : "READY=1\nSTATUS=serving");
	k->told_ready = true;
	watchdog_begin(&k->watchdog, k->state.segment[AGENT_SEGMENT_TABLES], k->agent.pid, k->config->host_lease_ms,
		       sys_now_ns());
	while (n)
		close(fds[--n]);
}

static void receive_from_agent(struct keeper *k)
{
	struct ipc_message m;
	int fds[IPC_FDS_MAX];
	unsigned n;
	int rc;

	while ((rc = fdstore_forward(&k->store, k->agent.control, &m, fds, &n)) > 0) {
		handle(k, &m, fds, n);
		if (k->store.deferred ? m.kind == IPC_SESSION_ENDED
				      : k->store.used > k->fdstore_most || k->store.fds > STORE_FDS_MAX)
			keep_state(k);
	}
	if (rc != -EAGAIN && rc != 0)
		log_line(LOG_ERR, "event=keeper.control error=%s", log_quote(strerror(-rc)));
	if (rc != -EAGAIN)
		fd_close(&k->agent.control); /* what follows depends on how the process ends */
}

static int hand_over(struct keeper *k)
{
	int rc = state_fds_send(&k->state, k->agent.control);

	if (rc < 0)
		return rc;
	k->mark[0] = '\0'; /* not revoked any more: the agent may vote from here on */
	return keeper_ipc_send(k->agent.control, &(struct ipc_message){ .kind = IPC_GO }, NULL, 0);
}

/* ---- the agent's process ---- */

/* Starts an agent and hands everything over. 0; or -errno: no agent was started. */
static int start_agent(struct keeper *k)
{
	int rc;

	priority_of_keeper(k->config->priority);
	rc = agent_process_start(&k->agent, program_file(&k->program));
	if (rc)
		return rc;
	k->serves = false;
	keep_agent(k);
	rc = hand_over(k);
	if (rc == -EAGAIN) {
		log_line(LOG_ERR, "event=agent.stuck pid=%d text=\"the new agent did not take over and was killed\"",
			 (int)k->agent.pid);
		agent_process_kill(&k->agent);
	}
	return 0; /* if it has died meanwhile, its pidfd tells */
}

/* Starts an agent with the same state, and tries until it works: processes, descriptors or memory may be short only
 * for a moment, and giving up would free the locks of this host while their holders go on. */
static void start_next_agent(struct keeper *k)
{
	uint64_t log_at = 0;
	int rc;

	while (!k->stop && (rc = start_agent(k))) {
		if (sys_now_ns() >= log_at) {
			log_line(LOG_ERR,
				 "event=agent.start error=%s text=\"cannot start an agent; trying again. Meanwhile "
				 "programs keep their locks, but cannot acquire new ones\"",
				 log_quote(strerror(-rc)));
			log_at = sys_now_ns() + RETRY_LOG_NS;
		}
		pause_ms(k, RETRY_MS);
	}
}

static siginfo_t reap_agent(struct keeper *k)
{
	siginfo_t end;

	if (k->agent.control >= 0)
		receive_from_agent(k); /* what it sent before it died counts */
	end = agent_process_reap(&k->agent);
	watchdog_end(&k->watchdog);
	return end;
}

static void stop_agent(struct keeper *k, enum ipc_kind how)
{
	struct ipc_message m = { .kind = how };
	uint64_t until = sys_now_ns() + STOP_NS;

	if (k->agent.pidfd < 0)
		return;
	if (k->agent.control >= 0)
		keeper_ipc_send(k->agent.control, &m, NULL, 0);
	/* Keeps receiving: an agent that waits for room in the socket could not end. */
	for (;;) {
		struct pollfd p[] = { { .fd = k->agent.pidfd, .events = POLLIN },
				      { .fd = k->agent.control, .events = POLLIN } };
		uint64_t now = sys_now_ns();

		if (now >= until)
			break;
		poll(p, 2, (int)((until - now) / NS_PER_MS) + 1);
		if (p[0].revents)
			break;
		if (p[1].revents)
			receive_from_agent(k);
	}
	agent_process_kill(&k->agent);
	reap_agent(k);
}

/* ---- what follows the death of an agent ---- */

/* After five deaths within ten seconds the state itself may be the cause. */
static bool too_many_deaths(struct keeper *k)
{
	uint64_t now = sys_now_ns();

	k->death_ns[k->deaths++ % DEATHS_MAX] = now;
	return k->deaths >= DEATHS_MAX && now - k->death_ns[k->deaths % DEATHS_MAX] < DEATHS_NS;
}

/* Drops the agent state and creates new. 0; -ECANCELED when asked to stop; or -errno, explained in why. */
static int renew_state(struct keeper *k, char *why)
{
	unsigned seconds = MIN(k->states - 1, PAUSE_MAX_S);
	int rc;

	log_line(LOG_CRIT,
		 "event=life.ended sessions=%u text=\"no agent can run with this host's agent state: the keeper "
		 "discards the state, with all sessions and locks\"",
		 session_fds_count(k->state.sessions));
	fdstore_clear(&k->store);
	state_fds_drop(&k->state);
	for (unsigned i = 0; i < seconds && !k->stop; i++)
		pause_ms(k, 1000);
	k->state.founding = k->config->single;
	rc = begin_state(k, k->state.founding, why);
	if (!rc)
		rc = create_state(k, why);
	if (!rc)
		keep_state(k);
	k->deaths = 0;
	k->states++;
	return rc;
}

/* The log of a process that the kernel killed for lack of memory ends without a reason. */
static void log_oom_kills(struct keeper *k)
{
	struct cgroup_memory m;

	cgroup_memory("/proc/self", &m);
	if (m.killed > k->oom_killed)
		log_line(LOG_ERR,
			 "event=memory.killed processes=%llu limit=%s text=\"the kernel has killed processes of this "
			 "service or job for lack of memory: raise its limit (MemoryMax= of the service, the memory "
			 "that a batch job or container asks for), or lower locks, claims or sessions\"",
			 (unsigned long long)(m.killed - k->oom_killed),
			 log_quote(m.file[0] ? m.file : "this machine's memory"));
	k->oom_killed = m.killed;
}

/* Returns -1 to go on, else the keeper's exit status. */
static int after_agent(struct keeper *k, char *why)
{
	siginfo_t end = reap_agent(k);
	bool exited = end.si_code == CLD_EXITED;
	bool state_fails = too_many_deaths(k) || (exited && end.si_status == AGENT_EXIT_STATE);
	/* If a new version fails, the old one goes on with the same state. */
	bool was_new = (state_fails || !k->serves) && program_fall_back(&k->program);
	int rc;

	if (exited && end.si_status == AGENT_EXIT_FATAL && !was_new)
		return AGENT_EXIT_FATAL;
	if (exited)
		log_line(LOG_ERR, "event=agent.died pid=%d status=%d sessions=%u", (int)k->agent.pid, end.si_status,
			 session_fds_count(k->state.sessions));
	else
		log_line(LOG_ERR, "event=agent.died pid=%d signal=%s sessions=%u", (int)k->agent.pid,
			 log_quote(strsignal(end.si_status)), session_fds_count(k->state.sessions));
	log_oom_kills(k);

	if (was_new) {
		k->deaths = 0;
	} else if (state_fails) {
		rc = renew_state(k, why);
		if (rc)
			return rc == -ECANCELED ? 0 : 1;
	}
	start_next_agent(k);
	return -1;
}

static void reload(struct keeper *k)
{
	static struct config next; /* large */
	char wrong[CONFIG_WHY] = "";
	const char *fixed;
	int fd = -1;

	k->hangup = false;
	if (k->options.reread(&next, k->options.context, wrong)) {
		log_line(LOG_ERR, "event=config.refused text=%s", log_quote(wrong));
		return;
	}
	fixed = config_fixed(k->config, &next);
	if (fixed) {
		log_line(LOG_ERR, "event=config.refused text=\"%s; nothing was changed. See SIGNALS in paxshmd(8)\"",
			 fixed);
		return;
	}
	config_remember(&next, k->config);
	if (segments_create_config(&next, &fd, wrong)) { /* the running agent stays */
		log_line(LOG_ERR, "event=config.refused text=%s", log_quote(wrong));
		return;
	}
	stop_agent(k, IPC_END);
	*k->config = next;
	fd_close(&k->state.config_fd);
	k->state.config_fd = fd;
	keep_state(k);
	start_next_agent(k);
	log_line(LOG_NOTICE, "event=config.reloaded sessions=%u", session_fds_count(k->state.sessions));
}

static void kill_hanging_agent(struct keeper *k)
{
	if (!watchdog_hangs(&k->watchdog, sys_now_ns()))
		return;
	log_line(LOG_CRIT,
		 "event=agent.hung pid=%d text=\"the agent made no progress and was killed; a new agent takes over\"",
		 (int)k->agent.pid);
	agent_process_kill(&k->agent);
}

static int serve(struct keeper *k, char *why)
{
	int status = -1;

	while (status < 0 && !k->stop) {
		struct pollfd p[] = { { .fd = k->signal_fd, .events = POLLIN },
				      { .fd = k->agent.pidfd, .events = POLLIN },
				      { .fd = k->agent.control, .events = POLLIN },
				      { .fd = k->options.parent_fd, .events = POLLIN } };

		poll(p, ARRAY_LEN(p), watchdog_wait_ms(&k->watchdog, sys_now_ns()));
		kill_hanging_agent(k);
		if (p[0].revents || p[3].revents)
			take_orders(k);
		if (p[2].revents)
			receive_from_agent(k);
		if (p[1].revents && !k->stop)
			status = after_agent(k, why);
		if (k->hangup && !k->stop && status < 0)
			reload(k);
	}
	return status < 0 ? 0 : status;
}

/* ---- beginning and end ---- */

/* Whether this start founds the cluster. 1: --bootstrap and no founding mark; 0: no; or -errno. */
static int may_found(struct keeper *k, char *why)
{
	const struct config *c = k->config;
	int marked;

	if (c->single)
		return 1;
	if (c->hosts[c->self].role != HOST_VOTER)
		return 0;
	if (!c->state[0])
		return k->options.bootstrap;
	marked = founding_mark_find(c, k->mark, why);
	if (k->options.bootstrap)
		return marked < 0 ? marked : !marked;
	why[0] = '\0'; /* it founds nothing, whatever the mark says */
	return 0;
}

static void log_founding(const struct keeper *k)
{
	const struct config *c = k->config;

	if (c->single || c->hosts[c->self].role != HOST_VOTER)
		return;
	if (k->state.founding)
		log_line(LOG_NOTICE, "event=cluster.founding cluster=%s", log_quote(c->cluster));
	else if (k->options.bootstrap)
		log_line(LOG_WARNING,
			 "event=voter.memory_lost text=\"this voter was a member before and has lost its state (%s): "
			 "it does not vote until all other voters are connected or, if a majority has lost its state, "
			 "until a new era begins. No action is needed\"",
			 k->mark);
	else
		log_line(LOG_WARNING,
			 "event=voter.without_memory text=\"this voter was started without state: it does not vote "
			 "until all other voters are connected or, if a majority has lost its state, until a new era "
			 "begins. If the cluster does not exist yet, start one of its voters with --bootstrap\"");
}

/* 1: goes on with what the previous keeper left; 0: there is nothing to go on with; or -errno. */
static int continue_state(struct keeper *k, char *why)
{
	struct succession from;
	struct stat st;
	int rc = 0, config_fd = -1;

	if (!restore_state(&k->store, k->config, &k->state, &from))
		return 0;
	k->lock_fd = from.lock_fd;
	k->starts = from.starts;
	config_remember(k->config, from.config);
	if (lstat(k->config->socket, &st)) { /* somebody has removed it */
		fd_close(&k->state.client_fd);
		rc = k->state.client_fd = sockets_listen_programs(k->config->socket, why);
	}
	if (rc >= 0)
		rc = segments_create_config(k->config, &config_fd, why);
	if (rc < 0)
		return rc;
	fd_close(&k->state.config_fd);
	k->state.config_fd = config_fd;
	log_line(LOG_NOTICE, "event=state.continues sessions=%u", session_fds_count(k->state.sessions));
	return 1;
}

/* The kernel closes the sockets in a killed agent's io_uring some time after that process has ended. */
static int listen_for_hosts(struct keeper *k, char *why)
{
	uint64_t until = k->state.nonce ? sys_now_ns() + PREVIOUS_PORT_NS : 0;
	int fd = k->options.peer_fd;

	if (fd >= 0)
		return fd;
	while ((fd = sockets_listen_hosts(k->config, why)) == -EADDRINUSE && sys_now_ns() < until && !k->stop) {
		why[0] = '\0';
		pause_ms(k, PREVIOUS_POLL_MS);
	}
	return fd;
}

static int new_state(struct keeper *k, char *why)
{
	const struct config *c = k->config;
	int founding = may_found(k, why);
	int rc = founding;

	if (rc >= 0)
		rc = k->lock_fd = lock_file_acquire(c->socket, &k->state.nonce, why);
	if (rc < 0)
		return rc;
	k->state.founding = founding > 0;
	/* First of all: a process of the previous state may still have the port. */
	rc = begin_state(k, k->state.founding, why);
	if (!rc && !c->single)
		rc = k->state.peer_fd = listen_for_hosts(k, why);
	if (rc >= 0)
		rc = k->state.client_fd = sockets_listen_programs(c->socket, why);
	if (rc >= 0)
		rc = segments_create_config(k->config, &k->state.config_fd, why);
	if (!rc)
		rc = create_state(k, why);
	/* As the last step, so a failed start can be repeated; and before an agent can vote, or this host could
	 * found, and vote, a second time. */
	if (!rc && founding && c->state[0])
		rc = founding_mark_make(c, k->mark, why);
	return rc;
}

static int begin(struct keeper *k, char *why)
{
	int rc = program_find(&k->program, why), continues = rc ? rc : continue_state(k, why);

	if (continues < 0)
		return continues;
	if (!continues)
		rc = new_state(k, why);
	if (rc >= 0 && (rc = capabilities_drop()))
		because(why, rc, "cannot give up its capabilities: %s", strerror(-rc));
	if (rc >= 0)
		keep_state(k);
	if (rc >= 0 && !continues)
		log_founding(k);
	k->states = 1;
	return rc;
}

/* systemd says the same for a stop as for a restart. After a stop it drops the fdstore, and with it all that is left.
 * False: the fdstore did not take the state. */
static bool leave_state(struct keeper *k)
{
	stop_agent(k, IPC_PAUSE);
	if (k->store.deferred)
		write_state(k);
	if (!fdstore_is_open(&k->store))
		return false;
	log_line(LOG_NOTICE,
		 "event=state.kept sessions=%u text=\"a restart of the service keeps the sessions and locks of this "
		 "host; a stop ends them\"",
		 session_fds_count(k->state.sessions));
	return true;
}

static void finish(struct keeper *k)
{
	struct stat st;

	stop_agent(k, k->options.ends_with_cluster ? IPC_END : IPC_LEAVE);
	fdstore_clear(&k->store);
	if (k->state.client_fd >= 0 && !lstat(k->config->socket, &st) && S_ISSOCK(st.st_mode))
		unlink(k->config->socket);
	state_fds_release(&k->state);
	if (k->state.founding && k->mark[0])
		founding_mark_revoke(k->config, k->mark);
	/* In a cluster the next keeper reads the nonce of this state from the lock file. */
	if (k->lock_fd >= 0 && k->config->single)
		lock_file_remove(k->config->socket, k->lock_fd);
	fd_close(&k->signal_fd);
	fd_close(&k->lock_fd);
}

int keeper_run(struct config *config, const struct keeper_options *options, char *why)
{
	static struct keeper keeper; /* large, and one a process */
	struct keeper *k = &keeper;
	int rc, status = 1;

	why[0] = '\0';
	memset(k, 0, sizeof(*k));
	k->config = config;
	k->options = *options;
	k->lock_fd = -1;
	k->agent = AGENT_PROCESS_NONE;
	state_fds_init(&k->state);
	log_begin("keeper");
	k->signal_fd = process_reset(MAX(options->parent_fd, options->peer_fd));
	fdstore_open(&k->store);

	rc = begin(k, why);
	if (rc >= 0) {
		if (k->starts) /* programs depend on it */
			start_next_agent(k);
		rc = k->starts ? 0 : start_agent(k);
		if (rc)
			because(why, rc, "cannot start the agent: %s", strerror(-rc));
		else
			status = serve(k, why);
	} else if (rc == -ECANCELED && k->stop) {
		status = 0;
	}
	if (why[0])
		log_line(LOG_ERR, "event=keeper.failed text=%s", log_quote(why));
	systemd_notify("STOPPING=1");
	starter_guard_stop(&k->starter); /* first: a host on which a name is held cannot leave */
	if (!k->stop || status || !k->store.used || !leave_state(k))
		finish(k);
	if (!status)
		log_line(LOG_NOTICE, "event=keeper.stopped");
	return status;
}
