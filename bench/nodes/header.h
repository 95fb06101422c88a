/* SPDX-License-Identifier: Apache-2.0 */
/* header: says where and how `paxbench nodes` has measured, as lines of text or as JSON fields. */
#ifndef PAXSHM_BENCH_NODES_HEADER_H
#define PAXSHM_BENCH_NODES_HEADER_H

#include "bench/harness/report.h"
#include "bench/nodes/ranks.h"

/* What the director has found out besides its figures. An error is "" if the row was measured. */
struct findings {
	char tcp_host[RANKS_TEXT], tcp_error[96];
	unsigned tcp_port;
	bool tcp_as_agents;          /* the agent uses this address, too; otherwise that is unknown */
	const char *flock_directory; /* NULL without --flock */
	char flock_error[96];
	bool direct_link; /* between the director and its partner */
	unsigned checks;  /* of exclusion */
};

/* Replaces the lines of `h` that describe only one machine. It copies what it needs from the ranks. */
void header_describe(struct report_header *h, struct ranks *r, const struct findings *found);

#endif
