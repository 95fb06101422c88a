#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# Runs the README's first two commands as on a login node of RHEL 8: in a fresh clone of HEAD, as an ordinary user, with
# that system's compilers, make and Python, behind the filter for its kernel, and without any optional library. make
# must refuse that C compiler. The user then activates the environment that make advises, which has GCC 16 only for C.
set -u -o pipefail
. tests/common.sh
git rev-parse --git-dir >/dev/null 2>&1 || skip 'a fresh clone (this is not a git repository)'

# All files are in $work, because the user may have no access to the repository.
make_work
tools=$work/toolchain more_tools=make=4.2.1
gcc16=$work/gcc16 more_for_gcc16=openssl
. tests/rhel8_tools.sh

mkdir "$work/bin" "$work/home" "$work/no-libraries"
for tool in cc gcc c++ g++ gfortran ar objcopy; do ln -s "$compilers-$tool" "$work/bin/$tool"; done
ln -s "$tools"/bin/{make,python3,python3-config} "$work/bin"
cp "$BUILD/as-rhel8" "$work/bin" || exit 1
git clone -q --no-hardlinks . "$work/home/paxshm" && cd "$work/home/paxshm" || exit 1

become=()
if [ "$(id -u)" = 0 ]; then
	chmod -R a+rX "$work" && chown -R nobody: "$work/home" || exit 1
	become=(setpriv --reuid nobody --regid "$(id -g nobody)" --clear-groups)
fi

path=$work/bin:/usr/bin:/bin
as_user() {
	"${become[@]}" env -i HOME="$work/home" PATH="$path" LANG=C.UTF-8 PKG_CONFIG_LIBDIR="$work/no-libraries" \
		as-rhel8 "$@" </dev/null 2>&1 | tee "$work/said"
}

# user_makes GOAL PATTERN...: make must succeed, and print a line for each pattern.
user_makes() {
	as_user make "$1" || fail "make $1 fails"
	for pattern in "${@:2}"; do grep -qE -- "$pattern" "$work/said" || fail "make $1 does not say \"$pattern\""; done
}

! as_user make demo || fail 'make demo accepts gcc 8.5'
[ "$(grep -c 'conda create .* gcc=16 binutils sysroot_linux-64=2.28 openssl$' "$work/said")" = 1 ] ||
	fail 'make demo does not advise, once, the packages that this test has installed'

path=$gcc16/bin:$path
user_makes demo '^Building' '^All checks passed'
user_makes check ' ok .*/'{readme,python,cxx,fortran,files,each,pool}_test.sh \
	'^Missing .* libconfuse jansson .*criterion'
read -r passed _ failed _ skipped _ < <(grep -E '^[0-9]+ passed' "$work/said" | tail -n 1)
total=$((passed + failed + skipped))
grep -q "^ *$total/$total " "$work/said" || fail 'the totals do not add up to the number of tests'
exit $bad
