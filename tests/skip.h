/* SPDX-License-Identifier: Apache-2.0 */
/* skip: Criterion calls no .fini after a skip, so a test with a fixture must call it first, or files stay in /tmp. */
#ifndef PAXSHM_TESTS_SKIP_H
#define PAXSHM_TESTS_SKIP_H

#include <criterion/criterion.h>

#define SKIP_AFTER(fini, why) \
	do { \
		fini(); \
		cr_skip_test(why); \
	} while (0)

#endif
