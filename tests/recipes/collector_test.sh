#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The collector of docs/names.md: many programs on three hosts need it at the same moment, and it is started once.
. tests/recipes/recipe.sh

needs 'a collector' python3 bash
install "$top/docs/examples/counter.py" counter
for file in count report.sh; do recipe $file; done

for n in 1 2 3 4 5 6 7 8 9; do
	eval "via \"\$PAXSHM_SOCKET_$((n % 3 + 1))\" ./report.sh $n" >"sum.$n" 2>"err.$n" &
done
wait
[ "$(cat sum.* | sort -n | tail -n 1)" = 45 ] || fail "nine reports: $(tail sum.* err.*)"

status 'it can be stopped' 0 paxctl stop collector
status 'nobody runs it' 1 paxctl lookup collector
status 'the next report starts another one' 0 ./report.sh 7
says 'the next report starts another one' '^7$'
status 'it ends' 0 paxctl stop collector

exit $bad
