#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#SBATCH --ntasks-per-node=2
#
# sbatch -N 3 results.sh PROGRAM: runs results.c, results.f90 or results.py. Remove results.h5 before you run it again.
export HDF5_USE_FILE_LOCKING=FALSE
exec paxctl job -- srun "$@"
