#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The C++ headers are clean under strict warnings, the programs of docs/cxx.md work as printed, and the tests pass.
# shellcheck disable=SC2086
. tests/examples/installed.sh
page=docs/cxx.md
CXX=${CXX:-g++}
needs C++ "${CXX%% *}" c++
strict='-Wall -Wextra -Wshadow -Wpedantic -Wconversion -Wsign-conversion -Wold-style-cast -Werror -pthread'
# mutex.cpp uses std::filesystem, which GCC 8 keeps in a library of its own.
[ "$($CXX -dumpversion | cut -d . -f 1)" != 8 ] || flags="$flags -lstdc++fs"

for file in count.cpp 'Build and run'; do recipe "$file"; done
cp "$top"/docs/examples/*.cpp .
status 'the first program' 0 env -u PAXSHM_SOCKET -u PAXSHM_CLUSTER sh -e 'Build and run'
[ "$(cat count.txt)" = 3 ] || fail "three programs counted to $(cat count.txt)"
waits_for_lock "$(pwd -P)/count.txt" ./count
waits_for_other_job count.txt ./count || bad=1

for program in store.cpp move.cpp device.cpp pieces.cpp serial.cpp tickets.cpp "$top/tests/cxx/mutex.cpp" \
	"$top/tests/cxx/join.cpp" "$top/tests/cxx/wait.cpp" "$top/tests/cxx/each.cpp"; do
	status "$program" 0 $CXX -std=c++17 $strict "$program" -o "$(basename "$program" .cpp)" $flags
done
if has_programs 'C++ with clang' clang++; then
	status clang++ 0 clang++ -std=c++17 $strict -fsyntax-only $(pkg-config --cflags paxshm) \
		"$top/tests/cxx/mutex.cpp" "$top/tests/cxx/each.cpp"
fi

status move.cpp 0 ./move
says move.cpp '^writing with token [1-9]'
status store.cpp 0 ./store
says store.cpp '^writing with token [1-9]'
status 'store.cpp without an agent' 1 env PAXSHM_SOCKET="$work/none" ./store
says 'store.cpp without an agent' "^paxshm: .*$work/none"
status device.cpp 0 ./device
says device.cpp '^using device 0$'
shares_out_pieces ./pieces
status each.cpp 0 timeout 100 ./each
[ "$(./serial) $(./serial)" = '1 2' ] || fail 'serial.cpp does not count from 1'
hands_out_tickets ./tickets
joins_a_pool ./join
status 'join after the first lock' 1 ./join pool key late
says 'join after the first lock' 'call join\(\) earlier'

status wait.cpp 0 env -C "$top" tests/cluster/spaces/spaces_wait_test.sh "$work/wait"
sed -n '/^not tried: /p' out
status mutex.cpp 0 timeout 100 ./mutex
exit $bad
