/* SPDX-License-Identifier: Apache-2.0 */
#include "bench/peers/drawing.h"

#include <inttypes.h>

#include "bench/peers/placement.h"

#define WORD_BITS 32

static void program_begin(struct worker *w, const void *with)
{
	static const struct pattern no_keys;
	static struct program program = { .pattern = &no_keys };
	const struct peer *peer = ((const struct drawing *)with)->peer;

	program.host = w->index % PEER_HOSTS;
	placement_put(getpid(), peer_core(program.host));
	if (peer_open(peer, w, &program) && w->index == 0 && peer->zero)
		peer->zero(w);
}

static bool mark(struct worker *w, const struct drawing *d, int64_t number)
{
	uint32_t *given = worker_shared(w);

	if (number < 0 || number >= d->numbers) {
		worker_fail(w, "the number %" PRId64 " is out of range", number);
		return false;
	}
	uint32_t bit = 1u << number % WORD_BITS;
	bool is_new = !(or_relaxed(&given[number / WORD_BITS], bit) & bit);

	if (!is_new)
		worker_fail(w, "the number %" PRId64 " was given twice", number);
	return is_new;
}

static void program_turn(struct worker *w, const void *with)
{
	const struct drawing *d = with;

	/* Take at least one number: on a busy machine the time slice can end before this process runs. */
	do {
		uint64_t start = now_ns();
		int64_t number;

		if (!d->peer->draw(w, &number) || !mark(w, d, number))
			break;
		worker_record(w, start, now_ns());
	} while (worker_goes_on(w));
	if (d->peer->after_turn)
		d->peer->after_turn(w);
}

struct series *drawing_series(const struct drawing *d)
{
	struct group_plan plan = { .name = d->peer->name,
				   .n = d->programs,
				   .begin = program_begin,
				   .turn = program_turn,
				   .end = d->peer->close,
				   .with = d,
				   .shared_bytes = ((size_t)d->numbers / WORD_BITS + 1) * sizeof(uint32_t) };

	return series_new(&plan);
}
