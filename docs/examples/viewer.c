/* SPDX-License-Identifier: Apache-2.0 */
/* Waits for the name "solver", and connects to the MPI port that solver.c has published in another job. */
#include <mpi.h>
#include <paxshm.h>
#include <stdio.h>

int main(int argc, char **argv)
{
	struct paxshm_find ready = PAXSHM_INIT(ready);
	struct paxshm_name_info found = PAXSHM_INIT(found);
	paxshm_session *s;
	MPI_Comm solver;
	int rank, rc, question = 42;

	MPI_Init(&argc, &argv);
	MPI_Comm_rank(MPI_COMM_WORLD, &rank);
	if (rank == 0) {
		ready.flags = PAXSHM_FIND_READY;
		rc = paxshm_open(&s, NULL);
		if (rc == 0)
			rc = paxshm_find(s, "solver", 6, &ready, &found);
		if (rc < 0) {
			fprintf(stderr, "viewer: %s\n", paxshm_strerror(rc));
			MPI_Abort(MPI_COMM_WORLD, 1);
		}
	}
	MPI_Comm_connect(found.address, MPI_INFO_NULL, 0, MPI_COMM_WORLD, &solver);
	MPI_Bcast(&question, 1, MPI_INT, rank == 0 ? MPI_ROOT : MPI_PROC_NULL, solver);
	MPI_Comm_disconnect(&solver);
	MPI_Finalize();
}
