/* SPDX-License-Identifier: Apache-2.0 */
/*
 * mpi: MPI_Win_lock() over TCP as a peer. paxbench does not depend on MPI: it compiles mpi_ranks.c with the mpicc that
 * it finds, and starts that program with mpirun for each cell.
 *
 * Only Open MPI up to version 4 is measured, because its component osc/pt2pt can be made to use TCP between ranks of
 * one host. A lock through shared memory would say nothing about a cluster.
 */
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>

#include "bench/peers/cell.h"
#include "bench/peers/mpi_board.h"
#include "bench/peers/placement.h"
#include "bench/peers/server.h"

#define TURN_TIMEOUT_NS (30 * NS_PER_S)
#define PACKAGES "openmpi-bin libopenmpi-dev"

/* Embeds the source of the ranks' program, preceded by the headers that it includes and the files that it calls. */
__asm__(".pushsection .rodata\n"
	".globl mpi_ranks_text\n"
	".hidden mpi_ranks_text\n"
	"mpi_ranks_text:\n"
	".incbin \"lib/base/base.h\"\n"
	".incbin \"lib/base/clock.h\"\n"
	".incbin \"bench/harness/sync.h\"\n"
	".incbin \"bench/harness/key.h\"\n"
	".incbin \"bench/harness/histogram.h\"\n"
	".incbin \"bench/harness/histogram.c\"\n"
	".incbin \"bench/harness/worker.h\"\n"
	".incbin \"bench/peers/exclusion.h\"\n"
	".incbin \"bench/peers/program.h\"\n"
	".incbin \"bench/peers/program.c\"\n"
	".incbin \"bench/peers/mpi_board.h\"\n"
	".incbin \"bench/peers/mpi_ranks.c\"\n"
	".byte 0\n"
	".popsection");
extern const char mpi_ranks_text[];

/* The running mpirun, and the memory shared with its ranks. They are global, because only one runs at a time. */
static struct server mpirun;
static struct board *board;
static size_t board_bytes;

/* ---- the program ---- */

static bool write_source(void)
{
	static const char own_include[] = "#include \"";
	FILE *file = fopen(server_path("mpi_ranks.c"), "we");

	if (!file)
		return false;
	for (const char *line = mpi_ranks_text; *line;) {
		size_t length = strcspn(line, "\n");

		if (strncmp(line, own_include, strlen(own_include)) != 0)
			fprintf(file, "%.*s\n", (int)length, line);
		line += length + (line[length] != '\0');
	}
	return fclose(file) == 0;
}

static bool is_suitable(struct peer_status *status)
{
	static struct server version;
	char line[WORKER_WHY];

	server_start(&version, "mpirun", "exec mpirun --version");
	if (!server_finish(&version, status))
		return false;
	bool open_mpi = server_said(&version, "(Open MPI)", line) || server_said(&version, "(OpenRTE)", line);

	if (open_mpi && !server_version("mpirun", status))
		return false;
	return (open_mpi && strtol(status->version, NULL, 10) <= 4) ||
	       peer_unavailable(status, PEER_MISSING,
				"mpirun is not that of Open MPI 4 or older (Debian 12: " PACKAGES ")");
}

static void start(const struct bench *b, struct peer_status *status)
{
	static struct server mpicc;
	char line[WORKER_WHY];

	(void)b;
	if (!server_installed("mpirun", PACKAGES, status) || !server_installed("mpicc", PACKAGES, status) ||
	    !is_suitable(status))
		return;
	if (!write_source()) {
		peer_unavailable(status, PEER_FAILED, "cannot write mpi_ranks.c: %s", strerror(errno));
		return;
	}
	server_start(&mpicc, "mpicc", "exec mpicc -std=gnu23 -O2 -o mpi_ranks mpi_ranks.c");
	if (server_finish(&mpicc, status))
		return;
	if (server_said(&mpicc, "mpi.h", line))
		peer_unavailable(status, PEER_MISSING, "mpicc finds no mpi.h (Debian: libopenmpi-dev)");
	else if (server_said(&mpicc, "-std=gnu23", line))
		peer_unavailable(status, PEER_MISSING, "the compiler of mpicc lacks C23 (set OMPI_CC to GCC 16)");
}

/* ---- a cell ---- */

