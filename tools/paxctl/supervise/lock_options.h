/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lock_options: the command line of `paxctl lock`, or behind `once` or `run`, which share most options.
 *
 * Used by: lock.c, once.c, locked_command.c, run_name.c and ensure.c.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_LOCK_OPTIONS_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_LOCK_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "tools/paxctl/common/paxctl.h"

#define LOCK_KEYS_MAX 64u /* of one command */

struct lock_options {
	struct common *common;
	bool is_name; /* run: the key is a name */
	bool is_once; /* once: the key is a path, until the caller makes the key of it */
	bool restart; /* run: CMD is started again when it ends */
	const char *key;
	const char *also[LOCK_KEYS_MAX - 1]; /* lock: further keys, all different */
	unsigned n_also;
	char file_keys[LOCK_KEYS_MAX][PAXSHM_FILE_KEY_BYTES]; /* with --file, `key` and `also` point here */
	char **argv;                                          /* of the command, NULL at its end */
	char *shell[4];                                       /* the same of one that is a line for a shell (-c) */
	char *then_shared[4]; /* lock: a second such line, for the shared mode; all NULL: none */
	uint32_t limit;       /* lock: `key` is a semaphore with so many permits; 0: a lock */
	struct paxshm_acquire how;
	uint64_t grace_ms; /* between TERM and KILL, when the lock is about to be lost */
	bool grace_given;
	bool ends_with_us; /* the command is killed when paxctl is (-F) */
	/* Whether the command is stopped while the host has no lease: by default, with --pause, and with --no-pause. */
	enum { PAUSES_IN_POOL, PAUSES_ALWAYS, PAUSES_NEVER } pauses;
	bool verbose;
	int conflict; /* exit status when it is held or timed out */
};

/* 0 to n_also, in the order of the command line with KEY first. */
static inline const char *lock_options_key(const struct lock_options *options, unsigned i)
{
	return i ? options->also[i - 1] : options->key;
}

/* Fills *ret. Ends the process on --help, and on what it does not understand (exit status 64). */
void lock_options_parse(struct lock_options *ret, int argc, char **argv, struct common *common);
void once_options_parse(struct lock_options *ret, int argc, char **argv, struct common *common);
void run_options_parse(struct lock_options *ret, int argc, char **argv, struct common *common);

/* Says so if the key was forgotten, as in `paxctl lock sleep 1`. `argv`: what follows the key, on the command line
 * itself, where a "--" before it makes things clear. `noun`: "key", "file" or "name". */
void hint_at_forgotten(const struct argp_state *state, const char *noun, const char *key, char **argv);

#endif
