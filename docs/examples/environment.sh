#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Creates a conda environment under the lock of the package cache, which your jobs share.
# This works with micromamba, too.
export CONDA_PKGS_DIRS="$HOME/packages"
exec paxctl lock --file "$CONDA_PKGS_DIRS" \
    -- conda create -y -p ./env --file requirements.txt
