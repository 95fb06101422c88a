#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# Runs the README's first two commands as on a login node of RHEL 8: in a fresh clone of HEAD, as an ordinary user, with
# that system's compilers, make and Python, behind the filter for its kernel, and without any optional library.
set -u -o pipefail
. tests/common.sh
git rev-parse --git-dir >/dev/null 2>&1 || skip 'a fresh clone (this is not a git repository)'

# All files are in $work, because the user may have no access to the repository.
make_work
tools=$work/toolchain more_tools=make=4.2.1
. tests/rhel8_tools.sh

mkdir "$work/bin" "$work/home" "$work/no-libraries"
for tool in cc gcc c++ g++ gfortran ar objcopy; do ln -s "$compilers-$tool" "$work/bin/$tool"; done
ln -s "$tools"/bin/{make,python3,python3-config} "$work/bin"
# These compilers do not search /usr/include, where RHEL has the crypt.h that Python.h includes.
install -D -t "$work/include" "$tools/include/crypt.h" && cp "$BUILD/as-rhel8" "$work/bin" || exit 1
git clone -q --no-hardlinks . "$work/home/paxshm" && cd "$work/home/paxshm" || exit 1

become=()
if [ "$(id -u)" = 0 ]; then
	chmod -R a+rX "$work" && chown -R nobody: "$work/home" || exit 1
	become=(setpriv --reuid nobody --regid "$(id -g nobody)" --clear-groups)
fi

# user_makes GOAL PATTERN...: make must succeed, and print a line for each pattern.
user_makes() {
	"${become[@]}" env -i HOME="$work/home" PATH="$work/bin:/usr/bin:/bin" LANG=C.UTF-8 CPATH="$work/include" \
		OPENSSL_PREFIX="$tools" PKG_CONFIG_LIBDIR="$work/no-libraries" as-rhel8 make "$1" </dev/null 2>&1 |
		tee "$work/said" || fail "make $1 fails"
	for pattern in "${@:2}"; do grep -qE -- "$pattern" "$work/said" || fail "make $1 does not say \"$pattern\""; done
}

user_makes demo '^Building' '^All checks passed'
user_makes check ' ok +sim ' ' ok .*/'{readme,python,cxx,fortran,paxctl,pool_handover}_test.sh \
	'^Missing .* libconfuse jansson .*criterion'
read -r passed _ failed _ skipped _ < <(grep -E '^[0-9]+ passed' "$work/said" | tail -n 1)
total=$((passed + failed + skipped))
grep -q "^ *$total/$total " "$work/said" || fail 'the totals do not add up to the number of tests'
exit $bad
