/* SPDX-License-Identifier: Apache-2.0 */
/*
 * usage: wraps argp so that its error messages, which quote the command line, are escaped as in lib/base/print.h.
 *
 * Used by: all tools.
 */
#ifndef PAXSHM_TOOLS_COMMON_USAGE_H
#define PAXSHM_TOOLS_COMMON_USAGE_H

#include <argp.h>

/* As argp_parse(). A wrong command line ends the program with EX_USAGE. */
void usage_parse(const struct argp *argp, int argc, char **argv, unsigned flags, void *input);

/* As argp_error(): prints the error and a pointer to --help, and ends the program with EX_USAGE. */
__attribute__((noreturn, format(printf, 2, 3))) void usage_error(const struct argp_state *state, const char *format,
								 ...);

#endif
