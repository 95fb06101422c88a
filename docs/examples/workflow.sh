#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Runs Snakemake so that it needs no `snakemake --unlock` after a kill, and a second run waits for the first.
#
# Start every run in this way, because a plain snakemake does not see the lock. After a kill, paxctl terminates the
# local rules, but not the jobs that Snakemake has submitted: cancel those first.
paxctl lock --file .snakemake -- snakemake --cores 2 --nolock --rerun-incomplete
