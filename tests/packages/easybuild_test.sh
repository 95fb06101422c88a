#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# EasyBuild builds its recipe into a temporary folder, and the first example runs with the module that it writes.
set -eu

. tests/common.sh
needs 'the recipe for EasyBuild' eb
[ -e /usr/share/lmod/lmod/init/bash ] || skip 'the recipe for EasyBuild (there is no Lmod here)'
make_work
cp "$BUILD"/dist/*.eb "$BUILD"/dist/*.tar.gz docs/examples/first.c "$work"
cd "$work"
use_home "$work"
env -u MAKEFLAGS -u MAKELEVEL -u BUILD bash -ec '. /usr/share/lmod/lmod/init/bash
	eb --prefix "$PWD/site" --allow-use-as-root-and-accept-consequences --tmpdir "$PWD/tmp" ./*.eb
	module use site/modules/all
	module load paxshm
	cc first.c -o first -lpaxshm
	paxctl job -- ./first
	grep "^hello from process" results.txt'
