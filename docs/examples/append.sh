#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#SBATCH --nodes=3 --ntasks-per-node=2
#
# append.c starts the agents itself, so this script needs no `paxctl job`.
mpirun ./append
