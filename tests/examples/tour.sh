# SPDX-License-Identifier: Apache-2.0
# One use of each common command of paxctl. Tests run it with `sh -e`, under `paxctl job`.
# shellcheck shell=sh
paxctl lock --file log.txt -- sh -c 'echo hello >>log.txt'    # like flock(1), for all nodes
paxctl lock -s --file log.txt -- cat log.txt                  # shared: many readers at once
paxctl lock -j 4 gpu -- printenv PAXSHM_PERMIT                # at most four at a time, numbered 0 to 3
paxctl once cache.done -- mkdir cache                         # one caller does it, and the others wait
paxctl lock report -- paxctl why report                       # who holds a lock, and who waits
paxctl call where hello -- paxctl recv -- uname -n            # asks a service; starts it if no node runs it
paxctl lookup where                                           # on which node it runs
