/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rig: a cluster of real agents on this machine, for one test. Hosts are numbered from 1, voters first, and host n is
 * named hN. All files are in one new directory. The kernel chooses the ports, which stay reserved during the test. No
 * process outlives the test's process, however that ends.
 *
 *   rig_start(&(struct rig_plan){ .voters = 3 });    … the test …    rig_end();
 *
 * rig_end() checks what must hold after every test: only agents that the test killed have died, none has logged a
 * critical line, all tables are equal, and every keeper shuts down cleanly. If a test fails before rig_end(), the logs
 * of all agents are printed: by RIG_SUITE's .fini, or by a janitor process if the test crashed or timed out.
 *
 * A process can have one rig. Call rig_start() first. The functions assert, so call them only from the test's own
 * process.
 */
#ifndef PAXSHM_TESTS_CLUSTER_RIGS_RIG_H
#define PAXSHM_TESTS_CLUSTER_RIGS_RIG_H

#include <criterion/criterion.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/resource.h>

#include "lib/paxshm.h"
#include "tools/paxcluster/process.h"

#define RIG_HOSTS 7
#define RIG_TIMEOUT_MS 30000 /* the limit of every wait; it only guards against a hang */
#define RIG_LEASE_MS 1000    /* host_lease_ms unless the plan says otherwise */
/* A setting for tests in which no lease may expire while an agent is away: this lease outlasts any test. */
#define RIG_LONG_LEASE "host_lease_ms = 120000\n"

/* Every suite that uses a rig is declared with this. */
#define RIG_SUITE(name) TestSuite(name, .fini = rig_fini, .timeout = 100)

struct rig_plan {
	unsigned voters; /* 0 means 3 */
	unsigned observers;
	const char *settings;            /* more lines for the configuration, such as "locks = 16\n" */
	const char *loop[RIG_HOSTS + 1]; /* [n]: the --loop option of host n; [0]: the default */
	void (*in_keeper)(unsigned n);   /* called in the new process before it becomes host n's keeper */
	const char *program;             /* the paxshmd for keepers that start from now on; NULL: this build's */
	bool netns;                      /* a network namespace for each host (root) */
	bool idle;                       /* start no agent yet */
	bool plain;                      /* links are unencrypted, so that the test can act as a peer */
};

struct rig_host {
	char name[8], socket[96], log[96], state[96];
	uint16_t port;
	int port_fd; /* keeps the port reserved */
	struct process keeper;
	const int *passed; /* descriptors that the host's next keeper inherits, numbered from 3 */
	unsigned n_passed;
	unsigned deaths;       /* agents of this host that the test killed */
	bool stopped;          /* the test has sent SIGSTOP to the agent */
	paxshm_session *watch; /* the session through which the rig inspects the host */
};

struct rig {
	char dir[64], cluster[32], tag[32];
	struct rig_plan plan;
	unsigned n;
	char space[PAXSHM_NAME_BYTES];       /* set by rig_enter_space(); "": none */
	struct rig_host host[RIG_HOSTS + 1]; /* [1 .. n] */
	bool critical_expected;              /* the test makes agents log level=crit */
	bool ended;
	/* If set, this is called when a wait times out, to print what the test knows about its waiters. */
	void (*explain)(void);
};

extern struct rig *rig;

const char *rig_why_no_netns(void); /* NULL if network namespaces are available. Needs no rig */
void rig_start(const struct rig_plan *plan);
void rig_end(void);
void rig_fini(void);
void rig_remove_outputs(void); /* removes the output files that this cluster's named programs have left in /tmp */

/* ---- waiting ---- */

void rig_nap(void); /* the short sleep between two polls */

/* Returns whether the deadline is still ahead. If it is not, it prints the state of all hosts. */
bool rig_patient(uint64_t until_ns);

