/* SPDX-License-Identifier: Apache-2.0 */
/* paxcluster: agents on this machine, for demos, tests and benchmarks. paxcluster(1). */
#define _GNU_SOURCE
#include <argp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/print.h"
#include "lib/base/number.h"
#include "lib/base/version.h"
#include "lib/process/fork.h"
#include "lib/process/program_start.h"
#include "tools/common/usage.h"
#include "tools/paxcluster/assign.h"
#include "tools/paxcluster/cluster.h"
#include "tools/paxcluster/janitor.h"
#include "tools/paxcluster/say.h"

enum { EXIT_FAILED = 1, EXIT_USAGE = 64 };

#define SETTINGS 32
#define WAIT_MS 30000
#define WAIT_EACH_MS 500 /* more for each observer: all share this machine's cores */

enum {
	OPTION_OBSERVERS = 256,
	OPTION_DIR,
	OPTION_NETNS,
	OPTION_PLAIN,
	OPTION_SPACES,
	OPTION_CONFIG,
	OPTION_KEEPER,
	OPTION_KEEP
};

struct options {
	unsigned voters, observers, spaces;
	const char *dir;
	bool netns, plain, keeper, keep;
	const char *settings[SETTINGS];
	unsigned n_settings;
	char **args; /* the arguments that are no options, ending with NULL */
	int n_args;
	bool takes_command; /* the first such argument begins a command, and ends paxcluster's options */
	char *places[3];    /* without takes_command, `args` points here */
	sigset_t mask;      /* the signal mask with which paxcluster was started */
};

static unsigned parse_number(const struct argp_state *state, const char *text, unsigned min, unsigned max)
{
	int64_t n = number_parse(number_unpadded(text), min, max);

	if (n < 0)
		usage_error(state, "\"%s\" is not a number from %u to %u", text, min, max);
	return (unsigned)n;
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct options *o = state->input;

	switch (key) {
	case 'n':
		o->voters = parse_number(state, arg, 1, 7);
		if (o->voters % 2 == 0)
			usage_error(state, "the number of voters must be 1, 3, 5 or 7");
		return 0;
	case OPTION_OBSERVERS: o->observers = parse_number(state, arg, 0, CLUSTER_HOSTS - 7); return 0;
	case OPTION_DIR:
		if (strlen(arg) >= CLUSTER_PATH || !*arg)
			usage_error(state, "\"%s\" is not the name of a directory", arg);
		if (arg[0] == '~')
			usage_error(state, "the shell has not expanded \"%s\"; give the path in full", arg);
		o->dir = arg;
		return 0;
	case OPTION_NETNS: o->netns = true; return 0;
	case OPTION_PLAIN: o->plain = true; return 0;
	case OPTION_SPACES: o->spaces = parse_number(state, arg, 1, CLUSTER_SPACES); return 0;
	case OPTION_KEEPER: o->keeper = true; return 0;
	case OPTION_KEEP: o->keep = true; return 0;
	case OPTION_CONFIG:
		if (o->n_settings == SETTINGS || !strchr(arg, '=') || *arg == '=')
			usage_error(state, "--config needs KEY=VALUE, and may be given %d times at most", SETTINGS);
		o->settings[o->n_settings++] = arg;
		return 0;
	case ARGP_KEY_ARG:
		if (o->takes_command)
			return ARGP_ERR_UNKNOWN; /* argp then passes all remaining arguments as ARGP_KEY_ARGS */
		if (o->n_args == 2)
			usage_error(state, "too many arguments");
		o->args = o->places;
		o->places[o->n_args++] = arg;
		return 0;
	case ARGP_KEY_ARGS:
		o->args = state->argv + state->next;
		o->n_args = state->argc - state->next;
		return 0;
	case ARGP_KEY_SUCCESS:
		if (o->netns && o->voters + o->observers > CLUSTER_NETNS_HOSTS)
			usage_error(state, "--netns has addresses for %d hosts; choose fewer observers",
				    CLUSTER_NETNS_HOSTS);
		if (o->spaces && o->plain)
			usage_error(state, "spaces need encrypted links; remove --plain");
		return 0;
	default: return ARGP_ERR_UNKNOWN;
	}
}

