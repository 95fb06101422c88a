#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Searches voters.pml with spin. Each search must be complete and find no error, and each mutant must be found.
# LONG=1 adds a search with four hosts.
# shellcheck disable=SC2034
set -eu
model=voters.pml cflags=-DCOLLAPSE
. tests/model/promela.sh

whole -DHOSTS=2 -DFIRST=1 -DLOSSES=2 -DCHANGES=3
whole -DHOSTS=3 -DFIRST=1 -DLOSSES=1 -DCHANGES=2
planted -DMUTANT=1 -DHOSTS=3 -DFIRST=1 -DLOSSES=1 -DCHANGES=3
for mutant in 2 3 4; do
	planted -DMUTANT=$mutant -DHOSTS=2 -DFIRST=1 -DLOSSES=1 -DCHANGES=2
done
[ "${LONG:-0}" = 0 ] || whole -DHOSTS=4 -DFIRST=7 -DLOSSES=1 -DCHANGES=1
