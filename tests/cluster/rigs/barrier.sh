# SPDX-License-Identifier: Apache-2.0
#
# The barrier of barrier.h, for scripts that have sourced tests/common.sh.
# shellcheck shell=sh

# barrier [SOCKET...]: waits until none of these hosts has a command in flight and all have applied the same slot; the
# test fails if they never do. The default is every host of paxcluster. PAXSHM_SPACE selects the space.
barrier() {
	if [ $# = 0 ]; then
		for barrier_host in $(env | sed -n 's/^PAXSHM_SOCKET_\([0-9][0-9]*\)=.*/\1/p'); do
			set -- "$@" "$(printenv "PAXSHM_SOCKET_$barrier_host")"
		done
	fi
	"$BUILD/barrier" "$@" && return
	fail 'the hosts did not pass the barrier'
	return 1
}
