/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fake_names: what the fake agent does with requests about names. The names stand in the tables, changed by the
 * functions that the log's commands use; each change is applied at once.
 *
 * Used by: fake_agent.c, fake_locks.c, and tests of names.
 */
#ifndef PAXSHM_TESTS_LIB_FAKE_NAMES_H
#define PAXSHM_TESTS_LIB_FAKE_NAMES_H

#include "tests/lib/fake_agent.h"

/* Whether the request is about a name; then it is done. The mutex is held in all of these. */
bool fake_names_act(struct fake *f, uint32_t session, const struct ring_request *r, const void *more);

/* The session has ended: its names are free. */
void fake_names_bury(struct fake *f, uint32_t session);

/* ---- for tests: they take the mutex ---- */

/* Another host gets the name, and publishes a program of it. / It has it no more. */
void fake_name_elsewhere(struct fake *f, const char *key, uint32_t pid, const char *address);
void fake_name_free(struct fake *f, const char *key);

/* Publishes about a name that this host has: what a minder would. */
void fake_name_publish(struct fake *f, const char *key, uint8_t state, uint32_t pid, uint64_t start,
		       const char *address);

/* Waits until so many wait for a change of the name, or for the name itself. */
void fake_until_watching(struct fake *f, const char *key, unsigned n);

#endif
