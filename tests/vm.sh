# SPDX-License-Identifier: Apache-2.0
#
# Helpers for tests that boot Debian's kernel in qemu. They need neither root nor KVM. The guest has no network device.
# A test sets $subject for messages, and works in the directory $work. It calls prepare_guest, completes the directory
# "root" with a script "init", and calls boot_guest. The last line that init prints is "ended with STATUS".
#
# $BUILD-kernel keeps the kernel, a download of 70 MB the first time.
# shellcheck shell=bash disable=SC2154

PATH=$PATH:/usr/sbin:/sbin
BUILD=$(realpath "${BUILD:-build}")
kernel=$BUILD-kernel

skip_guest() {
	printf '%s\n' "not tried: $subject: $*" 'the rest is skipped'
	exit 0
}

needs_packages() { # needs_packages PROGRAM:PACKAGE...
	for tool; do
		command -v "${tool%:*}" >/dev/null || skip_guest "no ${tool%:*} (Debian: apt-get install ${tool#*:})"
	done
}

fetch_kernel() (
	rm -rf "$kernel" && mkdir "$kernel" && cd "$kernel"
	apt-get -qq download "$1" 2>apt.log || exit
	dpkg -x linux-image-*.deb . && rm linux-image-*.deb && depmod -b "$kernel" "$(ls lib/modules)" || exit
	# The kernel is decompressed here, because the emulated guest would need seconds for that.
	begin=$(LC_ALL=C grep -obUaPm 1 '\xFD7zXZ\x00' boot/vmlinuz-* | head -n 1 | cut -d : -f 1)
	tail -c +$((${begin:-0} + 1)) boot/vmlinuz-* >packed
	xz -qdc --single-stream packed >unpacked 2>/dev/null || cp boot/vmlinuz-* unpacked
	rm packed && mv unpacked vmlinux
)

# prepare_guest MODULE...: enters $work, and creates the directory "root" with busybox and these kernel modules.
prepare_guest() {
	local package version
	[ "$(uname -m)" = x86_64 ] || skip_guest 'only x86_64 is emulated'
	needs_packages qemu-system-x86_64:qemu-system-x86 busybox:busybox-static cpio:cpio depmod:kmod dpkg:dpkg apt-get:apt
	exec 9>"$BUILD/kernel.lock" && flock 9 # several guests may want the kernel at once
	if [ ! -e "$kernel/vmlinux" ]; then
		package=$(apt-cache depends linux-image-amd64 2>/dev/null | awk '/Depends: linux-image/ { print $2 }' || true)
		[ -n "$package" ] || skip_guest 'apt knows no linux-image-amd64 (apt-get update)'
		fetch_kernel "$package" || skip_guest "the kernel's package cannot be downloaded: $(tail -n 1 "$kernel/apt.log")"
	fi
	exec 9>&-
	version=$(ls "$kernel/lib/modules")

	mkdir -p "$work" && cd "$work"
	rm -rf root
	mkdir -p root/{bin,dev,proc,sys,tmp,run} "root/lib/modules/$version"
	ln -s bin root/sbin
	cp "$(command -v busybox)" root/bin
	root/bin/busybox --list | grep -vx busybox | while read -r applet; do ln -s busybox "root/bin/$applet"; done

	modprobe -d "$kernel" -S "$version" --show-depends --all "$@" | awk '/^insmod/ { print $2 }' | sort -u |
		while read -r file; do install -D -m 644 "$file" "root/${file#"$kernel"/}"; done
	cp "$kernel/lib/modules/$version"/modules.{builtin,order,builtin.modinfo} "root/lib/modules/$version"
	depmod -b "$work/root" "$version"
}

# boot_guest PATTERN QEMU-OPTION...: shows the console's lines that match, and fails unless the guest has ended with 0.
boot_guest() {
	local shown=$1
	shift
	chmod +x root/init
	(cd root && find . | cpio -o -H newc --quiet) >root.cpio
	# ERMS and address randomisation are off for speed: qemu emulates ERMS byte by byte, and translates a program
	# anew at each new address. Waits in the guest have their own timeouts; this one is for a guest that hangs.
	timeout --foreground "${TEST_TIMEOUT:-3600}" nice -n "${NICE:-5}" qemu-system-x86_64 "$@" -m 2G \
		-cpu max,la57=off,erms=off -kernel "$kernel/vmlinux" -initrd root.cpio \
		-append 'console=ttyS0 quiet panic=-1 mitigations=off tsc=reliable norandmaps' \
		-nographic -no-reboot -nic none </dev/null 2>&1 | stdbuf -oL tr -d '\r' | tee console.log |
		grep --line-buffered -E "$shown" || true
	grep -q '^ended with 0$' console.log || {
		echo "$subject: failed; the guest's whole output is in $work/console.log"
		exit 1
	}
}
