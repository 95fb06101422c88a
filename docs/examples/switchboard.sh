#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Runs Open MPI 4's ompi-server, and publishes its address. connected.sh starts this script.
ompi-server --no-daemonize --report-uri + 2>&1 |
    while read -r uri; do paxctl publish "$uri"; done
