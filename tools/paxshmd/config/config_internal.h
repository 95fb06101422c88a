/* SPDX-License-Identifier: Apache-2.0 */
/*
 * config_internal: shared by the files that read a configuration.
 *
 *   config.c          the settings, and how they must relate to each other
 *   config_defaults.c their defaults
 *   config_text.c     the text of the file, before the parser reads it
 *   config_hosts.c    the hosts that one entry names
 *   config_spaces.c   the entries that declare spaces
 *   config_names.c    the users and groups that they name
 *   config_address.c  the addresses of hosts
 *   config_error.c    what is wrong, with file and line
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_CONFIG_CONFIG_INTERNAL_H
#define PAXSHM_TOOLS_PAXSHMD_CONFIG_CONFIG_INTERNAL_H

#include "tools/paxshmd/config/config.h"

/* ---- config_error.c ---- */

/* Until the next call, errors are about this file and go to why[CONFIG_WHY]. */
void config_errors_to(const char *file, char *why);

/* Reports an error in the file that is being read, and its line (0: none). Only the first error counts, not what
 * follows from it. Returns -1. */
int config_wrong(unsigned line, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* ---- config_hosts.c ---- */

/* A host section as it was written. */
struct config_entry {
	const char *names, *addresses; /* host lists (hostlist.h) */
	long id, port;
	bool observers;
	unsigned line;                                        /* in which the section ends */
	unsigned id_line, address_line, port_line, role_line; /* 0: not given */
};

/* Appends the hosts of the section `e` to those of `c`. For `mute`, see config_locate(). Returns 0 or -1. */
int config_add_hosts(struct config *c, const struct config_entry *e, bool *mute);

/* ---- config_spaces.c ---- */

int config_add_space(struct config *c, const char *name, struct config_space entry, unsigned line); /* 0 or -1 */
int config_check_spaces(struct config *c, unsigned line); /* when all entries and the key were read; 0 or -1 */

/* Computes the space id of each entry, and sorts the entries by id and name. */
void config_sort_spaces(struct config *c);
int config_compare_spaces(const void *left, const void *right);

/* ---- config_text.c ---- */

/* The text for the parser, with the same line numbers. The caller frees it. NULL: the error was reported. */
char *config_text(const char *path);

/* Names an invisible or typographic character in a text; NULL: there is none. */
const char *config_unseen(const char *text);

/* Checks and copies a value; `name` says what it is. 0 or -1. */
int config_take_text(unsigned line, const char *name, const char *value, char *ret, size_t cap);
/* Like config_take_text(), but also refuses invisible and typographic characters, because people must be able to type
 * the name elsewhere. */
int config_take_name(unsigned line, const char *name, const char *value, char *ret, size_t cap);

/* ---- config_address.c ---- */

/* Resolves a host's address, and returns 0 or -1. A failure is no error, and leaves address_len 0, if the host is not
 * `needed` or the name server does not answer. The latter sets *mute, after which only numeric addresses resolve. */
int config_locate(struct config_host *h, bool needed, bool *mute);
/* Checks that other hosts can reach the host's addresses, and that config_permits() allows them. Returns 0 or -1. */
int config_check_address(const struct config *c, const struct config_host *h);
/* Whether two hosts have an address and port in common. */
bool config_same_place(const struct config_host *a, const struct config_host *b);

#endif
