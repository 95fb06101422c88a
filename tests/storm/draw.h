/* SPDX-License-Identifier: Apache-2.0 */
/*
 * draw: checks the numbers that programs got from counters. A draw is one paxshm_count(), or a read and a write under
 * the counter's lock. A program that finds a counter missing creates it with draw_first() of its era, so each number
 * shows the era in which its counter was created. The rules are:
 *
 *   once      A draw takes `by` numbers, and no other draw gets one of them.
 *   rising    A draw that begins after another has returned gets a greater number.
 *   created   Each number belongs to a counter that a program created: none restarts at 0 or outlives its era.
 *   kept      Once a counter has given a number, it is not missing within that era.
 *
 * Draws that failed or never returned may skip numbers. The checker is a pure function of the caller's array.
 */
#ifndef PAXSHM_TESTS_STORM_DRAW_H
#define PAXSHM_TESTS_STORM_DRAW_H

#include <stddef.h>
#include <stdint.h>

#define DRAW_ERA_NUMBERS INT64_C(1000000000000)

static inline int64_t draw_first(uint32_t era)
{
	return ((int64_t)era + 1) * DRAW_ERA_NUMBERS;
}

struct draw {
	uint64_t key;
	uint64_t called_ns, returned_ns; /* returned_ns is 0 if the program was killed in the call */
	int64_t number, by;
	uint32_t era_before, era_after; /* the host's era before and after; 0 and UINT32_MAX if unknown */
	uint32_t host;
	int rc;
};

enum draw_fault { DRAW_NONE = 0, DRAW_TWICE, DRAW_FELL, DRAW_NOT_CREATED, DRAW_OUTLIVED, DRAW_MISSING };

struct draw_verdict {
	enum draw_fault fault; /* the first violation that was found */
	char text[512];        /* describes that violation and the calls involved */
	size_t numbers, missing, failed;
	unsigned eras; /* the most eras in which any one counter gave numbers */
};

/* Checks the draws against the rules above, and sorts them in place. */
struct draw_verdict draw_judge(struct draw *draws, size_t n);

#endif
