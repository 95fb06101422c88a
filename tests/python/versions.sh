#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests that a wheel works in every Python, whichever built it. The oldest and the newest Python each build one. All
# suites run against it in the other, and the suites of messages and Ctrl-C in the versions between. PYTHONS lists the
# interpreters; the default is those of PATH and of pyenv.
set -eu

. tests/common.sh
make_work
export PIP_NO_INDEX=1 PIP_CACHE_DIR="$work/cache" PIP_DISABLE_PIP_VERSION_CHECK=1
unset PYTHONPATH MAKEFLAGS MAKELEVEL

# One line for each version: "MINOR PROGRAM".
for python in ${PYTHONS:-$(seq -f python3.%g 6 30) "${PYENV_ROOT:-$HOME/.pyenv}"/versions/3.*/bin/python3}; do
	"$python" -c '
import ensurepip, os, sys, sysconfig
if sys.version_info >= (3, 6) and os.path.exists(sysconfig.get_path("include") + "/Python.h"):
    print(sys.version_info[1], sys.executable)' 2>/dev/null || true
done | sort -nu >"$work/pythons"
oldest=$(sed -n '1s/^[0-9]* //p' "$work/pythons") newest=$(sed -n '$s/^[0-9]* //p' "$work/pythons")
if [ "$oldest" = "$newest" ]; then
	skip 'wheels across versions of Python (name two or more in PYTHONS, with headers and ensurepip)'
fi

try() { # try BUILDER TESTER: one Python builds the wheel, and the other runs all suites on it
	rm -rf "$work/build/dist" "$work/build/wheel/lib/python"
	make -s wheel BUILD="$work/build" PYTHON="$1"
	while read -r minor python; do
		[ "$python" != "$1" ] || continue
		echo "built by $("$1" --version), used by $("$python" --version)"
		environment=$work/3.$minor
		[ -d "$environment" ] || "$python" -m venv "$environment"
		"$environment/bin/pip" install -q --force-reinstall "$work"/build/dist/paxshm-*.whl
		[ "$python" = "$2" ] && suites= || suites='names_test deadlock_test interrupt_test runner_test once_test'
		# shellcheck disable=SC2086
		PYTHONPATH='' PYTHON=$environment/bin/python tests/python/python_test.sh $suites </dev/null
	done <"$work/pythons"
}

try "$oldest" "$newest"
try "$newest" "$oldest"
