#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# Runs in the guest, as root on the login node of tests/jobs/nodes. It starts the kernel's NFS server there. Then, for
# each version in $NFS, every node mounts the user's home, and the cases run, or the command $INSIDE.
#
# The server has one export of ext4 and one of XFS V4.
#
# The kernel's client shares nothing between network namespaces, so each node has a superblock and caches of its own.
# shellcheck disable=SC2016
set -eu
export=/run/export

# Version 3 needs rpcbind and statd on each host. The hosts share /run, so these daemons get one of their own, and
# their callers find them on the loopback interface.
daemons='mount -t tmpfs state /var/lib/nfs && mkdir /var/lib/nfs/{sm,sm.bak} && touch /var/lib/nfs/{etab,rmtab} &&
	unshare --mount sh -c "mount -t tmpfs run /run && rpcbind && rpc.statd --no-notify"'

everywhere() {
	for n in 1 2 3; do on-node $n "$@"; done
	"$@"
}

everywhere bash -c "$daemons"

mkfs.ext4 -q /dev/ram0
mkdir $export && mount /dev/ram0 $export && chown --reference="$NODES_HOME" $export
# Create an XFS V4, which has no change counter, so that even NFS 4.2 must rely on time stamps.
mkfs.xfs -q -m crc=0 -K /dev/ram1 >/dev/null
mkdir $export/xfs && mount /dev/ram1 $export/xfs
mount -t nfsd nfsd /proc/fs/nfsd
exportfs -i -o fsid=root,crossmnt,rw,no_subtree_check,no_root_squash "10.77.0.0/24:$export"
exportfs -i -o fsid=1,rw,no_subtree_check,no_root_squash "10.77.0.0/24:$export/xfs"
rpc.mountd
rpc.nfsd --grace-time 10

cp -a "$INSTALLED" $export/.local
rm /run/nodes/bin/{paxctl,paxshmd} # the user has only what is in the home

status=0
for version in $NFS; do
	echo "NFS $version"
	[ "$version" = 3 ] && source=login:$export || source=login:/
	everywhere mount -t nfs -o "vers=$version" $source "$NODES_HOME"
	everywhere mount --make-shared "$NODES_HOME" # as systemd does; a private mount looks like a container's
	# Wait for the end of the server's grace period, during which a pool would turn to holder files for good.
	flock --shared "$NODES_HOME/.local/bin/paxctl" true
	if [ -n "$INSIDE" ]; then
		PATH=$PATH:$NODES_HOME/.local/bin:$OUTER_PATH bash -c "$INSIDE" || status=1
	else
		tests/nfs/cases.sh "$version" || status=1
	fi
	everywhere umount --lazy "$NODES_HOME" || [ -n "$INSIDE" ] # that command may have lost a node
done
exit $status
