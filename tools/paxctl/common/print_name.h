/* SPDX-License-Identifier: Apache-2.0 */
/*
 * print_name: prints names as text or JSON, and explains the errors of calls about names.
 *
 * Used by: the commands that are about names.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_COMMON_PRINT_NAME_H
#define PAXSHM_TOOLS_PAXCTL_COMMON_PRINT_NAME_H

#include <argp.h>
#include <jansson.h>

#include "lib/convention/program_end.h"

#define ADDRESS_TEXT (4 * PAXSHM_ADDRESS_MAX + 1)

/* Checks an address from the command line, and exits with EXIT_USAGE if it is invalid. */
void check_address(const struct argp_state *state, const char *address);

const char *state_name(uint32_t state); /* "starting", "ready", …; "-": no program */

/* Fills `out` with the address, escaped as keys are, and returns it. */
char *name_address_text(const struct paxshm_name_info *name, char out[ADDRESS_TEXT]);

/* Both return an object with "key", "key_hex", "owner", "uid", "state", "address", "waiting_hosts", "reason",
 * "failures" and "retry_ms". */
json_t *name_json(const struct paxshm_name_info *name);
json_t *name_json_with_job(const struct paxshm_name_info *name, const struct paxshm_job *job);

/* Prints name_json(), or only the key and a null owner if `name` is NULL. Returns 0 or an exit status. */
int name_print_json(const char *key, const struct paxshm_name_info *name);

/* Reads a name's entry without waiting, even if its program is not running just now. Returns as paxshm_find(). */
int name_look(paxshm_session *s, const char *key, struct paxshm_name_info *ret);

/* These print the heading and one row of a table of names. */
void name_print_head(void);
void name_print(const struct paxshm_name_info *name);

/* Prints a table with one program and its address. */
void name_print_program(const struct paxshm_name_info *name);

/* Prints the JSON of a yes-or-no answer, with the fields "key", "key_hex" and `what`. Returns 0 or an exit status. */
int name_answer(const char *key, const char *what, bool yes);

/* Prints only the address, unescaped, for scripts. */
void print_address(const struct paxshm_name_info *name);

/* Like fail(), with error texts and exit statuses for names. `what` is the escaped name. */
int fail_for_name(const char *what, int rc);
/* The same for -ESRCH, with the space in which the name was sought. */
int fail_for_no_program(const paxshm_session *s, const char *what);

#endif
