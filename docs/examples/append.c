/* SPDX-License-Identifier: Apache-2.0 */
/* Each rank adds ten numbered lines to one file. The program starts the agents itself. */
#include <paxshm_mpi.h>
#include <stdio.h>

static void check(int ok, const char *why)
{
	if (!ok) {
		fprintf(stderr, "append: %s\n", why);
		MPI_Abort(MPI_COMM_WORLD, 1);
	}
}

int main(int argc, char **argv)
{
	char key[PAXSHM_FILE_KEY_BYTES];
	paxshm_session *s;
	int rank, rc;

	MPI_Init(&argc, &argv);
	MPI_Comm_rank(MPI_COMM_WORLD, &rank);
	rc = paxshm_mpi_open(MPI_COMM_WORLD, &s);
	check(rc == 0, paxshm_open_reason());
	check(paxshm_file_key("results.txt", key) > 0, "cannot resolve results.txt");

	for (int i = 0; i < 10; i++) {
		rc = paxshm_lock(s, key);
		check(rc == 0, paxshm_strerror(rc));

		FILE *f = fopen("results.txt", "a+");
		int lines = 0;
		check(f != NULL, "cannot open results.txt");
		for (int c; (c = getc(f)) != EOF;)
			lines += c == '\n';
		fprintf(f, "line %d, from rank %d\n", lines + 1, rank);
		check(fclose(f) == 0, "cannot write results.txt");

		rc = paxshm_unlock(s, key);
		check(rc == 0, paxshm_strerror(rc));
	}
	paxshm_mpi_close(MPI_COMM_WORLD, s);
	return MPI_Finalize();
}
