# SPDX-License-Identifier: Apache-2.0
# Helpers for the tests of the language bindings. Those tests run on a cluster of three hosts, and build their programs
# against an installation, as users do.
# shellcheck shell=sh disable=SC2154

. tests/common.sh
needs 'programs that are built against an installation' pkg-config
[ "${1:-}" = inside ] || exec "$BUILD/paxcluster" run -- "$0" inside

make -s install-files BUILD="$BUILD" PREFIX="$PAXCLUSTER_DIR/usr" DESTDIR= || exit 1
export PKG_CONFIG_PATH="$PAXCLUSTER_DIR/usr/lib/pkgconfig" LD_LIBRARY_PATH="$PAXCLUSTER_DIR/usr/lib"
. tests/recipes/shown.sh
. tests/cluster/rigs/expect.sh
flags=$(pkg-config --cflags --libs paxshm)

# has_python WHAT: succeeds if $PYTHON and the package of `make python` exist. Otherwise it reports WHAT as not tried.
has_python() {
	export PYTHON="${PYTHON:-python3}" PYTHONPATH="$BUILD/python" PYTHONDONTWRITEBYTECODE=1
	has_programs "$1" "$PYTHON" || return 1
	[ -d "$PYTHONPATH" ] && return 0
	not_tried "$1 (make python has not run)"
	return 1
}

# waits_for_lock [--file] KEY COMMAND...: the command on host 2 must queue for KEY while host 1 holds it, and then
# succeed.
waits_for_lock() {
	held_as=
	if [ "$1" = --file ]; then held_as=$1 && shift; fi
	held_key=$1
	shift
	hold held paxctl lock ${held_as:+--file} "$held_key"
	PAXSHM_SOCKET=$two "$@" >waiter.out 2>&1 &
	waiter=$!
	until_true "$* waits for $held_key" \
		sh -c 'paxctl why $1 "$0" | grep -q "waits  *host host2"' "$held_key" "$held_as"
	let_go held
	wait $waiter || fail "$*: $(cat waiter.out)"
}

# waits_for_other_job FILE PROGRAM: with nothing set, the program must queue for FILE while another job holds it. It
# runs both alone and under paxctl job.
waits_for_other_job() (
	unset PAXSHM_SOCKET PAXSHM_CLUSTER
	hold held paxctl job -- paxctl lock --file "$1"
	for prefix in env 'paxctl job --'; do
		$prefix "$2" >>waiter.out 2>&1 &
		set -- "$@" $!
		until_true "$prefix $2 waits for $1" \
			sh -c '[ "$(paxctl why --file "$0" | grep -c "waits  *host")" = "$1" ]' "$1" $(($# - 2))
	done
	let_go held
	wait "$3" && wait "$4" || fail "$2: $(cat waiter.out)"
	exit "$bad"
)

# joins_a_pool PROGRAM: `PROGRAM POOL KEY` and its child must use that pool instead of the test's cluster.
joins_a_pool() {
	pool_key=/scratch/projects/climate/ensemble-0042/member-017/restart/atmosphere.nc
	paxctl serve --interface lo "$work/pool" 2>server.out &
	server=$!
	until_true 'the server starts' grep -q serving server.out
	status "$1" 0 env PAXSHM_JOB_INTERFACE=lo "$1" "$work/pool" "$pool_key"
	says "$1" '^cluster  *serve-pool-'
	says "$1" "$pool_key"
	kill $server && wait $server
	status "$1 with a wrong name" 1 "$1" a/b "$pool_key"
	says "$1 with a wrong name" '^paxshm: .*a word such as mine'
}

# shares_out_pieces PROGRAM: workers on two hosts print 0 to 9, each once. A later one finds nothing to do.
shares_out_pieces() {
	PAXSHM_SOCKET=$two timeout 60 "$1" >pieces.far 2>&1 &
	timeout 60 "$1" >pieces.near 2>&1
	wait $!
	timeout 60 "$1" >>pieces.near 2>&1
	[ "$(cut -d ' ' -f 1 pieces.near pieces.far | sort | xargs)" = '0 1 2 3 4 5 6 7 8 9' ] ||
		fail "$1: $(cat pieces.near pieces.far)"
}

# hands_out_tickets PROGRAM: a server on host 1 must answer two clients on host 2. The first starts before the server.
hands_out_tickets() {
	PAXSHM_SOCKET=$two timeout 60 "$1" >tickets.out 2>&1 &
	client=$!
	"$1" serve &
	server=$!
	wait $client
	PAXSHM_SOCKET=$two timeout 60 "$1" >>tickets.out 2>&1
	kill $server
	wait $server 2>/dev/null
	[ "$(xargs <tickets.out)" = '1 2' ] || fail "$1: $(cat tickets.out)"
}
