/* SPDX-License-Identifier: Apache-2.0 */
/*
 * paxctl: the command line of paxshm. One file a command; here is what they share: the options that
 * every command takes, the way to the agent, and the exit statuses.
 *
 * Used by: the files of this directory. They see the public header and nothing behind it.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_COMMON_PAXCTL_H
#define PAXSHM_TOOLS_PAXCTL_COMMON_PAXCTL_H

#include <argp.h>
#include <stdbool.h>

#include "lib/paxshm.h"
#include "lib/process/fork.h"

/* Exit statuses; the numbers of sysexits.h where it has one. */
enum {
	EXIT_CONFLICT = 1, /* lock: held by another, or timed out; holder: nobody owns it */
	EXIT_USAGE = 64,
	EXIT_BAD_VALUE = 65, /* count: no number, or the sum is too large */
	EXIT_NO_VALUE = 66,
	EXIT_NO_AGENT = 69, /* none there, one that does not let us in, or one that is too old */
	EXIT_LOST = 70,     /* the lock was lost while the command ran */
	EXIT_OS = 71,       /* anything else: a limit reached, not allowed, … */
	EXIT_NO_QUORUM = 75,
	EXIT_STOPPED = 79, /* run: somebody called paxctl stop */
};

/* Options of every command, before or after its name, and what several commands take. */
struct common {
	const char *socket;
	const char *cluster;
	const char *space;
	bool json;
	const char *key;                      /* of a command with one KEY */
	const char *noun;                     /* what the command calls it: "key" or "name" */
	bool is_file;                         /* --file: the keys on the command line are paths */
	char file_key[PAXSHM_FILE_KEY_BYTES]; /* what `key` then points to */
	const char *directory;                /* of the caller, if --job has brought paxctl to another node */
	bool more;                            /* the command's own option was given: holder -l, ls -w */
	bool all_spaces;                      /* ls, why and top */
	char *last_argument; /* of the command line, for guard_rename(); main() replaces one element of argv */
};

/* The options of every command; those that print take --json as well. paxctl check takes only --json. */
extern const struct argp_child common_children[], common_json_children[], json_only_children[];

/* The options of paxctl job. From the first one of group 1 on, they say how the agents are started. */
extern const struct argp_option job_option_list[];

/* Parses one command's options: argp_parse() with the exit status and the manners that all share. */
void command_parse(const struct argp *argp, int argc, char **argv, void *input);

/* Parsers of commands with at most one option of their own; their input is struct common. */
error_t parse_no_argument(int key, char *arg, struct argp_state *state);
error_t parse_key(int key, char *arg, struct argp_state *state);

/* A key from the command line; ends the program with EXIT_USAGE when it is none. `noun`: see struct common. */
void check_key(const struct argp_state *state, const char *noun, const char *key);

/* --file, for parse_key() and others that set common->is_file. */
#define OPTION_FILE 512
#define FILE_OPTION \
	{ \
		"file", OPTION_FILE, NULL, 0, "KEY is the path of a file: use the key that all its paths have", 0 \
	}
/* Returns `ret`, with the key of that file; or says why it has none, and ends the program. */
const char *file_key(const char *path, char ret[PAXSHM_FILE_KEY_BYTES]);
/* As paxshm_file_key(), for common->key as a path from the caller's directory. */
int key_as_file(const struct common *common, char ret[PAXSHM_FILE_KEY_BYTES]);
/* Says why a path cannot be resolved, and returns the exit status. */
int fail_for_path(const char *path, int rc);

/* A time from the command line, as exact as it was given; as above. */
double parse_seconds(const struct argp_state *state, const char *text);
/* So many seconds from now, for the library. */
uint64_t parse_deadline(const struct argp_state *state, const char *text);
uint64_t parse_token(const struct argp_state *state, const char *text);
bool read_token(const char *text, uint64_t *ret); /* false: it is none */

