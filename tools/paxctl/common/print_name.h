/* SPDX-License-Identifier: Apache-2.0 */
/*
 * print_name: prints names as the library tells them, and says in words what may go wrong with one.
 *
 * Used by: the commands that are about names.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_COMMON_PRINT_NAME_H
#define PAXSHM_TOOLS_PAXCTL_COMMON_PRINT_NAME_H

#include <argp.h>
#include <jansson.h>
#include <stdbool.h>

#include "lib/paxshm.h"

#define ADDRESS_TEXT (4 * PAXSHM_ADDRESS_MAX + 1)
#define REASON_TEXT 128

/* An address from the command line; ends the program with EXIT_USAGE when it is none. */
void check_address(const struct argp_state *state, const char *address);

const char *state_name(uint32_t state); /* "starting", "ready", …; "-": no program */

/* Each fills `out` and answers it. */
char *name_address_text(const struct paxshm_name_info *name, char out[ADDRESS_TEXT]); /* escaped as keys are */
char *reason_text(int32_t reason, char out[REASON_TEXT]); /* "exit status 1", …: why a program does not run */

/* "key", "key_hex", "owner", "uid", "state", "address", "waiting_hosts", "reason", "failures", "retry_ms". */
json_t *name_json(const struct paxshm_name_info *name);
json_t *name_json_with_job(const struct paxshm_name_info *name, const struct paxshm_job *job);

/* The same of a name that may be nobody's: `name` NULL. 0, or an exit status. */
int name_print_json(const char *key, const struct paxshm_name_info *name);

/* What is known of a name, also of one whose program does not run just now. As paxshm_find(). */
int name_look(paxshm_session *s, const char *key, struct paxshm_name_info *ret);

/* A table of names: its head, and a row of it. */
void name_print_head(void);
void name_print(const struct paxshm_name_info *name);

/* One program, with its address. */
void name_print_program(const struct paxshm_name_info *name);

/* The JSON of a command whose answer is yes or no: "key", "key_hex" and `what`. 0, or an exit status. */
int name_answer(const char *key, const char *what, bool yes);

/* The address alone, as it was published, for scripts. */
void print_address(const struct paxshm_name_info *name);

/* As fail(), in the words of names. `what`: the name, escaped. */
int fail_for_name(const char *what, int rc);
/* The same for -ESRCH, with the space in which the name was sought. */
int fail_for_no_program(const paxshm_session *s, const char *what);

#endif
