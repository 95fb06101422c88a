#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# python_test.sh [ARGUMENT...]: the Python package against three real agents. The arguments are those of unittest, such
# as lock_test.Keys. PYTHON names the interpreter. If PYTHONPATH is set to nothing, the installed package is tested.
set -u

. tests/common.sh
export PATH="$BUILD:$PATH" PYTHONDONTWRITEBYTECODE=1
[ "${PYTHONPATH-unset}" = '' ] || export PYTHONPATH="$BUILD/python"
[ "${PYTHONPATH-}" = '' ] || [ -d "$PYTHONPATH" ] || skip 'Python (the package was not built: it needs Python.h)'

if readelf -d "$BUILD/paxctl" | grep -q 'NEEDED.*lib[at]san'; then
	skip 'Python (it cannot load an extension that is built with a sanitizer)'
fi

# The modules mostly wait, so they run side by side, each with a cluster of its own.
if [ $# = 0 ]; then
	for module in tests/python/*_test.py; do set -- "$@" "$0 $(basename "$module" .py)"; done
	# The limit only guards against a hang. On a busy machine, a module can take ten times as long as usual.
	TEST_JOBS=4 TEST_TIMEOUT=1800 exec tests/run "$@"
fi

# In namespaces, mpirun listens only on loopback, and a program that looks for an agent finds none of this machine's.
[ "$(id -u)" = 0 ] && alone='unshare -mn' || alone='unshare -rmn'
if [ -z "${IN_NAMESPACES:-}" ] && $alone ip link set lo up 2>/dev/null; then
	# shellcheck disable=SC2086
	with_own_tmp env IN_NAMESPACES=1 $alone "$0" "$@"
	exit
elif [ -n "${IN_NAMESPACES:-}" ]; then
	output=/tmp/paxshm-$(id -u) # where programs that ensure() starts write their output
	mkdir -p "$output"
	ip link set lo up && mount -t tmpfs tmpfs /run && mount -t tmpfs -o mode=700 tmpfs "$output" || exit 1
fi

cd "$(dirname "$0")" || exit 1
exec paxcluster run --config locks=16384 -- "${PYTHON:-python3}" -m unittest "$@"
