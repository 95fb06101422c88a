/* SPDX-License-Identifier: Apache-2.0 */
/*
 * mpi_board: the file through which paxbench gives turns to the ranks of mpi_ranks.c. The ranks write their results
 * during a turn, and paxbench reads them between turns. The locks themselves go through MPI.
 *
 * Used by: mpi, mpi_ranks.
 */
#ifndef PAXSHM_BENCH_PEERS_MPI_BOARD_H
#define PAXSHM_BENCH_PEERS_MPI_BOARD_H

#include "bench/peers/program.h"

#define MPI_BOARD "mpi-board"

struct rank_result {
	_Alignas(64) int32_t pid;
	struct worker worker; /* its errors are overlaps of holders */
};

struct board {
	struct pattern pattern;
	uint32_t turn;    /* rises with each turn; futex */
	uint32_t runs;    /* 1: the turn goes on */
	uint32_t ends;    /* 1: no more turns */
	uint32_t settled; /* ranks that are ready, or have ended the turn; futex */
	struct exclusion sections[PROGRAM_KEYS];
	struct rank_result rank[];
};

#endif
