# SPDX-License-Identifier: Apache-2.0
#
# Read by the tests of docs/recipes.md, each of which runs what stands there: on three hosts, in namespaces where every
# port is free, because their network has nothing but loopback.
# shellcheck shell=sh

BUILD=$(realpath "${BUILD:-build}")
export BUILD
case ${1:-} in
'')
	[ "$(id -u)" = 0 ] && alone='unshare -mnu' || alone='unshare -rmnu'
	if ! $alone true 2>/dev/null; then
		echo "not tried: recipes ($alone is not allowed here)"
		exit 0
	fi
	exec $alone "$0" alone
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
. tests/cluster/expect.sh
PATH=$work:$PATH

# needs WHAT PROGRAM...: the test ends here where one of them is missing.
needs() {
	what=$1
	shift
	for program in "$@"; do
		command -v "$program" >/dev/null && continue
		echo "not tried: $what (there is no $program here)"
		exit 0
	done
}
