/* SPDX-License-Identifier: Apache-2.0 */
/*
 * mpi_ranks: the programs of the peer "MPI_Win_lock". This file is not linked into paxbench: mpi.c carries its text,
 * and compiles it with the mpicc of the machine.
 *
 * Rank 0 is the server: it has the windows and only makes progress. Each other rank is a program. MPI has no keys, so a
 * window stands for each key of the pattern, or for all fresh keys of one program, or for all that move.
 * MPI polls while it waits, so the ranks sleep outside of MPI between turns.
 */
#include <fcntl.h>
#include <mpi.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>

#include "bench/peers/mpi_board.h"

#define SERVER 0

static MPI_Win windows[PROGRAM_KEYS];
static struct program program;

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

static MPI_Win window_of(const struct worker *w, const struct lock *lock)
{
	return windows[program.pattern->keys || program.pattern->figure == FIGURE_MOVED ? lock->number : w->index];
}

/* Locks the key's MPI window, and reads from it: MPI_Win_lock() may return early, and only a completed read proves the
 * lock. MPI_Win_flush() would be slower, and Open MPI 4.1 returns from MPI_Win_flush_local() without the lock. */
static bool acquire(struct worker *w, const struct lock *lock)
{
	MPI_Win window = window_of(w, lock);
	MPI_Request read;
	int word;

	MPI_Win_lock(lock->shared ? MPI_LOCK_SHARED : MPI_LOCK_EXCLUSIVE, SERVER, 0, window);
	MPI_Rget(&word, 1, MPI_INT, SERVER, 0, 1, MPI_INT, window, &read);
	/* NOLINTNEXTLINE(clang-analyzer-optin.mpi.MPI-Checker): it does not know MPI_Rget() */
	return MPI_Wait(&read, MPI_STATUS_IGNORE) == MPI_SUCCESS;
}

static bool release(struct worker *w, const struct lock *lock)
{
	return MPI_Win_unlock(SERVER, window_of(w, lock)) == MPI_SUCCESS;
}

static void begin_program(struct board *board, struct worker *w, unsigned index)
{
	static const struct lock_calls calls = { .acquire = acquire, .release = release };

	w->index = index;
	program.pattern = &board->pattern;
	program.calls = &calls;
	program.sections = board->sections;
	program.batons = board->batons;
	program.host = index % PEER_HOSTS;
	program_init(&program, w);
}

/* Acquires and releases locks until the turn ends. MPI errors abort the job, so the only failure is a second holder. */
static void work(struct board *board, struct worker *w)
{
	w->done = 0;
	histogram_clear(&w->seen);
	do
		w->errors += program_step(&program, w) != STEP_DONE;
	while (load_relaxed(&board->runs));
}

/* Reports that this rank is ready, and sleeps until paxbench starts it again. Returns false if the rank must exit. */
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
	prctl(PR_SET_TIMERSLACK, 1ul); /* the same timer slack as in paxbench's workers */
	struct board *board = map_board();

	MPI_Init(&argc, &argv);
	MPI_Comm_rank(MPI_COMM_WORLD, &rank);
	MPI_Comm_size(MPI_COMM_WORLD, &ranks);
	board->rank[rank].pid = getpid();

	struct worker *w = &board->rank[rank].worker;
	int n = board->pattern.keys ? (int)board->pattern.keys : ranks - 1;
	int *word;

	if (rank != SERVER)
		begin_program(board, w, (unsigned)rank - 1);
	for (int i = 0; i < n; i++)
		MPI_Win_allocate(sizeof(int), sizeof(int), MPI_INFO_NULL, MPI_COMM_WORLD, &word, &windows[i]);
	MPI_Barrier(MPI_COMM_WORLD);
	while (await_turn(board)) {
		if (rank != SERVER)
			work(board, w);
		MPI_Barrier(MPI_COMM_WORLD); /* rank 0 serves the others' lock requests while it waits here */
	}
	for (int i = 0; i < n; i++)
		MPI_Win_free(&windows[i]);
	return MPI_Finalize();
}
