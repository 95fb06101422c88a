/* SPDX-License-Identifier: Apache-2.0 */
/* one_host: the fixture of the suites that test a single Paxos core. */
#ifndef PAXSHM_TESTS_NET_PAXOS_ONE_HOST_H
#define PAXSHM_TESTS_NET_PAXOS_ONE_HOST_H

#include "tests/net/paxos/core.h"

static struct core core;

static inline struct core *host(uint16_t self, uint32_t n_voters)
{
	struct paxos_config config = core_config(self, n_voters);

	core_start(&core, &config, NS_PER_S);
	return &core;
}

#endif
