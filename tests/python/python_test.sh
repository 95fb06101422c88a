#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# python_test.sh [ARGUMENT...]: the Python package against three real agents. The arguments are those of unittest, such as
# lock_test.Keys. PYTHON names the interpreter. With PYTHONPATH set to nothing, the installed package is tested.
set -u

BUILD=$(realpath "${BUILD:-build}")
export PYTHONPATH="${PYTHONPATH-$BUILD/python}" PYTHONDONTWRITEBYTECODE=1 PATH="$PATH:$BUILD" BUILD
[ -z "$PYTHONPATH" ] || PATH=$BUILD:$PATH
[ $# -gt 0 ] || set -- discover --pattern '*_test.py'
cd "$(dirname "$0")" || exit 1
exec "$BUILD/paxcluster" run -- "${PYTHON:-python3}" -m unittest "$@"
