#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Searches fence.pml with spin. The search must be complete and find no error, and each mutant must be found.
# shellcheck disable=SC2034
set -eu
model=fence.pml
. tests/model/promela.sh

whole -DMUTANT=0
for mutant in 1 2 3 4 5 6 7 8 9 10 11; do
	planted -DMUTANT=$mutant
done