/* ---- starting ---- */

static void interrupt(int)
{
	cluster_interrupted = 1;
}

static bool start_all(const struct cluster *c)
{
	for (unsigned n = 1; n <= cluster_size(c); n++)
		if (cluster_interrupted || host_start(c, n, n <= c->voters) < 0)
			return false;
	return cluster_wait(c, WAIT_MS + c->observers * WAIT_EACH_MS);
}

static void take_down(const struct cluster *c, const struct options *o)
{
	cluster_stop(c);
	if (!o->keep) {
		cluster_remove(c);
		return;
	}
	cluster_unplug(c);
	print_error("paxcluster: kept the directory %s\n", c->dir);
}

/* Creates and starts the cluster, and returns true when every host has a quorum. On failure nothing is left, except the
 * directory with --keep. */
static bool bring_up(struct cluster *c, struct janitor *janitor, const struct options *o, bool die_with_us)
{
	struct sigaction act = { .sa_handler = interrupt };

	sigaction(SIGINT, &act, NULL);
	sigaction(SIGTERM, &act, NULL);
	sigaction(SIGHUP, &act, NULL);
	*c = (struct cluster){ .voters = o->voters,
			       .observers = o->observers,
			       .netns = o->netns,
			       .plain = o->plain,
			       .spaces = o->spaces,
			       .die_with_us = die_with_us };
	if (o->dir)
		strcpy(c->dir, o->dir);
	if (cluster_make(c, o->settings, o->n_settings) < 0)
		return false;
	janitor_hire(janitor, c, o->keep);
	if (start_all(c))
		return true;
	if (cluster_interrupted)
		print_error("paxcluster: interrupted before every host had a quorum\n");
	take_down(c, o);
	janitor_dismiss(janitor);
	return false;
}

/* Flushes standard output. Returns false, after printing an error, if the output could not be written. */
static bool printed(void)
{
	int rc = file_flush(stdout);

	if (rc < 0)
		say(rc, "cannot write to standard output");
	return rc == 0;
}

static int command_start(struct options *o, struct cluster *c)
{
	struct janitor janitor;

	if (o->n_args) {
		print_error("paxcluster: start takes no argument: %s\n", o->args[0]);
		return EXIT_USAGE;
	}
	if (!bring_up(c, &janitor, o, false)) {
		if (!isatty(STDOUT_FILENO))
			print("false\n"); /* so that eval "$(paxcluster start)" fails as well */
		return EXIT_FAILED;
	}
	assign_print(c);
	bool ok = printed();
	if (!ok)
		take_down(c, o); /* the caller has not learned the directory, so it could never stop the cluster */
	janitor_dismiss(&janitor);
	if (ok && isatty(STDERR_FILENO))
		print_error(
			"paxcluster: %u hosts are running; to see the first one: PAXSHM_SOCKET=$PAXSHM_SOCKET_1 paxctl "
			"status\n",
			cluster_size(c));
	return ok ? 0 : EXIT_FAILED;
}

/* Whether a signal came from the terminal. A terminal signals its whole foreground process group, so the command has
 * got it already. */
static bool is_from_terminal(const siginfo_t *info)
{
	return info->si_code == SI_KERNEL &&
	       (info->si_signo == SIGINT || info->si_signo == SIGQUIT || info->si_signo == SIGHUP);
}

