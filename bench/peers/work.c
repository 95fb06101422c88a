/* SPDX-License-Identifier: Apache-2.0 */
#include "bench/peers/work.h"

#define RANKS (4 * PEER_HOSTS)
#define SHORT_NS NS_PER_US
#define LONG_NS (500 * NS_PER_US)

enum {
	FREE = 1 << PLACEMENT_FREE,
	BUSY = 1 << PLACEMENT_BUSY,
	ONE_CORE = 1 << PLACEMENT_ONE_CORE,
	WIRE = 1 << PLACEMENT_WIRE
};

const struct work works[WORKS] = {
	[WORK_AGAIN] = { .pattern = { .name = "again", .figure = FIGURE_PAIR, .keys = 1 },
			 .title = "the same lock again",
			 .unit = "ns",
			 .programs = 1,
			 .placements = FREE | WIRE },
	[WORK_SHARED] = { .pattern = { .name = "shared", .figure = FIGURE_PAIR, .keys = 1, .shared_percent = 100 },
			  .title = "the same shared lock again",
			  .unit = "ns",
			  .programs = 1,
			  .placements = FREE | WIRE },
	[WORK_RANKS] = { .pattern = { .name = "ranks", .figure = FIGURE_TURNS, .keys = 1, .hold_ns = SHORT_NS },
			 .title = "one key, 12 ranks",
			 .programs = RANKS,
			 .placements = FREE | WIRE,
			 .frames = true },
	[WORK_KEYS] = { .pattern = { .name = "keys",
				     .figure = FIGURE_PAIRS,
				     .keys = PROGRAM_KEYS,
				     .hold_ns = SHORT_NS },
			.title = "1,000 keys, 90 % local",
			.programs = RANKS,
			.placements = FREE | WIRE },
	[WORK_CATALOGUE] = { .pattern = { .name = "catalogue",
					  .figure = FIGURE_PAIRS,
					  .keys = 1,
					  .shared_percent = 99,
					  .hold_ns = SHORT_NS },
			     .title = "catalogue, 99 % readers",
			     .programs = RANKS,
			     .placements = FREE | WIRE },
	[WORK_DEATH] = { .pattern = { .name = "death", .figure = FIGURE_DEATH, .keys = 1 },
			 .title = "from a death to the next holder",
			 .unit = "ms",
			 .programs = 1,
			 .placements = FREE | WIRE },
	[WORK_COLD] = { .pattern = { .name = "cold", .figure = FIGURE_ACQUIRE },
			.title = "cold acquire",
			.unit = "us",
			.programs = 1,
			.placements = FREE | BUSY | ONE_CORE | WIRE,
			.waits_for_wire = true,
			.frames = true },
	[WORK_PROGRAMS] = { .pattern = { .name = "programs", .figure = FIGURE_PAIRS },
			    .title = "cold keys, many programs",
			    .placements = FREE | WIRE },
	[WORK_FLIGHT] = { .pattern = { .name = "flight", .figure = FIGURE_BATCHES },
			  .title = "cold keys, many in flight",
			  .programs = PEER_HOSTS,
			  .placements = FREE | WIRE },
	[WORK_HOT] = { .pattern = { .name = "hot", .figure = FIGURE_TURNS, .keys = 1 },
		       .title = "one key, a program on each node",
		       .programs = PEER_HOSTS,
		       .placements = FREE | WIRE,
		       .frames = true },
	[WORK_HANDOFF] = { .pattern = { .name = "handoff", .figure = FIGURE_HANDOFF, .keys = 1, .hold_ns = LONG_NS },
			   .title = "hand-off between nodes",
			   .unit = "us",
			   .programs = PEER_HOSTS,
			   .placements = BUSY | WIRE,
			   .waits_for_wire = true,
			   .frames = true },
	[WORK_MOVED] = { .pattern = { .name = "moved", .figure = FIGURE_MOVED },
			 .title = "a lock that another node used last",
			 .unit = "us",
			 .programs = PEER_HOSTS,
			 .placements = WIRE,
			 .waits_for_wire = true },
};

const char *work_obstacle(const struct work *work, const struct peer *peer)
{
	const struct pattern *p = &work->pattern;

	if (peer->baseline && p->figure != FIGURE_PAIR)
		return "it is only the baseline of a lock that the host has";
	if (peer->lacks.fresh_keys && !p->keys)
		return peer->lacks.fresh_keys;
	if (p->figure == FIGURE_BATCHES)
		return peer->lacks.batches;
	if (p->figure == FIGURE_DEATH)
		return peer->lacks.recovery;
	return p->shared_percent ? peer->lacks.shared : NULL;
}
