/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/serve/serve.h"

#include <argp.h>
#include <ctype.h>
#include <errno.h>
#include <sys/utsname.h>
#include <sysexits.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/job/job_names.h"
#include "lib/job/job_options.h"
#include "shm/sys.h"
#include "tools/common/usage.h"
#include "tools/paxshmd/parent/folder.h"
#include "tools/paxshmd/pool/roster_file.h"
#include "tools/paxshmd/serve/internal.h"
#include "tools/paxshmd/serve/predecessor.h"

_Static_assert(POOL_FOLDER_BYTES == CONFIG_PATH, "pool_folder() fills a path of the configuration");

/* ---- the command line ---- */

enum { OPTION_FORCE = 256, OPTION_INTERFACE, OPTION_PORTS, OPTION_LOCKS, OPTION_LEASE, OPTION_TMPDIR, OPTION_STARTER };

static const struct argp_option options[] = {
	{ "force", OPTION_FORCE, NULL, 0, "replace the cluster by a new one. Warning: fencing tokens start again", 0 },
	{ "locks", OPTION_LOCKS, "N", 0, "of a new cluster: room for N locks at once (default: 16384)", 0 },
	{ "lease", OPTION_LEASE, "SEC", 0, "of a new cluster: how long a silent node keeps its locks (default: 10)",
	  0 },
	{ "starter", OPTION_STARTER, NULL, 0, "let your jobs start programs on this host: paxctl-starter(1)", 0 },
	{ "interface", OPTION_INTERFACE, "NAME", 0, "listen only on this network interface (default: on all)", 1 },
	{ "ports", OPTION_PORTS, "FIRST-LAST", 0, "TCP ports that the server may use (default: any)", 1 },
	{ "tmpdir", OPTION_TMPDIR, "DIR", 0, "local folder for the agent's socket (default: /tmp)", 1 },
	{ 0 },
};

static void parse_number(const struct argp_state *state, const char *option, const char *text, uint32_t most,
			 uint32_t *ret)
{
	if (!job_parse_number(text, most, ret))
		usage_error(state, "%s takes a whole number from 1 to %u", option, most);
}

static void parse_name(const struct argp_state *state, const char *name, char ret_folder[CONFIG_PATH])
{
	const char *wrong;

	if (*ret_folder)
		usage_error(state, "unexpected argument: %s", name);
	else if ((wrong = pool_folder(name, ret_folder)))
		usage_error(state, "%s", wrong);
	else if (strlen(ret_folder) > ROSTER_FOLDER_MAX)
		usage_error(state, "the path of the cluster's folder can have %zu bytes at most", ROSTER_FOLDER_MAX);
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct serve_options *o = state->input;

	switch (key) {
	case OPTION_FORCE: o->force = true; return 0;
	case OPTION_STARTER: o->starter = true; return 0;
	case OPTION_LOCKS:
		parse_number(state, "--locks", arg, config_locks_max((struct config_size){ .is_lean = true }),
			     &o->locks);
		return 0;
	case OPTION_LEASE: parse_number(state, "--lease", arg, ROSTER_LEASE_MAX_S, &o->lease_s); return 0;
	case OPTION_PORTS:
		if (!job_parse_ports(arg, &o->listen.first_port, &o->listen.last_port))
			usage_error(state, "--ports takes a range within 1 to 65535, such as 60000-60100");
		return 0;
	case OPTION_INTERFACE:
		if (!job_is_interface(arg))
			usage_error(state, "--interface takes the name of a network interface, such as ib0");
		snprintf(o->listen.name, IF_NAMESIZE, "%s", arg);
		return 0;
	case OPTION_TMPDIR:
		if (*arg != '/')
			usage_error(state, "--tmpdir takes an absolute path");
		o->tmpdir = arg;
		return 0;
	case ARGP_KEY_ARG: parse_name(state, arg, o->folder); return 0;
	case ARGP_KEY_NO_ARGS: usage_error(state, "give the cluster a NAME, such as pool"); return 0;
	default: return ARGP_ERR_UNKNOWN;
	}
}

static const struct argp argp = {
	.options = options,
	.parser = parse,
	.args_doc = "NAME",
	.doc = "Runs a cluster whose locks all batch jobs share that join it.\vIt stays in the foreground, outlasts a "
	       "logout, and ends on SIGTERM. Jobs find it through ~/.paxshm/NAME. More: paxctl-serve(1).",
};

/* ---- the process ---- */

static void describe_self(struct server *ret)
{
	struct utsname machine;

	uname(&machine);
	snprintf(ret->host, sizeof(ret->host), "%.*s", (int)sizeof(ret->host) - 1,
		 machine.nodename[0] ? machine.nodename : "localhost");
	for (char *at = ret->host; *at; at++)
		if (!isgraph((unsigned char)*at) || *at == '/')
			*at = '_';
	ret->place = predecessor_place_here(machine.nodename);
	ret->pid = (uint32_t)getpid();
}

static int run_cycles(struct serve *s)
{
	struct join *j = &s->member.join;
	int rc;

	*j = (struct join){ .folder = s->options.folder, .is_server = true, .begun_ns = sys_now_ns() };
	do {
		rc = server_enter(s);
		if (!rc) {
			rc = server_attend(s);
			if (rc == -EINTR)
				server_hand_over(s);
			j->begun_ns = sys_now_ns();
		}
		server_leave(s);
	} while (rc == -EAGAIN && !(rc = server_wait(s, join_pause_ms(j))));
	return rc;
}

/* Only this process and its starter know the socket. Other programs join as jobs, so that they outlast the server. */
static int run_in_folder(struct serve *s)
{
	struct job_names names;
	int fd, rc = job_names_make(&names, s->options.tmpdir);

	if (rc == -ENAMETOOLONG)
		return because(s->why, rc, "--tmpdir is too long for the path of a socket; choose another");
	if (rc)
		return because(s->why, rc, "cannot get a random number: %s", strerror(-rc));
	fd = job_folder_create(names.folder, s->why);
	if (fd < 0)
		return fd;
	config_job(&s->config);
	job_names_socket(&names, s->config.socket);
	rc = run_cycles(s);
	job_folder_remove(names.folder, fd);
	return rc;
}

int serve_main(int argc, char **argv)
{
	static struct serve serve; /* large */
	struct serve *s = &serve;
	int rc;

	s->options.tmpdir = "/tmp";
	argv[0] = (char *)"paxctl serve";
	usage_parse(&argp, argc, argv, 0, &s->options);

	s->name = pool_name(s->options.folder);
	s->listen_fd = s->keeper.fd = -1;
	s->member = (struct member){ .config = &s->config, .keeper = &s->keeper };
	describe_self(&s->self);
	rc = s->signal_fd = keeper_child_prepare();
	if (rc >= 0)
		rc = server_log_open(&s->log, s->options.folder, s->self.host);
	if (rc) {
		print_error("paxctl: cannot start the server: %s\n", strerror(-rc));
		return EXIT_FAILURE;
	}
	rc = key_file_check_tls(s->why);
	if (!rc)
		rc = run_in_folder(s);
	if (rc == -EINTR)
		return EXIT_SUCCESS;
	server_tell(s, "%s", s->why);
	return EXIT_FAILURE;
}
