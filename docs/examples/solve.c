/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Runs ./solver with three of four licence tokens. Only one program at a time collects permits, because two that each
 * had some could wait for each other forever.
 */
#include <err.h>
#include <paxshm.h>
#include <stdlib.h>
#include <string.h>

#define TOKENS 4
#define NEEDED 3

static void check(int rc, const char *what)
{
	if (rc < 0)
		errx(1, "%s: %s", what, paxshm_strerror(rc));
}

int main(void)
{
	paxshm_lock_handle *permits[NEEDED];
	paxshm_session *s;

	if (paxshm_open(&s, NULL) < 0)
		errx(1, "%s", paxshm_open_reason());
	check(paxshm_lock(s, "tokens.collect"), "lock");
	for (int i = 0; i < NEEDED; i++) {
		check(paxshm_semaphore_ref(s, "tokens", strlen("tokens"), TOKENS, &permits[i]), "handle");
		check(paxshm_lock_acquire(permits[i], NULL, NULL), "permit");
	}
	check(paxshm_unlock(s, "tokens.collect"), "unlock");

	if (system("./solver") != 0)
		errx(1, "the solver has failed");
	for (int i = 0; i < NEEDED; i++)
		check(paxshm_lock_release(permits[i]), "release");
	paxshm_close(s);
}
