/* SPDX-License-Identifier: Apache-2.0 */
/*
 * message: what the commands that send and receive messages share.
 *
 * Used by: send, call and recv.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_COMMON_MESSAGE_H
#define PAXSHM_TOOLS_PAXCTL_COMMON_MESSAGE_H

#include "tools/paxctl/common/paxctl.h"

struct message_options {
	struct common common;                           /* first: parse_no_argument() is given this structure */
	char address[sizeof("name:") + PAXSHM_KEY_MAX]; /* with its prefix, such as "name:" */
	const char *text;
	size_t len;
	uint64_t deadline_ns; /* 0: none */
};

/* Parses ADDRESS, TEXT and -w. The parser's input is a struct message_options. */
error_t parse_message(int key, char *arg, struct argp_state *state);

/* Prints the message unchanged, or as JSON. A missing newline is added only on a terminal. Returns 0 or an exit
 * status. */
int print_message(const struct paxshm_message *message, bool json);

/* Runs a command that reads the message and writes the reply, for which `reply` has PAXSHM_MESSAGE_MAX bytes. Returns
 * the length of the reply; -EOVERFLOW: it is longer; -EREMOTEIO: the command was killed or could not be started. Errors
 * are printed. *ret_exit is the command's exit status, or 0 if it has none. */
int run_with_message(char **command, const struct paxshm_message *message, char *reply, int *ret_exit);

/* Like fail(), with error texts and exit statuses for messages. */
int fail_for_message(paxshm_session *s, const char *address, int rc);

#endif
