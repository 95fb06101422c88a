#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#SBATCH --nodes=3 --ntasks-per-node=2
#
# Six ranks add 1 to the number in a file. --report prints the time spent waiting and the busiest keys.
echo 0 >count
exec paxctl job --report -- srun paxctl lock --file count -- \
    sh -c 'echo $(($(cat count) + 1)) >count'
