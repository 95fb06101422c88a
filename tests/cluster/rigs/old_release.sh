# SPDX-License-Identifier: Apache-2.0
#
# The fixture of tests that run an earlier release beside this version. It builds $old_programs of $old_release (by
# default the previous release) from this repository's history, into "$old/build".
# shellcheck shell=sh disable=SC2034

. tests/common.sh
: "${old_release:=$previous_release}" "${old_programs:=build/paxshmd build/paxctl}"
old=$BUILD/$old_release
old_commit=$(release_commit "$old_release") || exit 1

build_old() {
	[ ! -x "$old/${old_programs##* }" ] || return 0
	rm -rf "$old" && mkdir -p "$old" && git archive "$old_commit" | tar -x -C "$old" || return 1
	# shellcheck disable=SC2086
	env -u MAKEFLAGS -u MAKELEVEL -u BUILD -u CFLAGS -u WERROR make -s -C "$old" -j2 CFLAGS='-O0 -w' $old_programs \
		>"$old/said" 2>&1 && return 0
	cat "$old/said"
	return 1
}

if [ "${1:-}" != inside ]; then
	git cat-file -e "$old_commit:Makefile" 2>/dev/null ||
		skip "hosts of an earlier version (commit $old_commit is not in this copy of the repository)"
	exec 9>"$old.lock" && flock 9 && build_old || exit 1 # lock, because two tests may build it at once
	exec 9>&-
fi
