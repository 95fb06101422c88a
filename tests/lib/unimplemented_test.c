/* SPDX-License-Identifier: Apache-2.0 */
#include <criterion/criterion.h>
#include <errno.h>

#include "lib/paxshm.h"

/* With anything, even nothing: there is no such call yet. */
Test(unimplemented, calls_of_later_versions_say_so)
{
	cr_expect_eq(paxshm_lock_convert(NULL, 0, NULL, NULL), -ENOSYS);
}
