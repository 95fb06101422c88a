/* SPDX-License-Identifier: Apache-2.0 */
/* table_check: checks that the tables are consistent. For suites, the simulator and the fuzzer. */
#ifndef PAXSHM_TESTS_SHM_TABLE_TABLE_CHECK_H
#define PAXSHM_TESTS_SHM_TABLE_TABLE_CHECK_H

#include "shm/table/table.h"

/* Compares slots, free lists, queues, the died list and the counts with each other, of locks and of names. Returns
 * NULL, or what is wrong. Call it between two commits. It takes time in proportion to the table. */
const char *table_check(const struct tables *t);

#endif
