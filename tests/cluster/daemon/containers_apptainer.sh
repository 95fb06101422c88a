#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Runs the checks of containers.sh in Apptainer, as an ordinary user. The image is empty but for the host's /usr.
# shellcheck disable=SC2086,SC2119,SC2154
set -u

. tests/common.sh
. tests/cluster/daemon/containers.sh
needs Apptainer apptainer
[ "${1:-}" = inside ] || run_as_user
. tests/cluster/rigs/expect.sh

for folder in usr etc tmp proc sys dev var/tmp; do
	mkdir -p "image/$folder"
done
for folder in bin sbin lib lib64; do
	ln -s "usr/$folder" "image/$folder"
done
ln -s "${PAXSHM_SOCKET##*/}" "${PAXSHM_SOCKET%/*}/agent.sock" 2>/dev/null

# As paxshm(7) advises, the socket's directory is bound to /run/paxshm, and PAXSHM_SOCKET is not set.
apptainer="env -u PAXSHM_SOCKET apptainer --silent exec --bind /usr:/usr:ro,$work,$BUILD,${PAXSHM_SOCKET%/*}:/run/paxshm
	--env PATH=$BUILD:/usr/bin --pwd $work"

for options in --pid '--pid --no-init' --containall --fakeroot '--fakeroot --pid'; do
	if $apptainer $options image true 2>err; then
		check_container "apptainer $options" $apptainer $options image
		echo "tried: $(apptainer --version) $options"
	else
		not_tried "apptainer $options ($(tail -n 1 err))"
	fi
done

exit $bad
