/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl register NAME [ADDRESS]: a program that runs already gets a name, which a watcher keeps for it. */
#define _GNU_SOURCE
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/compat.h"
#include "lib/base/print.h"
#include "lib/process/fork.h"
#include "tools/common/usage.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/common/paxctl.h"
#include "tools/paxctl/common/print_name.h"
#include "tools/paxctl/supervise/watcher.h"

#define OPTION_PID 256
#define OPTION_KILL 257

struct register_options {
	struct common common; /* first: parse_key() is given this structure */
	const char *address;
	pid_t pid;
	bool kill;
	uint64_t deadline_ns;
};

static pid_t parse_pid(const struct argp_state *state, const char *text)
{
	char *end;
	long pid = strtol(text, &end, 10);

	if (end == text || *end || pid < 1 || pid > INT32_MAX)
		usage_error(state, "\"%s\" is not the id of a process", text);
	return (pid_t)pid;
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct register_options *options = state->input;

	switch (key) {
	case OPTION_PID: options->pid = parse_pid(state, arg); return 0;
	case OPTION_KILL: options->kill = true; return 0;
	case 'w': options->deadline_ns = parse_deadline(state, arg); return 0;
	case ARGP_KEY_ARG:
		if (!options->common.key)
			return parse_key(key, arg, state);
		if (options->address)
			usage_error(state,
				    "give one name and one address only; quote an argument that contains spaces");
		check_address(state, arg);
		options->address = arg;
		return 0;
	default: return parse_key(key, arg, state);
	}
}

/* Prints a hint if the name is the pid of a process. "register 4711 ADDRESS" is valid, but --pid was probably meant. */
static void hint_at_pid(const struct register_options *options)
{
	const char *name = options->common.key;
	bool is_pid = strspn(name, "0123456789") == strlen(name) && strlen(name) < 10 && kill(atoi(name), 0) == 0;

	if (is_pid && atoi(name))
		print_error(
			"paxctl: register: process %d gets the name \"%s\"; to give process %s a name: paxctl register "
			"--pid %s NAME\n",
			(int)options->pid, name, name, name);
}

/* Returns a pidfd of the process, which must be this user's, or -errno after printing why not. */
static int open_process(pid_t pid)
{
	int pidfd = compat_pidfd_open(pid);

	if (pidfd >= 0 && compat_pidfd_signal(pidfd, pid, 0) == 0)
		return pidfd;
	int reason = errno;
	if (reason == ENOSYS)
		print_error("paxctl: register: %s\n", COMPAT_PIDFD_NEEDS);
	else if (reason == EPERM)
		print_error("paxctl: register: process %d belongs to another user; register it as that user\n",
			    (int)pid);
	else
		print_error("paxctl: register: there is no process %d\n", (int)pid);
	return -reason;
}

/* `token` is 0 if the program did not get the name. */
static int print_json(const struct register_options *options, uint64_t token)
{
	json_t *answer = json_object();

	json_add_key(answer, options->common.key, strlen(options->common.key));
	json_object_set_new(answer, "registered", json_boolean(token));
	json_object_set_new(answer, "pid", json_integer(options->pid));
	json_object_set_new(answer, "token", token ? json_u64(token) : json_null());
	json_object_set_new(answer, "address",
			    options->address ? json_text(options->address, strlen(options->address)) : json_null());
	return json_print(answer);
}

/* Waits for the watcher's answer. Returns false if the program ends first, while the watcher is queued. */
static bool await_name(int ready, int pidfd)
{
	struct pollfd fds[] = { { .fd = ready, .events = POLLIN }, { .fd = pidfd, .events = POLLIN } };

	while (poll(fds, 2, -1) < 0 && errno == EINTR)
		;
	return fds[0].revents;
}

/* Returns 0 with the token, or an exit status: the watcher's own, if it failed. */
static int await_watcher(pid_t watcher, int ready, const struct watcher_plan *plan, uint64_t *ret_token)
{
	bool ended = !await_name(ready, plan->pidfd);
	int status;

	if (ended)
		kill(watcher, SIGTERM);
	if (read(ready, ret_token, sizeof(*ret_token)) == sizeof(*ret_token))
		return 0;
	if (waitpid(watcher, &status, 0) == watcher && WIFEXITED(status) && WEXITSTATUS(status))
		return WEXITSTATUS(status);
	if (ended)
		print_error("paxctl: register: process %d has ended\n", (int)plan->pid);
	else
		print_error("paxctl: register: the watcher was killed\n");
	return ended ? EXIT_CONFLICT : EXIT_OS;
}

/* Returns an exit status. */
static int start_watcher(const struct watcher_plan *plan, uint64_t *ret_token)
{
	int ready;
	/* The watcher dies with this process until it has the name, so an interrupted wait leaves no watcher in the
	 * queue. */
	pid_t watcher = fork_with_socket(SIGKILL, SOCK_STREAM, &ready);

	if (watcher < 0)
		return fail("register", watcher);
	if (watcher == 0)
		_exit(watcher_main(plan, ready));
	return await_watcher(watcher, ready, plan, ret_token);
}

int command_register(int argc, char **argv, struct common *common)
{
	static const struct argp_option argp_options[] = {
		{ "pid", OPTION_PID, "PID", 0,
		  "the process to register (default: the caller of paxctl, for instance a shell script)", 0 },
		{ "kill", OPTION_KILL, NULL, 0,
		  "if this host is cut off, terminate the program before another one can get the name", 0 },
		{ "wait", 'w', "SEC", 0,
		  "if the name is taken, wait in the queue for at most SEC seconds; fractions are allowed (default: do "
		  "not wait)",
		  0 },
		{ 0 },
	};
	static const struct argp argp = {
		.options = argp_options,
		.parser = parse,
		.args_doc = "NAME [ADDRESS]",
		.doc = "Registers a running program under NAME and publishes ADDRESS. The name is freed when the "
		       "program ends. Exits 1 if the name is taken.",
		.children = common_json_children,
	};
	struct register_options options = { .common = *common };
	uint64_t token = 0;

	compat_close_from(STDERR_FILENO + 1); /* the watcher must keep none of the caller's descriptors open */
	command_parse(&argp, argc, argv, &options);
	if (!options.pid) {
		options.pid = getppid();
		if (!options.pid) {
			print_error("paxctl: register: its parent is outside this PID namespace: give --pid PID, or "
				    "use paxctl run\n");
			return EXIT_USAGE;
		}
		hint_at_pid(&options);
	}
	join_pool_first(&options.common, 0, &options.deadline_ns);
	struct watcher_plan plan = { &options.common,           options.address, options.pid,
				     open_process(options.pid), options.kill,    options.deadline_ns };
	int status = plan.pidfd < 0 ? exit_status(plan.pidfd) : start_watcher(&plan, &token);

	if (options.common.json && status <= EXIT_CONFLICT && print_json(&options, token))
		return EXIT_OS;
	return status;
}
