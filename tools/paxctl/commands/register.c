/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl register NAME [ADDRESS]: a program that runs already gets a name, which a watcher keeps for it. */
#define _GNU_SOURCE
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/compat.h"
#include "lib/base/print.h"
#include "lib/process/children.h"
#include "tools/common/usage.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/common/paxctl.h"
#include "tools/paxctl/common/print_name.h"
#include "tools/paxctl/supervise/watcher.h"

#define OPTION_KILL 256

struct register_options {
	struct common common; /* first: parse_key() is given this structure */
	const char *address;
	bool kill;
	uint64_t deadline_ns;
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct register_options *options = state->input;

	switch (key) {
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
			(int)options->common.pid, name, name, name);
}

/* `token` is 0 if the program did not get the name. */
static int print_json(const struct register_options *options, uint64_t token)
{
	json_t *answer = json_object();

	json_add_key(answer, options->common.key, strlen(options->common.key));
	json_object_set_new(answer, "registered", json_boolean(token));
	json_object_set_new(answer, "pid", json_integer(options->common.pid));
	json_object_set_new(answer, "token", token ? json_u64(token) : json_null());
	json_object_set_new(answer, "address",
			    options->address ? json_text(options->address, strlen(options->address)) : json_null());
	return json_print(answer);
}

int command_register(int argc, char **argv, struct common *common)
{
	static const struct argp_option argp_options[] = {
		{ "pid", OPTION_KEY_PID, "PID", 0,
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
	if (!options.common.pid) {
		options.common.pid = getppid();
		if (!options.common.pid) {
			print_error("paxctl: register: its parent is outside this PID namespace: give --pid PID, or "
				    "use paxctl run\n");
			return EXIT_USAGE;
		}
		hint_at_pid(&options);
	}
	join_pool_first(&options.common, 0, &options.deadline_ns);
	struct watcher_plan plan = { .command = "register",
				     .common = &options.common,
				     .address = options.address,
				     .pid = options.common.pid,
				     .caller = proc_pid_of(getppid()),
				     .kill = options.kill,
				     .deadline_ns = options.deadline_ns };
	int status = watcher_start(&plan, &token);

	if (options.common.json && status <= EXIT_CONFLICT && print_json(&options, token))
		return EXIT_OS;
	return status;
}
