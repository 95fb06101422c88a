# SPDX-License-Identifier: Apache-2.0
#
# Starts a cluster with a key on the machines of hosts.sh.
# shellcheck shell=sh disable=SC2154

. tests/cluster/rigs/hosts.sh
config=/etc/paxshm/paxshmd.conf

# start_site OBSERVER...: starts the voters apple, banana and cherry and the observers, with ids from 1, and waits until
# all serve. $settings has more lines for the configuration.
start_site() {
	printf '%s\n' 'cluster = "site"' 'default_space = shared' "${settings:-}" >"$work/conf"
	paxshmd --create-key "$work/key" >/dev/null || exit 1
	n=0
	for name in apple banana cherry "$@"; do
		n=$((n + 1))
		[ $n -le 3 ] && role=voter || role=observer
		echo "host \"$name\" { id = $n address = \"10.0.0.$n:7411\" role = $role }" >>"$work/conf"
		add_host "$name" 10.0.0.$n
	done
	for name in $hosts; do
		cp "$work/conf" "$work/$name/$config"
		cp -p "$work/key" "$work/$name/etc/paxshm/key"
		case $name in apple | banana | cherry) first=--bootstrap ;; *) first= ;; esac
		start "$name" paxshmd --config $config $first
	done
	for name in $hosts; do
		until_true "$name serves" on "$name" paxctl status --settled
	done
}
