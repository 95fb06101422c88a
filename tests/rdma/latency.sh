#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# latency.sh: runs in the virtual machine of vm.sh. It measures the round trip of 200 bytes over an RDMA link (paxbench
# link) and with ib_send_lat, between the same two devices, in alternating rounds. Each figure is the median of the
# rounds; "at best" compares the fastest round of each, because the real machine's speed varies. The script checks no
# limit. It measures spinning only with two processors, because each side needs one.
set -eu

far_core=$(($(nproc) - 1))
rounds=$((far_core ? 15 : 1)) # one round is enough on one processor, whose clock counts instructions

# Create a separate network for TCP, with the same addresses as the RDMA devices.
ip -batch - <<END
netns add far
netns add near
link add eth0 netns far type veth peer name eth0 netns near
END
printf 'address add 10.77.0.1/24 dev eth0\nlink set eth0 up\n' | ip -n far -batch -
printf 'address add 10.77.0.2/24 dev eth0\nlink set eth0 up\n' | ip -n near -batch -

on_far() { exec ip netns exec far taskset -c "$far_core" "$@"; }
on_near() { ip netns exec near taskset -c 0 "$@"; }
until_it_listens() { until ip netns exec far netstat -ltn | grep -q ":$1 "; do sleep 0.1; done; }

# Prints twice the median of ib_send_lat, in us, because that tool reports half a round trip.
perftest() { # perftest OPTION...
	set -- ib_send_lat --gid-index=1 --size=200 --iters=2000 --port=7501 --CPU-freq "$@"
	on_far "$@" --ib-dev=rxe1 >/dev/null 2>&1 &
	until_it_listens 7501
	on_near "$@" --ib-dev=rxe2 10.77.0.1 2>/tmp/said | awk '$1 == 200 { print 2 * $5; found = 1 } END { exit !found }' || { cat /tmp/said >&2 && exit 1; }
	wait $!
}

link() {
	on_far paxbench --listen=10.77.0.1:7500 2>/dev/null &
	until_it_listens 7500
	on_near paxbench link --to=10.77.0.1:7500 --seconds=0.4 --json >/tmp/link 2>/tmp/said || { cat /tmp/said && exit 1; }
	kill $!
	wait $! 2>/dev/null || true
}

p50() { sed -n "s/.*\"metric\":\"$1\",\"unit\":\"us\",\"p50\":\([0-9.]*\),.*/\1/p" /tmp/link | grep .; }

# Appends a line: the time of ib_send_lat, then the link's time and its ratio to that, unencrypted and encrypted.
note() { # note FILE SUFFIX-OF-ROWS IB_SEND_LAT
	plain=$(p50 "rdma, plain$2")
	sealed=$(p50 "rdma, sealed$2")
	awk "BEGIN { print $3, $plain, $plain / $3, $sealed, $sealed / $3 }" >>"/tmp/$1"
}

column() { awk -v n="$2" '{ printf "%012.3f\n", $n + 1e6 }' "/tmp/$1" | sort | awk '{ print $1 - 1e6 }'; }
median() { column "$@" | sed -n "$(((rounds + 1) / 2))p"; }

least() { column "$@" | head -n 1; }

say() { # say FILE KIND COLUMN: prints one row of the results
	printf '  %-17s %8.1f %18.1f %7.2f  (%.2f to %.2f) %9.2f\n' "$1, $2" "$(median "$1" "$3")" "$(median "$1" 1)" "$(median "$1" $(($3 + 1)))" \
		"$(least "$1" $(($3 + 1)))" "$(column "$1" $(($3 + 1)) | tail -n 1)" "$(awk "BEGIN { print $(least "$1" "$3") / $(least "$1" 1) }")"
}

rm -f /tmp/asleep /tmp/spinning
for _ in $(seq "$rounds"); do
	link
	theirs=$(perftest --events)
	note asleep '' "$theirs"
	[ "$far_core" != 0 ] || continue
	theirs=$(perftest)
	note spinning ', awake' "$theirs"
done
printf '  %-17s %8s %18s %7s %25s\n' "$((far_core + 1)) CPU" 'link, us' '2 x ib_send_lat' ratio 'at best'
for how in asleep spinning; do
	[ -e /tmp/$how ] || continue
	say $how plain 2
	say $how sealed 4
done
