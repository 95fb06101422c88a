/* SPDX-License-Identifier: Apache-2.0 */
/* once_options: --input, --stamp, --resume and --clean, as a child for the parser of a command. */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_ONCE_OPTIONS_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_ONCE_OPTIONS_H

#include <argp.h>

#include "lib/once/once.h"

/* The strings are those of the command line, which guard_rename() erases. */
struct once_options {
	enum once_mode mode;
	struct paxshm_inputs inputs;
};

/* Its input is a zeroed struct once_options. */
extern const struct argp once_options_argp;

/* Returns the mode for this command, because `-- true` accepts an output that was made by hand. */
enum once_mode once_options_mode(const struct once_options *options, char *const *argv);

#endif
