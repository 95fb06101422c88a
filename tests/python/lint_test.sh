#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Runs flake8 on the Python source and its tests, and mypy --strict on the source and on a typed user of it.
# It also checks that the C extension uses no "#" in a format, which would tie the wheel to one Python.
set -eu
. tests/common.sh
needs "Python's linters" flake8 mypy

flake8 --max-line-length 120 --filename '*.py,*.pyi' --per-file-ignores '*.pyi:E301,E704' \
	lib/python bench/each.py bench/features bench/pool_turns.py bench/wakeups.py scripts \
	tests/bench tests/cluster/pool tests/coverage tests/house tests/jobs/array_*.py tests/jobs/add_rows.py tests/nfs tests/python \
	tests/storm/idle_pool docs/examples
MYPYPATH=lib/python mypy --strict --cache-dir "${BUILD:-build}/mypy" \
	lib/python/paxshm lib/python/wheel_builder.py bench/each.py bench/features bench/pool_turns.py scripts/site_source.py \
	bench/wakeups.py tests/bench/slow_switch.py tests/coverage/report.py tests/jobs/array_*.py tests/python/typed_use.py \
	tests/cluster/pool/missing_user.py tests/storm/idle_pool/*.py
# Ignore missing imports, because h5py has no type annotations.
MYPYPATH=lib/python mypy --strict --cache-dir "${BUILD:-build}/mypy" --ignore-missing-imports tests/nfs/table.py \
	tests/jobs/add_rows.py
# Ignore missing imports, because only make test-html installs Selenium.
mypy --strict --cache-dir "${BUILD:-build}/mypy" --ignore-missing-imports --follow-imports skip tests/house/site_browser.py
if grep -nE '"[^" ]*[syzuU]#[^"]*"' lib/python/extension/*.c; then
	echo 'a format with # ties the wheel to the Python that has built it: see lib/python/extension/convert.h'
	exit 1
fi
