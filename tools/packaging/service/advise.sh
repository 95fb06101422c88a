# SPDX-License-Identifier: Apache-2.0
# What an earlier installation as root has left, and a package must not change.
if [ -e /usr/local/lib/systemd/system/paxshmd.service ]; then
	echo 'paxshmd: the installation in /usr/local hides this package. If it has another protocol, do this on all hosts' \
		'together. Run "make uninstall" in its source directory, then:' \
		'systemctl reenable paxshmd && systemctl restart paxshmd' >&2
fi
if grep -sqE '^[[:space:]]*(key|state|socket)[[:space:]]*=' /etc/paxshm/paxshmd.conf; then
	echo 'paxshmd: the service runs as the account paxshm, which must own the key, the state directory and the directory' \
		'of the socket that /etc/paxshm/paxshmd.conf names. It takes over only those at the default paths.' >&2
fi
