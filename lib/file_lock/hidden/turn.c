/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/file_lock/hidden/turn.h"

#include <fcntl.h>
#include <unistd.h>

#include "lib/base/clock.h"
#include "lib/file_lock/hidden/hidden_file.h"

#define PAUSE_MAX_NS (2 * NS_PER_S)
#define YIELD_NS (PAUSE_MAX_NS + 500 * NS_PER_MS)
#define UNMARKED_NS (200 * NS_PER_MS) /* for so long, the holder's service runs at its full speed */

uint64_t turn_waited_ns(const struct turn *turn)
{
	return turn->begun_ns ? clock_ns(CLOCK_MONOTONIC) - turn->begun_ns : 0;
}

bool turn_yields(const struct turn *turn)
{
	return !turn->process && turn_waited_ns(turn) < YIELD_NS;
}

void turn_count_refusal(struct turn *turn)
{
	if (!turn->begun_ns)
		turn->begun_ns = turn->phase_ns = clock_ns(CLOCK_MONOTONIC);
}

static void remove_mark(struct turn *turn)
{
	if (turn->process && turn->process == getpid())
		byte_range_unlock(&turn->mark);
}

/* The new mark is set before the old one is removed, so that no newcomer finds the file without a mark. */
static void renew_mark(struct turn *turn, const struct byte_range *range, const char *path)
{
	int fd = hidden_file_open(path, range->is_read_only ? O_RDONLY : O_RDWR, &(struct stat){ 0 });
	struct byte_range mark = { .mount = range->mount,
				   .file = range->file,
				   .purpose = BYTE_RANGE_WAIT,
				   .is_shared = range->is_shared,
				   .is_read_only = range->is_read_only };

	if (fd >= 0) {
		(void)byte_range_lock(&mark, fd);
		close(fd);
	}
	remove_mark(turn);
	turn->mark = mark;
	turn->process = getpid();
}

void turn_meet_holder(struct turn *turn, const struct byte_range *range, const char *path)
{
	uint64_t now_ns = clock_ns(CLOCK_MONOTONIC);

	turn_count_refusal(turn);
	if (!turn->has_met_holder) {
		turn->has_met_holder = true;
		turn->phase_ns = now_ns;
	} else if (turn->process) {
		renew_mark(turn, range, path);
	} else if (now_ns - turn->phase_ns >= UNMARKED_NS && !range->has_waiters) {
		renew_mark(turn, range, path);
		turn->phase_ns = now_ns;
	}
}

/* A pause grows with the wait, so that many waiters leave the server time to grant the lock. It is short again in each
 * phase, so that a file that has been yielded is idle only briefly. */
uint64_t turn_pause_ns(const struct turn *turn)
{
	uint64_t now_ns = clock_ns(CLOCK_MONOTONIC);
	uint64_t most_ns = MIN(NS_PER_MS + (now_ns - turn->phase_ns) / 2, PAUSE_MAX_NS);

	return most_ns - hash_mix(now_ns) % (most_ns / 2);
}

void turn_end(struct turn *turn)
{
	remove_mark(turn);
	*turn = (struct turn){ 0 };
}