/* Runs the command, forwards this process's signals to it, and returns its wait status. */
static int run_command(char **argv, const sigset_t *mask)
{
	sigset_t set;
	int status = 0;

	/* Discards pending warning signals. Forwarded now, they would kill the command before it can install a
	 * handler. */
	program_warning_signals(&set);
	while (sigtimedwait(&set, NULL, &(struct timespec){ 0 }) > 0)
		;
	for (const int *sig = (const int[]){ SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGCHLD, 0 }; *sig; sig++)
		sigaddset(&set, *sig);
	sigprocmask(SIG_BLOCK, &set, NULL);
	if (cluster_interrupted)
		return (128 + SIGINT) << 8;
	fflush(NULL);
	pid_t pid = fork_child(SIGTERM); /* if this process is killed, the command ends like the cluster */
	if (pid == 0) {
		sigprocmask(SIG_SETMASK, mask, NULL);
		exec_command("paxcluster", argv);
	}
	if (pid < 0) {
		print_error("paxcluster: fork: %s\n", strerror(-pid));
		return EXIT_NOT_RUN << 8;
	}
	while (waitpid(pid, &status, WNOHANG) != pid) {
		siginfo_t info;

		if (sigwaitinfo(&set, &info) > 0 && info.si_signo != SIGCHLD && !is_from_terminal(&info))
			kill(pid, info.si_signo);
	}
	return status;
}

