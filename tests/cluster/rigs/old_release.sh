# SPDX-License-Identifier: Apache-2.0
#
# The fixture of tests that need the programs of an earlier release. It builds paxshmd and paxctl of $old_release (by
# default the previous release) from this repository's history, into "$old/build".
# shellcheck shell=sh disable=SC2034

. tests/common.sh
: "${old_release:=$previous_release}"
old=$BUILD/$old_release
old_commit=$(release_commit "$old_release") || exit 1

# build_old TARGET...: makes the targets in $old. It takes a lock, because two tests may do so at once.
build_old() {
	[ "$first_argument" = inside ] || (
		flock 9
		[ -d "$old" ] || { mkdir -p "$old.new" && git archive "$old_commit" | tar -x -C "$old.new" && mv "$old.new" "$old"; } &&
			env -u MAKEFLAGS -u MAKELEVEL -u BUILD -u CFLAGS -u WERROR make -s -C "$old" -j2 CFLAGS='-O0 -w' "$@" >"$old.log" 2>&1
	) 9>"$old.lock" || { cat "$old.log" && exit 1; }
}

[ "$first_argument" = inside ] || git cat-file -e "$old_commit:Makefile" 2>/dev/null ||
	skip "an earlier release (commit $old_commit is not in this copy of the repository)"
build_old build/paxshmd build/paxctl
