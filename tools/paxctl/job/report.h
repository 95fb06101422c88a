/* SPDX-License-Identifier: Apache-2.0 */
/* report: adds up what the agents of a job have counted, for paxctl job --report. */
#ifndef PAXSHM_TOOLS_PAXCTL_JOB_REPORT_H
#define PAXSHM_TOOLS_PAXCTL_JOB_REPORT_H

#include <stdint.h>
#include <stdio.h>

#include "lib/paxshm.h"

struct report_key {
	uint64_t acquires;
	size_t len;
	unsigned char bytes[PAXSHM_KEY_MAX];
};

struct report {
	unsigned nodes; /* that have reported */
	uint64_t acquires, wait_ns;
	struct report_key *keys; /* a key is here once for each node that has reported it */
	size_t count, cap;
};

/* Both take what follows NODE in an agent's line: "COUNT WAIT_NS", and "COUNT HEX". False: it is malformed. */
bool report_add_totals(struct report *r, const char *text, bool counts_node);
bool report_add_key(struct report *r, const char *text);

/* `nodes`: how many the job has. */
void report_print(struct report *r, unsigned nodes, FILE *out);
void report_release(struct report *r);

#endif