static bool map_board(unsigned ranks)
{
	int fd = open(server_path(MPI_BOARD), O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

	if (fd < 0)
		return false;
	board_bytes = sizeof(*board) + ranks * sizeof(board->rank[0]);
	void *mapped = posix_fallocate(fd, 0, (off_t)board_bytes) == 0
			       ? mmap(NULL, board_bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0)
			       : MAP_FAILED;

	close(fd);
	board = mapped == MAP_FAILED ? NULL : mapped;
	return board;
}

static bool share_cores(unsigned ranks)
{
	return ranks > placement_cores();
}

/* Starts the ranks on this host, even inside a batch job. They poll, and yield only if they must share cores. */
static void launch(unsigned ranks)
{
	server_start(&mpirun, "mpirun",
		     "exec mpirun --allow-run-as-root -n %u --host localhost:%u --oversubscribe --bind-to none "
		     "--mca plm isolated --mca ras ^slurm,tm,lsf,gridengine --mca oob_tcp_if_include lo "
		     "--mca pml ob1 --mca osc pt2pt --mca btl tcp,self --mca btl_tcp_if_include lo "
		     "--mca mpi_yield_when_idle %d ./mpi_ranks",
		     ranks, ranks, share_cores(ranks));
}

static void begin(struct cell *c)
{
	struct peer_status status = { 0 };
	unsigned ranks = c->programs + 1;

	if (!map_board(ranks)) {
		series_fail(c->series, "cannot create the file " MPI_BOARD);
		return;
	}
	board->pattern = *c->pattern;
	launch(ranks);
	while (load_acquire(&board->settled) < ranks)
		if (!server_pause(&mpirun, &status)) {
			series_fail(c->series, status.why);
			return;
		}
	for (unsigned rank = 0; rank < ranks; rank++) {
		pid_t pid = board->rank[rank].pid;

		/* Pin each rank even without --pin, because ranks that poll on the same core would delay each other. */
		if (!share_cores(ranks))
			worker_pin(pid, (int)rank);
		placement_put(pid, rank ? peer_core(rank - 1) : 0);
		c->pid[c->pids++] = pid;
	}
}

static void next_turn(void)
{
	store_release(&board->settled, 0u);
	add_acq_rel(&board->turn, 1u);
	futex_wake(&board->turn, INT32_MAX);
}

static bool await_ranks(unsigned ranks)
{
	uint64_t give_up = now_ns() + TURN_TIMEOUT_NS;
	uint32_t settled;

	while ((settled = load_acquire(&board->settled)) < ranks) {
		if (!server_runs(&mpirun) || now_ns() > give_up)
			return false;
		futex_wait(&board->settled, settled);
	}
	return true;
}

static void turn(struct cell *c, unsigned n, uint64_t ns)
{
	struct round *round = &c->series->round[n];
	uint64_t begun = now_ns();

	store_release(&board->runs, 1u);
	next_turn();
	sleep_until_ns(begun + ns);
	store_release(&board->runs, 0u);
	if (!await_ranks(c->programs + 1)) {
		series_fail(c->series, "an MPI rank died or hung");
		return;
	}
	round->ns += now_ns() - begun;
	for (unsigned rank = 1; rank <= c->programs; rank++) {
		const struct worker *w = &board->rank[rank].worker;

		round->done += w->done;
		histogram_merge(&round->seen, &w->seen);
		if (w->errors)
			series_fail(c->series, EXCLUSION_BROKEN);
	}
}

/* Lets the ranks exit cleanly, so that Open MPI removes its files. Ranks that are left die with mpirun. */
static void end(struct cell *c)
{
	uint64_t give_up = now_ns() + TURN_TIMEOUT_NS;

	if (!board)
		return;
	store_release(&board->ends, 1u);
	next_turn();
	while (!c->series->errors && server_runs(&mpirun) && now_ns() < give_up)
		sleep_ns(2 * NS_PER_MS);
	server_kill(&mpirun);
	munmap(board, board_bytes);
	board = NULL;
}

const struct peer peer_mpi = { .id = "mpi",
			       .name = "MPI_Win_lock, TCP",
			       .after_death = "the job ends",
			       .lacks = { .batches = "it has no keys, so it has no batch of fresh ones",
					  .recovery = "a death ends the job" },
			       .start = start,
			       .begin = begin,
			       .turn = turn,
			       .end = end };
