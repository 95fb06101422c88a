#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# released_test.sh [PATTERN...]: runs a release's own tests, unchanged, against this build. They come from $old_release,
# by default the previous release. The patterns match below its directory tests; the default is the tests of Python and
# of paxctl's options and exit codes. Only the cases in the file "excluded" may fail.
set -u

. tests/common.sh
: "${old_release:=$previous_release}"
excluded=$top/tests/released/excluded
[ $# != 0 ] || set -- 'python/*_test.py' 'cluster/tools/paxctl*_test.sh' cluster/tools/check_test.sh \
	cluster/locks/script_lock_test.sh cluster/names/names_test.sh cluster/names/ensure_test.sh cluster/names/exec_test.sh

if [ -z "${RELEASED_TREE:-}" ]; then
	commit=$(release_commit "$old_release") || exit 1
	git cat-file -e "$commit:tests" 2>/dev/null || skip "the tests of a release (this copy lacks commit $commit)"
	make_work
	# The examples are those of the release's manual. Only the list of JSON fields is current, because it may grow.
	git archive "$commit" tests docs | tar -x -C "$work" && cp docs/paxctl-json.7 "$work/docs" || exit 1
	ln -s "$top/lib" "$top/tools" "$work" && mkdir "$work/bin" || exit 1
	# A test that installs paxshm must install this version. Its settings must not make the shared build outdated.
	printf '#!/bin/sh\nexec "%s" "$@" -C "%s" BUILD="%s" -o "%s/flags"\n' "$(command -v make)" "$top" "$BUILD" "$BUILD" \
		>"$work/bin/make" && chmod +x "$work/bin/make"
	# The counts of system calls depend on the hidden files in /tmp. Tests leave them out if strace fails.
	may_unshare 'the counts of system calls' --mount || ln -s /bin/false "$work/bin/strace"
	# ls fails if an exclusion or a pattern names no file.
	awk -v release="$old_release" '$1 == release { print $2 }' "$excluded" | env -C "$work/tests" xargs ls >/dev/null &&
		tests=$(env -C "$work/tests" sh -c "ls $*") || exit 1
	echo "$tests" | sed "s|^|TEST_TIMEOUT=900 $0 |" | RELEASED_TREE=$work TEST_JOBS=4 xargs -d '\n' tests/run
	exit
fi

cd "$RELEASED_TREE" && log=$(mktemp -p "$PWD") && PATH=$PWD/bin:$PATH || exit 1
trap : TERM # so that the output of a test that hangs is printed
case $1 in
*.py) with_own_tmp tests/python/python_test.sh -v "$(basename "$1" .py)" ;;
*) "tests/$1" ;;
esac >"$log" 2>&1
awk -v rc=$? -v release="$old_release" -v test="$1" '
	NR == FNR { if ($1 == release && $2 == test && sub(/^[^ ]+ +[^ ]+ +/, "") && sub(/ +# .+/, "")) cases[$0]; next }
	{
		line = $0
		failed = sub(/^(FAILED|FAIL|ERROR): /, "", line)
		is_excluded = 0
		for (name in cases) if (index(line, name " ") == 1 || index(line, name ":") == 1) is_excluded = cases[name] = 1
		if (failed && is_excluded) excused++; else failures += failed
		print (failed && is_excluded ? "excluded: " line : $0)
		is_skipped = $0 == "the rest is skipped"
	}
	END {
		for (name in cases) if (!cases[name] && !is_skipped) { print "FAILED: the exclusion matches no case: " name; exit 1 }
		exit rc != 0 && (rc != 1 || failures || !excused)
	}' "$excluded" "$log"
