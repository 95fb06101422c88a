/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Programs may act before and after each of these calls of the agent. sim.mk passes their names to the linker's --wrap,
 * so that the product needs no hook.
 */
#include "tests/sim/races.h"
#include "tools/paxshmd/agent/internal.h"

#define RACE_AROUND(name, type, parameters, at, ...) \
	type real_##name parameters __asm__("__real_" #name); \
	type racing_##name parameters __asm__("__wrap_" #name); \
	type racing_##name parameters \
	{ \
		races_run(at); \
		type result = real_##name(__VA_ARGS__); \
		races_run(at); \
		return result; \
	}

RACE_AROUND(gate_take_back, enum gate_next, (struct agent * a, uint32_t gate, uint64_t ns), gate, a, gate, ns)
RACE_AROUND(gate_close, enum gate_next, (const struct gate_view *v, uint32_t gate), gate, v, gate)
RACE_AROUND(gate_open, enum gate_next, (const struct gate_view *v, struct gate_pass *p), p->gate, v, p)
RACE_AROUND(gate_prune, enum gate_next, (const struct gate_view *v, struct gate_pass *p), p->gate, v, p)
RACE_AROUND(gate_has_waiters, bool, (struct agent * a, uint32_t gate), gate, a, gate)
RACE_AROUND(gate_give, enum gate_next,
	    (const struct gate_view *v, uint32_t gate, uint32_t count, uint32_t slot, bool *died), gate, v, gate, count,
	    slot, died)
RACE_AROUND(share_want_reader, bool, (const struct gate_view *v, uint32_t gate), gate, v, gate)
RACE_AROUND(readers_holder, struct holder, (const struct agent *a, uint32_t gate), gate, a, gate)
