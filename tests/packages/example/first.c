/* SPDX-License-Identifier: Apache-2.0 */
/* first: takes one lock, with nothing but the installed files. */
#include <paxshm.h>
#include <stdio.h>

int main(void)
{
	paxshm_session *s;
	uint64_t token;

	if (paxshm_open(&s, NULL) < 0 || paxshm_lock(s, "results.h5") < 0 || paxshm_token(s, "results.h5", &token) < 0)
		return 1;
	printf("token %llu\n", (unsigned long long)token);
	return paxshm_unlock(s, "results.h5") < 0;
}
