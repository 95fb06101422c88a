#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#SBATCH --nodes=3 --ntasks-per-node=2
#
# At most four of the six ranks write their checkpoints at the same time.
exec paxctl job -- srun paxctl lock -j 4 writers -- ./checkpoint
