#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Runs the storms of storm_test.c while every second host has the agent of the previous release.
set -u

. tests/cluster/rigs/old_release.sh
RIG_EVEN_PAXSHMD=$old/build/paxshmd "$BUILD/tests/storm/storm_test" --jobs 1
