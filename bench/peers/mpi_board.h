/* SPDX-License-Identifier: Apache-2.0 */
/* mpi_board: the layout of a mapped file through which paxbench starts and pauses the MPI ranks of mpi_ranks.c. The
 * ranks write their results there, and paxbench reads them during the pauses. The locks themselves go through MPI. */
#ifndef PAXSHM_BENCH_PEERS_MPI_BOARD_H
#define PAXSHM_BENCH_PEERS_MPI_BOARD_H

#include "bench/peers/program.h"

#define MPI_BOARD "mpi-board"

struct rank_result {
	alignas(64) int32_t pid;
	struct worker worker; /* the rank's samples; an error means that two ranks held a lock */
};

struct board {
	struct pattern pattern;
	uint32_t turn;    /* a futex that rises with each turn */
	uint32_t runs;    /* 1 while the turn lasts */
	uint32_t ends;    /* 1 tells the ranks to exit */
	uint32_t settled; /* a futex: counts the ranks that are ready, or have finished the turn */
	struct baton batons[PEER_HOSTS];
	struct exclusion sections[PROGRAM_KEYS];
	struct rank_result rank[];
};

#endif
