# SPDX-License-Identifier: Apache-2.0
# Setup for the tests that run the recipes of docs/names.md as printed. They get three hosts, in a network namespace
# that has only loopback, so that every port is free.
# shellcheck shell=sh

. tests/common.sh
case ${1:-} in
'')
	may_unshare recipes -mnu || skip_rest
	unshare_as_root -mnu "$0" alone
	exit
	;;
alone)
	hostname localhost
	ip link set lo up
	ip address add 127.0.0.2/8 dev lo # resolvers find no address for a machine that has only 127.0.0.1
	output=/tmp/paxshm-$(id -u) # where programs that start on first use write their output
	mkdir -p "$output"
	mount -t tmpfs -o mode=700 tmpfs "$output"
	exec "$BUILD/paxcluster" run -- "$0" inside
	;;
esac

. tests/recipes/shown.sh
. tests/cluster/rigs/expect.sh
PATH=$work:$PATH
