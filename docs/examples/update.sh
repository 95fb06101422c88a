#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#SBATCH --nodes=3 --ntasks-per-node=2
#
# Six ranks of update.py count to 60. Without --filelock, they lose updates where flock does not reach all nodes.
mkdir -p locks
echo 0 >number
exec paxctl job --filelock -- srun python3 update.py
