/* SPDX-License-Identifier: Apache-2.0 */
/* paxctl unregister NAME: undoes paxctl register; the program runs on. */
#include <errno.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "lib/base/print.h"
#include "lib/process/children.h"
#include "lib/process/process_stat.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/common/paxctl.h"
#include "tools/paxctl/common/print_name.h"
#include "tools/paxctl/supervise/watcher_socket.h"

#define FREE_MS 5000 /* the time limit for the release of the name */
#define LOOK_MS 2

static int look(paxshm_session *s, const char *key, struct paxshm_name_info *ret)
{
	struct paxshm_find how = PAXSHM_INIT(how);

	how.flags = PAXSHM_FIND_NOWAIT;
	return paxshm_find(s, key, strlen(key), &how, ret);
}

/* Waits until the program no longer has the name. */
static int await_free(paxshm_session *s, const char *key, uint64_t token)
{
	const struct timespec nap = { .tv_nsec = LOOK_MS * 1000000 };
	struct paxshm_name_info name = PAXSHM_INIT(name);
	uint64_t until = paxshm_deadline_ms(FREE_MS);
	int rc;

	while ((rc = look(s, key, &name)) == 0 && name.who.token == token) {
		if (paxshm_deadline_ms(0) >= until)
			return -ETIMEDOUT;
		nanosleep(&nap, NULL);
	}
	return rc == -ESRCH ? 0 : rc;
}

/* Connects to the watcher if the program is that of --pid or, without that option, if an ancestor is the program or has
 * registered it. Otherwise a script that no longer has the name would take it from its successor. */
static int dismiss_watcher(const struct common *common, uint64_t history, const struct paxshm_who *program)
{
	struct watcher_address of_name = watcher_address_of_name(history, common->key, program);
	struct process_stat st;
	int rc = -ECONNREFUSED;

	if (common->pid)
		return (uint32_t)common->pid == program->pid ? watcher_connect(of_name) : rc;
	for (pid_t pid = proc_pid_of(getppid()); rc == -ECONNREFUSED && process_stat(pid, &st); pid = st.parent)
		rc = watcher_connect((uint32_t)pid == program->pid && st.start == program->start_time
					     ? of_name
					     : watcher_address_of_caller(history, common->key, program, pid));
	return rc;
}

/* Returns an exit status. */
static int unregister(paxshm_session *s, const struct common *common, const char *text)
{
	const char *key = common->key;
	struct paxshm_status st = PAXSHM_INIT(st);
	struct paxshm_name_info name = PAXSHM_INIT(name);
	int rc = look(s, key, &name);

	if (rc == -ESRCH)
		return fail_for_no_program(s, text);
	if (rc == 0)
		rc = paxshm_status(s, 0, &st);
	if (rc < 0)
		return fail_for_name(text, rc);
	if (name.who.host_id != st.host_id) {
		print_error("paxctl: %s: the program runs on %s: unregister it there\n", text, name.who.host);
		return EXIT_CONFLICT;
	}
	if (st.uid != 0 && st.uid != name.uid) /* the watcher would refuse */
		return fail_for_name(text, -EPERM);
	rc = dismiss_watcher(common, st.history, &name.who);
	if (rc == -ECONNREFUSED) {
		print_error(
			"paxctl: %s: process %u keeps the name. If another script has registered it, give --pid %u. "
			"If paxctl register has not, or its watcher was killed or is in another network namespace, "
			"use paxctl stop\n",
			text, name.who.pid, name.who.pid);
		return EXIT_CONFLICT;
	}
	if (rc >= 0)
		rc = await_free(s, key, name.who.token);
	if (rc == -ETIMEDOUT && st.session && st.uid != name.uid) {
		print_error("paxctl: %s: still registered: in a user namespace its watcher accepts requests only from "
			    "uid %u\n",
			    text, name.uid);
		return EXIT_CONFLICT;
	}
	return rc < 0 ? fail_for_name(text, rc) : 0;
}

int command_unregister(int argc, char **argv, struct common *common)
{
	static const struct argp_option argp_options[] = {
		{ "pid", OPTION_KEY_PID, "PID", 0, "free the name if process PID has it, whoever has registered it",
		  0 },
		{ 0 },
	};
	static const struct argp argp = {
		.options = argp_options,
		.parser = parse_key,
		.args_doc = "NAME",
		.doc = "Undoes this script's paxctl register for NAME. The program continues. Exits 1 if there is no "
		       "such program.",
		.children = common_json_children,
	};
	char text[ESCAPED_MAX];

	command_parse(&argp, argc, argv, common);
	paxshm_session *s = open_session(common, PAXSHM_LOOK);
	int status = unregister(s, common, escape_key(common->key, strlen(common->key), text));
	paxshm_close(s);
	if (common->json && status <= EXIT_CONFLICT)
		status = name_answer(common->key, "unregistered", status == 0) ? EXIT_OS : status;
	return status;
}
