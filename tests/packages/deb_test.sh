#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests the Debian packages: they pass lintian, contain all files of make install, run the first example, and leave
# nothing when purged. service_test.sh tests their service.
set -u

. tests/packages/machine.sh

step 'lintian' lintian --fail-on error,warning "$BUILD"/deb/*.changes
step 'the packages are installed' in_machine sh -c 'dpkg -i $(ls /var/dist/*.deb | grep -v dbgsym)'
! in_machine systemctl -q is-enabled paxshmd && ! in_machine systemctl -q is-active paxshmd || fail 'a service without a configuration is started'
has_all_files "/usr/lib/$(dpkg-architecture -q DEB_HOST_MULTIARCH)"
example_runs /usr 4 :
python_runs

step 'the packages are purged' in_machine dpkg --purge python3-paxshm paxshm-tools paxshmd libpaxshm-dev libpaxshm0
left=$(find "$work/usr/changes" "$work/usr/units" ! -type d -path '*pax*' -printf '%P\n' | grep pax)
[ -z "$left" ] || fail "left after a purge: $left"
exit $bad
