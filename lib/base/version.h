/* SPDX-License-Identifier: Apache-2.0 */
/* version: the version as text, made of the numbers in paxshm.h. */
#ifndef PAXSHM_LIB_BASE_VERSION_H
#define PAXSHM_LIB_BASE_VERSION_H

#include "lib/paxshm.h"

#define VERSION_TEXT(x) #x
#define VERSION_JOIN(major, minor, patch) VERSION_TEXT(major) "." VERSION_TEXT(minor) "." VERSION_TEXT(patch)
#define PAXSHM_VERSION VERSION_JOIN(PAXSHM_VERSION_MAJOR, PAXSHM_VERSION_MINOR, PAXSHM_VERSION_PATCH)

#endif
