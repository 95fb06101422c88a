#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Searches pool.pml with spin. The search must be complete and find no error, and each mutant must be found.
# shellcheck disable=SC2034
set -eu
model=pool.pml hash_bits=24
. tests/model/promela.sh

whole -DMUTANT=0
for mutant in 1 2 3 4 5 6 7; do
	planted -DMUTANT=$mutant
done
