/* SPDX-License-Identifier: Apache-2.0 */
/*
 * mpi_ranks: the programs of the peer "MPI_Win_lock". This file is not linked into paxbench: mpi.c carries its text,
 * and compiles it with the mpicc of the machine.
 *
 * Rank 0 is the server: it has the windows and only makes progress. Each other rank is a program. MPI has no keys, so a
 * window for each program stands for its fresh keys, and window 0 is the hot key. MPI polls while it waits, so the
 * ranks sleep outside of MPI between turns.
 */
#include <fcntl.h>
#include <mpi.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>

#include "bench/peers/mpi_board.h"

#define SERVER 0

static struct board *map_board(void)
{
	int fd = open(MPI_BOARD, O_RDWR);
	void *board = MAP_FAILED;
	struct stat st;

	if (fd >= 0 && fstat(fd, &st) == 0)
		board = mmap(NULL, (size_t)st.st_size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (board == MAP_FAILED) {
		perror(MPI_BOARD);
		exit(1);
	}
	close(fd);
	return board;
}

/* MPI_Win_lock() may return before the lock is held. A read that has completed proves that it is. MPI_Win_flush() after
 * MPI_Get() is slower, and with MPI_Win_flush_local() Open MPI 4.1 goes on while another rank holds the lock. */
static void acquire(MPI_Win window)
{
	MPI_Request read;
	int word;

	MPI_Win_lock(MPI_LOCK_EXCLUSIVE, SERVER, 0, window);
	MPI_Rget(&word, 1, MPI_INT, SERVER, 0, 1, MPI_INT, window, &read);
	/* NOLINTNEXTLINE(clang-analyzer-optin.mpi.MPI-Checker): it does not know MPI_Rget() */
	MPI_Wait(&read, MPI_STATUS_IGNORE);
}

static void work(struct board *board, int rank, MPI_Win window)
{
	struct rank_result *result = &board->rank[rank];

	result->done = 0;
	do {
		uint64_t start = now_ns();

		acquire(window);
		if (board->hot) {
			enum visit visit = exclusion_visit(&board->exclusion, (unsigned)rank, board->checking);

			result->done += visit == VISIT_NEW_HOLDER;
			result->overlaps += visit == VISIT_OVERLAP;
		} else {
			if (rank == 1 && result->done < BOARD_TIMES)
				board->acquire_ns[result->done] = now_ns() - start;
			result->done++;
		}
		MPI_Win_unlock(SERVER, window);
	} while (load_relaxed(&board->runs));
}

/* Reports that this rank rests, and sleeps until the next turn. false: there is none. */
static bool await_turn(struct board *board)
{
	uint32_t turn = load_acquire(&board->turn);

	add_acq_rel(&board->settled, 1u);
	futex_wake(&board->settled, 1);
	while (load_acquire(&board->turn) == turn)
		futex_wait(&board->turn, turn);
	return !load_acquire(&board->ends);
}

int main(int argc, char **argv)
{
	int rank, ranks;

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	struct board *board = map_board();

	MPI_Init(&argc, &argv);
	MPI_Comm_rank(MPI_COMM_WORLD, &rank);
	MPI_Comm_size(MPI_COMM_WORLD, &ranks);
	board->rank[rank].pid = getpid();

	int n = board->hot ? 1 : ranks - 1, words[n];
	MPI_Win windows[n];

	for (int i = 0; i < n; i++) {
		words[i] = 0;
		MPI_Win_create(&words[i], sizeof(int), sizeof(int), MPI_INFO_NULL, MPI_COMM_WORLD, &windows[i]);
	}
	MPI_Barrier(MPI_COMM_WORLD);
	while (await_turn(board)) {
		if (rank != SERVER)
			work(board, rank, windows[(rank - 1) % n]);
		MPI_Barrier(MPI_COMM_WORLD); /* the server makes progress here */
	}
	for (int i = 0; i < n; i++)
		MPI_Win_free(&windows[i]);
	return MPI_Finalize();
}