static int command_run(struct options *o, struct cluster *c)
{
	struct janitor janitor;

	if (!o->n_args) {
		print_error("paxcluster: no command given (paxcluster run -- CMD...)\n");
		return EXIT_USAGE;
	}
	if (!bring_up(c, &janitor, o, true))
		return EXIT_FAILED;
	assign_environment(c);
	if (!c->spaces)
		unsetenv("PAXSHM_SPACE"); /* it was meant for the agent of a site */
	int status = run_command(o->args, &o->mask);
	take_down(c, o);
	janitor_dismiss(&janitor);
	return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

/* ---- what is done to a cluster that runs ---- */

static int command_stop(struct options *o, struct cluster *c)
{
	take_down(c, o);
	return 0;
}

/* Returns the host that the second argument names, or 0 after printing why there is none. */
static unsigned which_host(const struct options *o, const struct cluster *c)
{
	int64_t n = o->n_args == 2 ? number_parse(number_unpadded(o->args[1]), 1, cluster_size(c)) : -1;

	if (n < 0) {
		print_error("paxcluster: give the number of a host, 1 to %u\n", cluster_size(c));
		return 0;
	}
	return (unsigned)n;
}

static int command_kill(struct options *o, struct cluster *c)
{
	unsigned n = which_host(o, c);
	if (!n)
		return EXIT_USAGE;

	if (host_kill(c, n, o->keeper))
		return 0;
	print_error("paxcluster: host%u has no %s\n", n, o->keeper ? "keeper" : "agent");
	return EXIT_FAILED;
}

static int command_restart(struct options *o, struct cluster *c)
{
	unsigned n = which_host(o, c);
	struct paxshm_status status;
	uint64_t deadline = paxshm_deadline_ms(WAIT_MS);

	if (!n)
		return EXIT_USAGE;
	host_stop(c, n);
	if (host_start(c, n, false) < 0)
		return EXIT_FAILED;
	/* Waits only until the agent answers: other hosts may be down, so it may get no quorum. */
	while (!host_status(c, n, &status)) {
		if (paxshm_deadline_ms(0) >= deadline || !cluster_keeper(c, n).pid) {
			print_error("paxcluster: host%u failed to start: see %s\n", n, cluster_path(c, n, "log"));
			return EXIT_FAILED;
		}
		usleep(20000);
	}
	print("PAXCLUSTER_PID_%u='%d'\n", n, (int)cluster_keeper(c, n).pid);
	return 0;
}

/* Returns the text for the ROLE column. A voter that has lost its state has no vote until all voters are connected. */
static const char *role_name(const struct cluster *c, unsigned n, const struct paxshm_status *status)
{
	return n > c->voters ? "observer" : status->role == PAXSHM_ROLE_VOTER ? "voter" : "no vote";
}

static int command_status(struct options *, struct cluster *c)
{
	bool all = true;

	print("%-8s %8s %8s  %-8s  %-6s  %-8s  %s\n", "HOST", "KEEPER", "AGENT", "ROLE", "QUORUM", "LEADER", "APPLIED");
	for (unsigned n = 1; n <= cluster_size(c); n++) {
		struct process keeper = cluster_keeper(c, n), agent = cluster_agent(c, n);
		struct paxshm_status status;
		bool answers = host_status(c, n, &status);

		all &= answers && status.quorum;
		print("host%-4u %8d %8d  %-8s  %-6s  %-8s  %llu\n", n, (int)keeper.pid, (int)agent.pid,
		      answers ? role_name(c, n, &status) : "-", answers && status.quorum ? "yes" : "NO",
		      answers && status.leader_id ? status.leader : "-",
		      answers ? (unsigned long long)status.applied : 0);
	}
	return all ? 0 : EXIT_FAILED;
}

static int command_leader(struct options *, struct cluster *c)
{
	for (unsigned n = 1; n <= cluster_size(c); n++) {
		struct paxshm_status status;

		if (host_status(c, n, &status) && status.quorum && status.leader_id) {
			print("%u\n", status.leader_id);
			return 0;
		}
	}
	print_error("paxcluster: no host knows a leader\n");
	return EXIT_FAILED;
}

/* ---- the command line ---- */

#define START_OPTIONS \
	{ "voters", 'n', "N", 0, "number of voters: 1, 3, 5 or 7 (default 3)", 0 }, \
		{ "observers", OPTION_OBSERVERS, "M", 0, "number of observers (default 0)", 0 }, \
		{ "dir", OPTION_DIR, "DIR", 0, "directory of the cluster, new or empty (default: a new one in $TMPDIR)", \
		  0 }, \
		{ "netns", \
		  OPTION_NETNS, \
		  NULL, \
		  0, \
		  "give each host a network namespace, connected by a bridge (needs root)", \
		  0 }, \
		{ "plain", OPTION_PLAIN, NULL, 0, "do not encrypt the links between the hosts", 0 }, \
		{ "spaces", OPTION_SPACES, "N", 0, "allow N spaces, and let other users reach the sockets", 0 }, \
		{ "config", OPTION_CONFIG, "KEY=VALUE", 0, "a setting of paxshmd.conf(5)", 0 }

#define KEEP_OPTION { "keep", OPTION_KEEP, NULL, 0, "keep the directory with its logs", 0 }

static const struct argp_option no_options[] = { { 0 } };
static const struct argp_option start_options[] = { START_OPTIONS, { 0 } };
static const struct argp_option run_options[] = { START_OPTIONS, KEEP_OPTION, { 0 } };
static const struct argp_option stop_options[] = { KEEP_OPTION, { 0 } };
static const struct argp_option kill_options[] = {
	{ "keeper", OPTION_KEEPER, NULL, 0, "kill the keeper instead of the agent: the host loses its state", 0 },
	{ 0 },
};

static const struct command {
	const char *name;
	int (*run)(struct options *o, struct cluster *c);
	bool on_cluster; /* the first argument is a cluster's directory */
	struct argp argp;
} commands[] = {
	{ "start",
	  command_start,
	  false,
	  { start_options, parse, NULL,
	    "Starts a cluster on this machine, waits until all hosts have a quorum, and prints shell assignments with "
	    "its directory and sockets.",
	    NULL, NULL, NULL } },
	{ "run",
	  command_run,
	  false,
	  { run_options, parse, "-- CMD [ARGUMENT...]",
	    "Starts a cluster, runs CMD with the variables that paxcluster start prints, and always stops the cluster "
	    "afterwards. Exits with the status of CMD.",
	    NULL, NULL, NULL } },
	{ "stop",
	  command_stop,
	  true,
	  { stop_options, parse, "DIR", "Terminates all processes of the cluster and removes its directory.", NULL,
	    NULL, NULL } },
	{ "kill",
	  command_kill,
	  true,
	  { kill_options, parse, "DIR N", "Sends SIGKILL to the agent of host N; the keeper starts a new agent.", NULL,
	    NULL, NULL } },
	{ "restart",
	  command_restart,
	  true,
	  { no_options, parse, "DIR N", "Stops host N if it is running, and starts it again without its earlier state.",
	    NULL, NULL, NULL } },
	{ "status",
	  command_status,
	  true,
	  { no_options, parse, "DIR", "Lists the hosts. Exits 0 if all have a quorum.", NULL, NULL, NULL } },
	{ "leader",
	  command_leader,
	  true,
	  { no_options, parse, "DIR", "Prints the host number of the leader.", NULL, NULL, NULL } },
};

static error_t parse_command(int key, char *arg, struct argp_state *state)
{
	const struct command **command = state->input;

	switch (key) {
	case ARGP_KEY_ARG:
		for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++)
			if (strcmp(arg, commands[i].name) == 0)
				*command = &commands[i];
		if (!*command)
			usage_error(state, "unknown command \"%s\"", arg);
		return 0;
	case ARGP_KEY_NO_ARGS: usage_error(state, "no command given"); return 0;
	default: return ARGP_ERR_UNKNOWN;
	}
}

