/* SPDX-License-Identifier: Apache-2.0 */
/*
 * squares NUMBER...: any number of workers share the work of creating pieces/NUMBER, and redo the pieces of killed
 * workers. A worker exits with 0 only when all pieces are done.
 */
#include <err.h>
#include <paxshm.h>
#include <stdio.h>
#include <stdlib.h>

/* Your computation goes here. It returns whether it has succeeded. */
static int compute(const char *item, const char *output)
{
	long long number = strtoll(item, NULL, 10);
	FILE *f = fopen(output, "w");

	if (!f)
		return 0;
	int written = fprintf(f, "%lld\n", number * number);

	return fclose(f) == 0 && written > 0;
}

int main(int argc, char **argv)
{
	struct paxshm_each_options how = PAXSHM_INIT(how);
	struct paxshm_piece piece = PAXSHM_INIT(piece);
	paxshm_session *s;
	paxshm_each *each;
	int rc;

	how.items = (const char *const *)argv + 1;
	how.n_items = (size_t)argc - 1;
	how.output = "pieces/{}";
	if (paxshm_open(&s, NULL) < 0 || paxshm_each_open(s, &how, &each) < 0)
		errx(1, "%s", paxshm_open_reason());

	while ((rc = paxshm_each_next(each, 0, &piece)) == 1) {
		if (compute(piece.item, piece.output) && paxshm_each_done(each) == 0)
			puts(piece.output);
		else
			warnx("%s has failed", piece.output);
	}
	if (rc < 0)
		warnx("%s", paxshm_strerror(rc));
	paxshm_each_close(each);
	paxshm_close(s);
	return rc < 0;
}
