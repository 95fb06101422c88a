#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# era.pml under spin: the search is whole and finds no error; each planted mistake is found.
# shellcheck disable=SC2034
set -eu
model=era.pml
. tests/model/promela.sh

whole -DMUTANT=0
for mutant in 1 2 3 4; do
	planted -DMUTANT=$mutant
done