static const struct argp argp = {
	.parser = parse_command,
	.args_doc = "COMMAND [ARGUMENT...]",
	.doc = "Runs clusters of paxshm agents on one machine, for demos, tests and benchmarks.\v"
	       "Commands:\n"
	       "  start                start a cluster: eval \"$(paxcluster start)\"\n"
	       "  run -- CMD...        start a cluster for CMD, and stop it afterwards\n"
	       "  stop DIR             stop the cluster and remove its directory\n"
	       "  kill DIR N           kill the agent of host N, or its keeper (SIGKILL)\n"
	       "  restart DIR N        restart host N without its earlier state\n"
	       "  status DIR           list the hosts\n"
	       "  leader DIR           print the number of the leading host\n\n"
	       "More: paxcluster COMMAND --help, and paxcluster(1).",
};

int main(int argc, char **argv)
{
	const struct command *command = NULL;
	struct options options = { .voters = 3 };
	struct cluster cluster;
	sigset_t warnings;
	char name[64];
	int at = 1;

	program_start();
	unsetenv("PAXSHM_CLUSTER"); /* it names another cluster, so these agents would refuse all sessions */
	/* The warning signals are blocked and not ignored, because the command of `run` would inherit SIG_IGN. */
	program_warning_signals(&warnings);
	sigprocmask(SIG_BLOCK, &warnings, &options.mask);
	argp_program_version = "paxcluster " PAXSHM_VERSION;
	/* Only --help and its like may stand before the command. */
	while (at < argc && argv[at][0] == '-')
		at++;
	usage_parse(&argp, at < argc ? at + 1 : argc, argv, ARGP_IN_ORDER, &command);
	snprintf(name, sizeof(name), "paxcluster %s", command->name);
	/* cppcheck-suppress autoVariables ; argv is not used after main() has returned */
	argv[at] = name;
	options.takes_command = command->run == command_run;
	usage_parse(&command->argp, argc - at, argv + at, options.takes_command ? ARGP_IN_ORDER : 0, &options);

	if (command->on_cluster) {
		if (!options.n_args) {
			print_error("paxcluster: give the directory of the cluster: %s \"$PAXCLUSTER_DIR\"\n", name);
			return EXIT_USAGE;
		}
		if (options.n_args > 1 && command->run != command_kill && command->run != command_restart) {
			print_error("%s concerns the whole cluster and takes no host; remove \"%s\"\n", name,
				    options.args[1]);
			return EXIT_USAGE;
		}
		if (cluster_load(&cluster, options.args[0]) < 0)
			return EXIT_FAILED;
	}
	int status = command->run(&options, &cluster);
	return status || printed() ? status : EXIT_FAILED;
}
