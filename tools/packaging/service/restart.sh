# SPDX-License-Identifier: Apache-2.0
# Restarts a running service after an upgrade, which keeps its sessions and locks. With another protocol, that would cut
# this host off from the others until they follow. account.conf puts the protocol into the keeper's environment.
# $invoke is systemctl, or the distribution's wrapper of it.
# shellcheck shell=sh disable=SC2154
if [ -d /run/systemd/system ] && systemctl --quiet is-active paxshmd.service; then
	keeper=$(systemctl show --property MainPID --value paxshmd.service)
	if ! grep -sqi '^[^#]*default_space' /etc/paxshm/paxshmd.conf; then
		echo 'paxshmd: the service was not restarted, and refuses new programs. This release starts only if' \
			'/etc/paxshm/paxshmd.conf chooses default_space. Upgrade all hosts, add' \
			'"default_space = shared" on each, then run on all of them together: systemctl restart paxshmd' >&2
	elif grep -sqzx PAXSHMD_PROTOCOL=@PROTOCOL@ "/proc/$keeper/environ"; then
		"$invoke" try-restart paxshmd.service || :
	else
		echo 'paxshmd: the running service may have another protocol than this release, so it was not restarted. It' \
			'then refuses new programs. Upgrade all hosts, then run on all of them together: systemctl restart paxshmd' >&2
	fi
fi
