#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# devices.sh: sets up the virtual machine of vm.sh. It creates the RDMA devices rxe1, rxe2 ... on the interfaces r1, r2
# ..., with the addresses that paxcluster --netns gives its hosts. The other end of rN is portN of a bridge in the
# network namespace `rdma`, where tests can cut host N off.
set -eu

mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
mkdir -p /dev/pts /dev/shm /dev/char # libibverbs may wait for udev to create a device in /dev/char
mount -t devpts pts /dev/pts
for at in /dev/shm /tmp /run; do mount -t tmpfs tmp $at; done
for module in crc32_generic crc32c_generic veth bridge ib_uverbs rdma_rxe; do modprobe $module; done

# rdma_rxe works only in the initial network namespace (Linux 6.1), which would route packets between its own addresses
# through lo. These settings, and rules ahead of the table `local`, make packets from 10.77.0.N leave through rN.
for of in all default; do
	for value in accept_local=1 rp_filter=0 arp_ignore=1 arp_announce=2; do
		echo ${value#*=} >/proc/sys/net/ipv4/conf/$of/${value%=*}
	done
done

all=$(seq "$HOSTS")
hardware() { echo "02:00:00:00:00:0$1"; }

# Prints static ARP entries. On real hosts, TCP over the same interface has resolved the peer's hardware address before
# a queue pair connects; here TCP has its own network.
neighbours() {
	for other in $all; do
		[ "$1" = "$other" ] || echo "neighbour replace 10.77.0.$other lladdr $(hardware "$other") dev r$1 nud permanent"
	done
}

# One `ip -batch` runs all commands, because starting a process is slow in this machine.
{
	cat <<-END
		link set lo up
		netns add rdma
		rule add pref 200 lookup local
		rule del pref 0
	END
	for n in $all; do
		cat <<-END
			link add r$n address $(hardware "$n") type veth peer name port$n netns rdma
			link set r$n up
			address add 10.77.0.$n/24 dev r$n
			route add local 10.77.0.$n dev r$n table 10$n
			route add 10.77.0.0/24 dev r$n table 10$n
			rule add pref 100 iif lo from 10.77.0.$n lookup 10$n
		END
		neighbours "$n"
	done
} >/tmp/network
ip -batch /tmp/network
{
	echo 'link add bridge0 up type bridge'
	for n in $all; do echo "link set port$n master bridge0 up"; done
} | ip -n rdma -batch -
for n in $all; do rdma link add rxe"$n" type rxe netdev r"$n"; done
until [ "$(ip -n rdma -details link show master bridge0 | grep -c 'state forwarding')" = "$HOSTS" ]; do sleep 0.2; done
