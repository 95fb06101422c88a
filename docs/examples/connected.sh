#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Replaces mpirun in jobs of Open MPI 4 that connect to each other, which they do through ompi-server.
# Open MPI 5 has no such server. Copy switchboard.sh into the jobs' directory, and make both scripts executable.
exec mpirun --ompi-server "$(paxctl ensure -a switchboard -- ./switchboard.sh)" "$@"