/* What --socket, --cluster and --space have chosen. */
struct paxshm_options session_options(const struct common *common, uint32_t flags);
/* Why paxshm_open() or paxshm_spaces() has just returned rc in this thread. */
const char *open_error_text(int rc);
/* Opens a session, with flags as in struct paxshm_options, or says why not and ends the program. */
paxshm_session *open_session(const struct common *common, uint32_t flags);
/* Gets the part of the log that this host has not learned yet. `s` is the session that was opened last. */
void catch_up_tables(paxshm_session *s);
/* open_session() with PAXSHM_LOOK, and catch_up_tables(): for a command that shows locks or names. */
paxshm_session *open_caught_up(const struct common *common);
/* As open_session(), for a command that waits until the deadline (0: none). It waits as long for a quorum that starts
 * the space, and with PAXSHM_WAIT for a free session. */
paxshm_session *open_session_until(const struct common *common, uint32_t flags, uint64_t deadline_ns);
/* The same, as the first part of the wait of this acquire. */
paxshm_session *open_to_acquire(const struct common *common, uint32_t flags, const struct paxshm_acquire *how);
/* For a command that has nothing to act on in a space that does not exist, and so must not create it. Returns NULL if
 * the space exists; else a session of PAXSHM_LOOK. Without a quorum neither is known: it then says so and ends the
 * program, or with `waits` does so at the deadline (0: none). */
paxshm_session *open_if_absent(const struct common *common, bool waits, uint64_t deadline_ns);
/* If PAXSHM_POOL applies, joins that pool now, or ends the process, and moves *deadline_ns by the time that this
 * took. `flags`: 0 or PAXSHM_LOOK. Commands that fork before they open a session need this, too: an agent that a child
 * started would belong to the process tree that paxctl supervises. */
void join_pool_first(const struct common *common, uint32_t flags, uint64_t *deadline_ns);
/* As paxshm_open(), without a word. */
int try_session(const struct common *common, uint32_t flags, uint64_t deadline_ns, paxshm_session **ret);
/* Lets a program that is started under a name find the agent that was given with --socket, in whatever directory it
 * runs. */
void pass_socket_on(struct common *common);
/* The same for the space of the session, if an option has chosen the socket or the space. */
void pass_space_on(const struct common *common, const paxshm_session *s);

/* The exit status that stands for an error of the library. */
int exit_status(int rc);
/* The same for a call that earlier agents lack: EXIT_NO_AGENT if one of them is the cause. */
int exit_status_or_too_old(int rc);
/* What keeps the host of the last session from granting locks. */
const char *no_quorum_text(void);
/* As paxshm_strerror(), for people who run a command instead of writing one. */
const char *error_text(int rc);
/* "paxctl: WHAT: the error in words" on standard error; answers exit_status(rc). */
int fail(const char *what, int rc);

/* Each: argv[0] is "paxctl COMMAND"; answers the exit status. */
int command_job(int argc, char **argv, struct common *common);
int command_check(int argc, char **argv, struct common *common);
int command_serve(int argc, char **argv, struct common *common);
int command_lock(int argc, char **argv, struct common *common);
int command_once(int argc, char **argv, struct common *common);
int command_value(int argc, char **argv, struct common *common);
int command_count(int argc, char **argv, struct common *common);
int command_run(int argc, char **argv, struct common *common);
int command_ensure(int argc, char **argv, struct common *common);
int command_holder(int argc, char **argv, struct common *common);
int command_ls(int argc, char **argv, struct common *common);
int command_top(int argc, char **argv, struct common *common);
int command_why(int argc, char **argv, struct common *common);
int command_lookup(int argc, char **argv, struct common *common);
int command_publish(int argc, char **argv, struct common *common);
int command_register(int argc, char **argv, struct common *common);
int command_unregister(int argc, char **argv, struct common *common);
int command_alive(int argc, char **argv, struct common *common);
int command_stop(int argc, char **argv, struct common *common);
int command_children(int argc, char **argv, struct common *common);
int command_exec(int argc, char **argv, struct common *common);
int command_starter(int argc, char **argv, struct common *common);
int command_send(int argc, char **argv, struct common *common);
int command_call(int argc, char **argv, struct common *common);
int command_recv(int argc, char **argv, struct common *common);
int command_leader(int argc, char **argv, struct common *common);
int command_status(int argc, char **argv, struct common *common);
int command_spaces(int argc, char **argv, struct common *common);
int command_metrics(int argc, char **argv, struct common *common);
int command_version(int argc, char **argv, struct common *common);

#endif
