# SPDX-License-Identifier: Apache-2.0
#
# The fixture of tests that need whole machines: hosts on a private network, each with its own name, /etc, /run and
# /var/lib. They exist only in namespaces, which always end with the test. The test ends with `exit $bad`.
# shellcheck shell=sh disable=SC2034,SC2154

. tests/common.sh
needs 'hosts on a private network' ip
in_namespaces 'hosts with files of their own' -mnp --fork --kill-child --mount-proc

hosts=
PATH=$work/bin:$BUILD:$PATH
export PATH
unset PAXSHM_SOCKET
mkdir "$work/bin"
ip link add bridge type bridge && ip link set bridge up || exit 1

after_timeout() {
	for log in "$work"/*/log; do echo "$log:" && tail -n 20 "$log"; done
	exit 1
}

on() {
	pid=$(cat "$work/$1/pid")
	shift
	nsenter -t "$pid" -m -n -u -- "$@"
}

# add_host NAME ADDRESS: creates the host's namespaces, and connects the host to the bridge.
add_host() {
	mkdir -p "$work/$1/etc/paxshm"
	for file in passwd group nsswitch.conf ld.so.cache ssl; do
		cp -rL "/etc/$file" "$work/$1/etc" 2>/dev/null
	done
	sed -i "s|^\(root:.*:\)[^:]*:|\1$HOME:|" "$work/$1/etc/passwd" # pools compare HOME with the account's home
	# shellcheck disable=SC2016
	unshare -mnu sh -c '
		hostname "$1" && mount --bind "$work/$1/etc" /etc && mount -t tmpfs run /run && mount -t tmpfs -o size=1m lib /var/lib || exit 1
		echo $$ >"$work/$1/pid.new" && mv "$work/$1/pid.new" "$work/$1/pid"
		exec sleep infinity' sh "$1" &
	until_true "$1 begins" [ -e "$work/$1/pid" ]
	ip link add "$1" type veth peer name eth0 netns "$(cat "$work/$1/pid")" && ip link set "$1" master bridge up
	on "$1" ip link set lo up
	on "$1" ip address add "$2/24" dev eth0
	on "$1" ip link set eth0 up
	hosts="$hosts $1"
}

# start HOST COMMAND…: starts the host's paxshmd in the background, and saves the keeper's pid.
start() {
	started=$1
	shift
	# nsenter executes the command without a fork, so $! is the keeper's pid.
	nsenter -t "$(cat "$work/$started/pid")" -m -n -u -- "$@" 2>>"$work/$started/log" &
	echo $! >"$work/$started/keeper"
}

# cut_power HOST...: kills each host's paxshmd, and waits until its port is closed. The kernel closes the sockets of an
# io_uring some time after its process has exited.
cut_power() {
	for cut; do kill -9 "$(cat "$work/$cut/keeper")"; done
	for cut; do until_true "$cut closes its port" has_no_port "$cut"; done
}
has_no_port() { [ -z "$(on "$1" ss -Hltn)" ]; }

# Stand-ins for systemctl and scp, so that tests can run the manuals' commands as printed.
sed -n 's|^ExecStart=@SBINDIR@/||p' tools/paxshmd/paxshmd.service.in >"$work/unit"
echo '#!/bin/sh' >"$work/bin/systemctl"
cat >>"$work/bin/systemctl" <<'END'
# Starts, stops and reloads the calling host's paxshmd as the unit would, but without systemd.
here=$work/$(hostname)
stop_unit() {
	kill "$(cat "$here/keeper")"
	while kill -0 "$(cat "$here/keeper")" 2>/dev/null; do sleep 0.02; done
}
start_unit() {
	touch "$here/log"
	serves=$(grep -c event=agent.serves "$here/log")
	# shellcheck source=/dev/null
	[ ! -e /etc/default/paxshmd ] || . /etc/default/paxshmd
	eval "exec $(cat "$work/unit")" 2>>"$here/log" >/dev/null </dev/null &
	echo $! >"$here/keeper"
	while [ "$(grep -c event=agent.serves "$here/log")" = "$serves" ]; do sleep 0.02; done # as with Type=notify
}
case $* in
'reload paxshmd') kill -HUP "$(cat "$here/keeper")" ;;
'start paxshmd' | 'enable --now paxshmd') start_unit ;;
'stop paxshmd') stop_unit ;;
'restart paxshmd') stop_unit && start_unit ;;
*) exit 1 ;;
esac
END
# shellcheck disable=SC2016
printf '%s\n' '#!/bin/sh' 'to=${3#root@}' '[ "$1" = -p ] && cp -p "$2" "$work/${to%%:*}/${to#*:/}"' >"$work/bin/scp"
chmod +x "$work"/bin/*

. "$top/tests/recipes/shown.sh"

# printed FILE BEGIN END: prints the code examples of a manual page that are between a line with BEGIN and the next line
# with END.
printed() {
	awk -v begin="$2" -v end="$3" 'index($0, begin) { on = 1; next } on && (index($0, end) || /^\.SH/) { exit }
		/^\.nf/ { code = 1; next } /^\.fi/ { code = 0 } on && code { gsub(/\\-/, "-"); print }' "$top/$1"
}

# sealed_links HOST NUMBER: succeeds if the host has that many encrypted links, and no unencrypted one.
sealed_links() {
	on "$1" paxctl status --json | awk -v wanted="$2" '
		/"linked": true/ { linked++ }
		/"sealed": true/ { sealed++ }
		END { exit !(sealed == wanted && linked == wanted + 1) } # it is linked with itself'
}
