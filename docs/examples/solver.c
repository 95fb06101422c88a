/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Opens an MPI port, and publishes it under the name "solver", where viewer.c finds it from another job.
 *
 * Compile both with `mpicc FILE $(pkg-config --cflags --libs paxshm)`. With MPICH, start the jobs as usual. If
 * MPI_Open_port() of MPICH 5.0 fails with "no space for port_name tag", set MPIR_CVAR_CH4_NETMOD=ofi or UCX_TLS=tcp.
 * The MPICH of Debian 12 cannot open a port, so use Open MPI there: see connected.sh.
 */
#include <mpi.h>
#include <paxshm.h>
#include <stdio.h>

int main(int argc, char **argv)
{
	char port[MPI_MAX_PORT_NAME] = "";
	paxshm_session *s;
	MPI_Comm viewer;
	int rank, rc, question;

	MPI_Init(&argc, &argv);
	MPI_Comm_rank(MPI_COMM_WORLD, &rank);
	if (rank == 0) {
		MPI_Open_port(MPI_INFO_NULL, port);
		rc = paxshm_open(&s, NULL);
		if (rc == 0)
			rc = paxshm_register_wait(s, "solver", 6, port, 0);
		if (rc < 0) {
			fprintf(stderr, "solver: %s\n", paxshm_strerror(rc));
			MPI_Abort(MPI_COMM_WORLD, 1);
		}
	}
	MPI_Comm_accept(port, MPI_INFO_NULL, 0, MPI_COMM_WORLD, &viewer);
	MPI_Bcast(&question, 1, MPI_INT, 0, viewer);
	printf("rank %d was asked %d\n", rank, question);
	MPI_Comm_disconnect(&viewer);
	MPI_Finalize();
}
