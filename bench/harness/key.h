/* SPDX-License-Identifier: Apache-2.0 */
/*
 * key: keys as programs have them: absolute paths of 60 to 250 bytes that differ only near their end.
 *
 * Used by: all cases and peers.
 */
#ifndef PAXSHM_BENCH_HARNESS_KEY_H
#define PAXSHM_BENCH_HARNESS_KEY_H

#include <stddef.h>
#include <stdint.h>

#define KEYS_TEXT "absolute paths of 60 to 250 bytes" /* for the header */
#define KEY_BYTES 251u                                /* with the NUL */

/* For a single key: KEY_DIRECTORY "name". */
#define KEY_DIRECTORY "/scratch/projects/climate/ensemble-0041/member-017/paxbench/"

/* Consecutive keys take one of the table's cells for long keys each, on average, and it has one for so many locks. */
#define KEY_LOCKS 4u

/* The n-th key of a series, which ends with `name`, of up to 48 bytes. Returns its length. */
size_t key_path(char ret[KEY_BYTES], uint64_t n, const char *name);

#endif
