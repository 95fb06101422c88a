/* SPDX-License-Identifier: Apache-2.0 */
/* installed: finds the programs that were built or installed with this library, without PATH. */
#ifndef PAXSHM_LIB_CORE_INSTALLED_H
#define PAXSHM_LIB_CORE_INSTALLED_H

#include <linux/limits.h>
#include <stdbool.h>

/* Looks beside the library, or beside the program that contains it. Returns false if `name` is not there. */
bool installed_program(const char *name, char ret[PATH_MAX]);

#endif