#define RIG_WAIT(condition, ...) \
	for (uint64_t until_ = paxshm_deadline_ms(RIG_TIMEOUT_MS); !(condition); rig_nap()) \
	cr_assert(rig_patient(until_), "never came true: " #condition " - " __VA_ARGS__)

/* ---- hosts ---- */

void rig_start_host(unsigned n, bool bootstrap);
/* Waits until host n is registered and has a quorum. With 0, it waits for all running hosts. */
void rig_settle(unsigned n);
/* Kills the agent with SIGKILL. The keeper starts another, for which rig_settle() and rig_back() wait. */
void rig_kill_agent(unsigned n);
/* Returns whether the current agent process of host n has begun to serve. */
bool rig_serves(unsigned n);
/* Waits until rig_serves(n). */
void rig_back(unsigned n);
void rig_signal_agent(unsigned n, int signal); /* SIGSTOP, SIGCONT */
void rig_signal_host(unsigned n, int signal);  /* the same, for both the agent and its keeper */
/* Kills the keeper with SIGKILL, which also ends its agent. */
void rig_kill_host(unsigned n);
/* Sends SIGTERM to the keeper. Returns its exit status, or -1 if it had to be killed. */
int rig_stop_host(unsigned n);
bool rig_runs(unsigned n);
struct process rig_agent(unsigned n);     /* waits until host n has an agent */
unsigned rig_leader(void);                /* waits until all running hosts with a quorum name one leader */
unsigned rig_follower(unsigned not_this); /* a running voter that does not lead */

/* Returns the rig's own session with host n, which it opens on first use. */
paxshm_session *rig_watch(unsigned n);
/* Closes rig_watch()'s session. A host's next incarnation cannot begin until all sessions of the old one have ended. */
void rig_unwatch(unsigned n);
struct paxshm_status rig_status(unsigned n);
/* Returns how many requests host n has received from its programs. A test waits for this count to rise to know that a
 * request has arrived. */
uint64_t rig_requests(unsigned n);
uint32_t rig_waiters(unsigned n, const char *key); /* the number of waiters at the key's gate on host n */
/* Counts the hosts that wait for the key. Host n catches up first, which needs a quorum and adds to rig_requests(). */
uint32_t rig_waiting(unsigned n, const char *key);
/* Like rig_waiting(), but reads host n's tables without catching up. */
uint32_t rig_waiting_stale(unsigned n, const char *key);
/* Returns the key's holder, by a linearizable read on host n. host_id is 0 if the lock is free. */
struct paxshm_who rig_holder(unsigned n, const char *key);

/* Waits until no host has a command in flight and all have applied the same slot (barrier.h). Hosts that have ended or
 * are stopped are left out. The others need a quorum, and the barrier counts in their rig_requests(). */
void rig_barrier(void);
/* Waits until all running hosts have applied the same slot, and asserts that their tables are equal. */
void rig_same_tables(void);

/* ---- spaces (rig_space.c) ---- */

/* Makes the test's sessions and commands use this space, and waits until it has settled on all hosts. Functions for a
 * host's agent then act on this space's agent; those for its keeper still act on the site's keeper. */
void rig_enter_space(const char *space);
/* Waits until every voter has registered in the space. A majority creates a space, so some voters may be late. */
void rig_space_wait(const char *space);

/* Like process_children(), but lists only children of the main thread, and does not scan all of /proc. */
unsigned rig_children(pid_t parent, struct process *ret, unsigned max);

#define RIG_AGENT "--agent"
/* Returns the keeper's agent (argument RIG_AGENT), or the keeper of the space that the argument names. The pid is 0 if
 * there is no such child at the moment. */
struct process rig_child(struct process keeper, const char *argument);
struct process rig_agent_now(unsigned n); /* does not wait; the pid is 0 if there is no agent */

/* ---- logs ---- */

unsigned rig_log_count(unsigned n, const char *text); /* counts the lines of host n's log that contain text */
void rig_log_wait(unsigned n, const char *text);

/* ---- programs ---- */

/* Opens a new session with host n. The test must close it. Like the clients of remote.h and counter.h, it has
 * PAXSHM_KEEP_RUNNING, so that the test sees what follows a loss. */
paxshm_session *rig_open(unsigned n);
/* As paxshm_open(). It fills in the size, the socket of host n, and RIG_TIMEOUT_MS as the agent's timeout. */
int rig_try_open(unsigned n, struct paxshm_options options, paxshm_session **ret);

/* As fork(2), but it cannot fail, and the child is killed when the test ends. Needs no rig. */
pid_t rig_fork(void);

/* Returns the path of this build's program, in a static buffer. A name that does not begin with "pax" is unchanged. */
const char *rig_program(const char *name);
/* Runs a program (see rig_program()), and returns its waitpid() status. Its standard output and error both go to `out`,
 * truncated to `cap` bytes. */
int rig_run(char *out, size_t cap, const char *const argv[]);
/* Starts a program with this input and output (-1: /dev/null). It is killed when the test ends. */
pid_t rig_spawn(int in_fd, int out_fd, const char *const argv[]);
int rig_wait(pid_t pid);               /* returns the waitpid() status */
bool rig_exited(int status, int code); /* whether a waitpid() status means an exit with this code */
/* Runs `paxctl VERB --socket SOCKET ARGS...` with host n's socket, through rig_run(). */
#define rig_paxctl(out, n, verb, ...) \
	rig_run(out, sizeof(out), \
		(const char *const[]){ "paxctl", verb, "--socket", rig->host[n].socket, ##__VA_ARGS__, NULL })

/* Returns the path of a file in the rig's directory. The result is valid for the next seven calls. */
const char *rig_path(const char *name);

/* Raises this process's limit of open files to the hard limit, or skips the test if that is below `count`. */
static inline void rig_allow_files(rlim_t count)
{
	struct rlimit files;

	cr_assert_eq(getrlimit(RLIMIT_NOFILE, &files), 0);
	if (files.rlim_max < count)
		cr_skip_test("it needs %lu open files: raise ulimit -Hn", (unsigned long)count);
	files.rlim_cur = files.rlim_max;
	cr_assert_eq(setrlimit(RLIMIT_NOFILE, &files), 0);
}

#endif
