/* SPDX-License-Identifier: Apache-2.0 */
/* story: what the parts of the demo share. tell() prints an event, and must() prints and records a violated check. */
#ifndef PAXSHM_TESTS_DEMO_STORY_H
#define PAXSHM_TESTS_DEMO_STORY_H

#include <stdbool.h>

#define HOSTS 3
#define TIMEOUT_MS 15000

__attribute__((format(printf, 1, 2))) void tell(const char *format, ...);
void must(bool fact, const char *what);

const char *socket_of(unsigned host);

/* Runs one program under a name, kills its host, and finds the next one. That host stays dead. */
void move_name(unsigned host);

#endif
