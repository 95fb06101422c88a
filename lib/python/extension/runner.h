/* SPDX-License-Identifier: Apache-2.0 */
/*
 * runner: a greenlet, a task of asyncio, or one call that an executor makes. The runners of a thread share its holder,
 * so a second one would re-enter the lock of the first. This module notices that, and paxshm/_runners.py raises.
 */
#ifndef PAXSHM_LIB_PYTHON_EXTENSION_RUNNER_H
#define PAXSHM_LIB_PYTHON_EXTENSION_RUNNER_H

#include "lib/python/extension/claim.h"

/* Call this before each acquire. `in_block` is true for the acquire of a `with` statement. It may run Python code.
 * Returns false with an exception. */
bool runner_enter(struct holder *holder, bool in_block);

#endif
