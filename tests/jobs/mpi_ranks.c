/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The MPI program of mpi_test.sh: mpi_ranks count | hold | crash | abort.
 *
 * Each rank adds 1 to the file "sum" five times, under a lock. Then the last rank holds the lock until the file "go"
 * exists, or dies, or aborts the program. If the opening fails, each rank prints the error, and exits with 0.
 * After MPI_Init() each rank adds a line to the file "initialized", if that exists.
 */
#include <fcntl.h>
#include <paxshm_mpi.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void check(int rc)
{
	if (rc >= 0)
		return;
	fprintf(stderr, "mpi_ranks: %s\n", paxshm_strerror(rc));
	MPI_Abort(MPI_COMM_WORLD, 1);
}

static void add_one(paxshm_session *s)
{
	char text[32] = "";

	check(paxshm_lock(s, "sum"));
	int fd = open("sum", O_RDWR | O_CREAT, 0644);

	check(read(fd, text, sizeof(text) - 1) < 0 ? -errno : 0);
	usleep(2000); /* without the lock, another rank's update would be lost here */
	lseek(fd, 0, SEEK_SET);
	dprintf(fd, "%ld\n", strtol(text, NULL, 10) + 1);
	close(fd);
	check(paxshm_unlock(s, "sum"));
}

static void act(paxshm_session *s, const char *how)
{
	check(paxshm_lock(s, "last"));
	if (strcmp(how, "crash") == 0)
		raise(SIGKILL);
	if (strcmp(how, "abort") == 0)
		MPI_Abort(MPI_COMM_WORLD, 3);
	check(symlink(paxshm_socket(s), "socket") < 0 ? -errno : 0);
	while (access("go", F_OK) < 0)
		usleep(20000);
}

static void note_initialized(void)
{
	int fd = open("initialized", O_WRONLY | O_APPEND);

	if (fd < 0)
		return;
	dprintf(fd, "\n");
	close(fd);
}

int main(int argc, char **argv)
{
	paxshm_session *s;
	int rank, ranks;

	MPI_Init(&argc, &argv);
	note_initialized();
	MPI_Comm_rank(MPI_COMM_WORLD, &rank);
	MPI_Comm_size(MPI_COMM_WORLD, &ranks);
	int rc = paxshm_mpi_open(MPI_COMM_WORLD, &s);

	if (rc < 0) {
		printf("error %d: %s\n", -rc, paxshm_open_reason());
		return MPI_Finalize();
	}
	for (int i = 0; i < 5; i++)
		add_one(s);
	if (rank == ranks - 1 && strcmp(argv[1], "count") != 0)
		act(s, argv[1]);
	/* The survivors wait outside MPI to be killed. Inside it they would abort too, at the closed connection, and
	 * the mpirun of Open MPI 5 then sometimes hangs, in any program. */
	while (strcmp(argv[1], "crash") == 0 || strcmp(argv[1], "abort") == 0)
		pause();
	check(paxshm_mpi_close(MPI_COMM_WORLD, s));
	return MPI_Finalize();
}
