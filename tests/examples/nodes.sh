# SPDX-License-Identifier: Apache-2.0
# Helpers for tests that run as an ordinary user on the three Slurm nodes of tests/jobs/nodes. paxshm is installed in
# the user's home, which is the current directory. $visible may name another directory that the nodes must see. The test
# must end with `exit $bad`.
# shellcheck shell=sh disable=SC2016,SC2034

. tests/common.sh
under_slurm "$0" ${visible:+-k "$visible"}

. tests/recipes/shown.sh
make -s install-files BUILD="$BUILD" PREFIX="$NODES_HOME/usr" DESTDIR= || exit 1
cd "$NODES_HOME" && mkdir bin || exit 1

# user COMMAND...: runs the command as the user; it must succeed. The file "out" gets its output and that of its jobs.
user() {
	rm -f slurm-*.out
	as-user sh -c 'PATH=$HOME/bin:$PATH; PKG_CONFIG_PATH=$HOME/usr/lib/pkgconfig exec timeout 180 "$@"' \
		user "$@" >out 2>&1
	rc=$?
	cat slurm-*.out >>out 2>/dev/null
	[ $rc = 0 ] || fail "$*: exit $rc: $(cat out)"
}
