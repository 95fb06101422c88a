/* SPDX-License-Identifier: Apache-2.0 */
#include <err.h>
#include <paxshm.h>
#include <stdio.h>
#include <unistd.h>

int main(void)
{
	paxshm_session *s;
	if (paxshm_open(&s, NULL) < 0)
		errx(1, "%s", paxshm_open_reason());
	int rc = paxshm_lock(s, "results.txt"); /* one process of all nodes at a time */
	if (rc < 0)
		errx(1, "%s", paxshm_strerror(rc));
	FILE *f = fopen("results.txt", "a");
	if (!f || fprintf(f, "hello from process %d\n", getpid()) < 0 || fclose(f))
		err(1, "results.txt");
	if ((rc = paxshm_unlock(s, "results.txt")) < 0) /* a process that dies releases it, too */
		errx(1, "%s", paxshm_strerror(rc));
}
