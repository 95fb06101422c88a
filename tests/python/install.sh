#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The two lines of docs/python.md that install the package, as printed, each into a new virtual environment. All suites
# then run against the wheel. PYTHONS lists further interpreters that get the same wheel.
set -eu

BUILD=$(realpath "${BUILD:-build}")
work=$(mktemp -d)
export BUILD PIP_NO_INDEX=1 PIP_CACHE_DIR="$work/cache" PIP_DISABLE_PIP_VERSION_CHECK=1
unset PYTHONPATH MAKEFLAGS MAKELEVEL
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM

# A repository of the files as they are now, committed or not.
mkdir "$work/source"
git ls-files --cached --others --exclude-standard | tar -c --ignore-failed-read -T - | tar -x -C "$work/source"
git -C "$work/source" init -q
git -C "$work/source" add .
git -C "$work/source" -c user.name=test -c user.email=test@example.org commit -qm source

as_printed() { # as_printed ENVIRONMENT PATTERN
	line=$(grep -m 1 "^    $2" docs/python.md)
	"${PYTHON:-python3}" -m venv "$work/$1"
	(cd "$work/source" && env -u BUILD PATH="$work/$1/bin:$PATH" sh -ec "$line")
}

# The environment is not activated, and PATH has no paxctl.
check() { # check ENVIRONMENT
	bin=$work/$1/bin
	for program in "$bin/paxctl" "$bin/paxshmd" "$work/$1"/lib/*/site-packages/paxshm/_paxshm.abi3.so; do
		needed=$(readelf -d "$program")
		! echo "$needed" | grep NEEDED |
			grep -vE '\[(libc|libm|libdl|librt|libpthread|libssl|libcrypto|ld-linux.*)\.so' || exit 1
	done
	ls "$work/$1"/lib/*/site-packages/paxshm/py.typed
	env -i PATH="$work/nothing" "$bin/paxctl" job -- "$bin/python" -c '
import paxshm
with paxshm.Lock("key", timeout=60):
    paxshm.ensure("name", ["/bin/sleep", "600"], timeout=60)
    paxshm.stop("name", timeout=60)'
}

as_printed git 'pip install "git+'
check git
"$work/git/bin/pip" uninstall -qy paxshm
[ -z "$(find "$work/git" -name 'pax*')" ]

as_printed wheel 'make wheel'
set -- wheel
for python in ${PYTHONS:-}; do
	"$python" -m venv "$work/more$#"
	"$work/more$#/bin/pip" install "$work"/source/build/dist/paxshm-*.whl
	set -- "$@" "more$#"
done
for environment in "$@"; do
	check "$environment"
	"$work/$environment/bin/python" --version
	PYTHONPATH='' PYTHON=$work/$environment/bin/python tests/python/python_test.sh
done
