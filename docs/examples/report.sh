#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# report.sh NUMBER: sends the number to the collector, with the programs "counter" and "count" of names.md.
#
# The first call starts the collector, and every call gets its address. It runs until `paxctl stop collector`, or until
# the Slurm step or systemd unit that started it ends. The next call then starts a new one.
collector=$(paxctl ensure -a collector -- ./counter) || exit
./count "$collector" "$1"
