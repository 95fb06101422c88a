#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#SBATCH --array=1-3
#
# The tasks of the array take a lock inside a container, which hides the home directory. So the script binds paxshm and
# the pool, and gives the pool's absolute path.
#
# The container runs its own agent, so `paxctl why` shows the container's pids. That agent stays for two more seconds,
# so without --containall, Apptainer may print "Terminating squashfuse_ll after timeout".
# `paxctl job -- apptainer exec ...` avoids that.
pool=$HOME/.paxshm/mine
mkdir -p -m 700 "$pool"
exec apptainer exec --containall --bind "$pool,$HOME/.local,$PWD" --pwd "$PWD" \
    --env "PAXSHM_POOL=$pool,PREPEND_PATH=$HOME/.local/bin" image.sif \
    paxctl lock --file count -- sh -c 'echo $(($(cat count) + 1)) >count'
