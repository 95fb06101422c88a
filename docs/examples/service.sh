#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#SBATCH --nodes=3 --no-kill
#
# Starts the program "monitor" on the job's last node. If that node is lost, it restarts on another node of the job: see
# paxctl-starter(1). Its state remains "starting", because sleep publishes no address.
exec paxctl job -- sh -c '
    trap "[ \$? = 0 ] || paxctl stop monitor" EXIT    # scancel frees the name
    trap "exit 1" TERM
    last=$(scontrol show hostnames | tail -n 1)
    paxctl ensure --restart --host $last monitor -- sleep 3600
    paxctl exec --host $last -- hostname'
