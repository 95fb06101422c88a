#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# Validates the method of paxbench nodes. Each packet takes 20 ms and the nodes' clocks differ, so each median must be
# the number of message delays that the protocol needs. The delay is so long that the machine's speed hardly counts.
set -u
delay_ms=20
. tests/bench/nodes_rig.sh

# takes ROW LEAST BELOW: checks the row's median, in delays. Its accuracy is better than 1 %.
takes() { result_has "0.99 * $2 <= rows['$1']['p50'] / ${delay_ms}000 < $3"; }

ranks_end 0 on_nodes 5 each '1 2 3 4 5' paxbench nodes --ranks 5 --save saved
cat out
cp saved/paxbench.json out
has_usual_rows
result_has direct_link
takes TCP 2 2.9
takes warm 0 0.01
takes lookup 0 0.01
takes new 3 3.9
takes lock 3 3.9
takes hand-off 1 1.9
takes all 6 16 # two to three for each node
exit "$bad"
