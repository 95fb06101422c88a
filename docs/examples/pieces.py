# SPDX-License-Identifier: Apache-2.0
"""One process sets a counter, and the others share ten pieces of work.

A pool keeps its counters, so set the counter before each run, and use different keys for runs that overlap.

$ paxctl job -- sh -c 'python3 pieces.py start
>     python3 pieces.py >a & python3 pieces.py >b; wait'
$ sort a b | xargs
0 1 2 3 4 5 6 7 8 9
"""

import sys
import paxshm

pieces = paxshm.Counter("next")
if sys.argv[1:]:
    pieces.set(0)
else:
    for piece in pieces:
        if piece >= 10:
            break
        print(piece)
