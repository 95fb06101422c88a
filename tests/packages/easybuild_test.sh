#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# EasyBuild builds its recipe into a temporary folder, and the first example runs with the module that it writes.
set -eu

if ! command -v eb >/dev/null 2>&1; then
	echo 'not tried: the recipe for EasyBuild (eb is not in PATH)'
	exit 0
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM
cp "${BUILD:-build}"/dist/*.eb "${BUILD:-build}"/dist/*.tar.gz docs/examples/first.c "$work"
cd "$work"
env -u MAKEFLAGS -u MAKELEVEL -u BUILD HOME="$work" bash -ec '. /usr/share/lmod/lmod/init/bash
	eb --prefix "$PWD/site" --allow-use-as-root-and-accept-consequences --tmpdir "$PWD/tmp" ./*.eb
	module use site/modules/all
	module load paxshm
	cc first.c -o first -lpaxshm
	paxctl job -- ./first
	grep "^hello from process" results.txt'
