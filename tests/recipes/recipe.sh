# SPDX-License-Identifier: Apache-2.0
#
# Read by the tests of docs/recipes.md, each of which runs what stands there: on three hosts, in namespaces where every
# port is free, because their network has nothing but loopback.
# shellcheck shell=sh

. tests/common.sh
case ${1:-} in
'')
	may_unshare recipes -mnu || exit 0
	unshare_as_root -mnu "$0" alone
	exit
	;;
alone)
	hostname localhost
	ip link set lo up
	ip address add 127.0.0.2/8 dev lo # resolvers find no address for a machine that has only 127.0.0.1
	output=/tmp/paxshm-$(id -u) # of programs that are started on first use
	mkdir -p "$output"
	mount -t tmpfs -o mode=700 tmpfs "$output"
	exec "$BUILD/paxcluster" run -- "$0" inside
	;;
esac

. tests/recipes/shown.sh
. tests/cluster/rigs/expect.sh
PATH=$work:$PATH
