/* SPDX-License-Identifier: Apache-2.0 */
#include "net/site_advice.h"

#include <criterion/criterion.h>

Test(site_advice, only_advice_for_a_site_is_left_out)
{
	static const char fact[] = "192.0.2.1:7411: the peer has another configuration";

	cr_expect_eq(site_advice_offset("no answer" SITE_ADVICE_SERVICE), strlen("no answer"));
	cr_expect_eq(site_advice_offset("192.0.2.1:7411: wrong" SITE_ADVICE_KEY), strlen("192.0.2.1:7411: wrong"));
	cr_expect_eq(site_advice_offset(fact), strlen(fact));
	cr_expect_eq(site_advice_offset(""), 0);
}
