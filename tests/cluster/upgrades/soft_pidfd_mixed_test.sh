#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The agent of 0.8.0 refuses a soft pidfd, which paxctl sends from a container whose seccomp profile lacks pidfd_open.
set -u

old_release=0.8.0
. tests/cluster/rigs/old_release.sh
export PAXSHMD="$old/build/paxshmd"
in_cluster -n 1

status 'lock holds its lock' 7 as-rhel8 paxctl lock key -- sh -c 'paxctl lock -n key -- true || exit 7'
status 'run has its name' 0 as-rhel8 paxctl run name -- paxctl lookup name
for command in lock register; do
	status "$command --pid" 69 as-rhel8 paxctl $command --pid $$ key
	says "$command --pid" 'old'
done
exit $bad
