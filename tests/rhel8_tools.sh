# SPDX-License-Identifier: Apache-2.0
#
# Installs the compilers, glibc, OpenSSL and Python of RHEL 8 in the directory $tools, with the packages $more_tools.
# If micromamba cannot get them, the test is not tried, or fails with RHEL8=required.
# shellcheck shell=bash disable=SC2034,SC2086,SC2154

target=x86_64-conda-linux-gnu
glibc=$tools/$target/sysroot/lib64
compilers=$tools/bin/$target

cannot() {
	[ "${RHEL8:-}" = required ] || skip "RHEL 8's toolchain ($1)"
	echo "RHEL 8's toolchain is required, but $1"
	exit 1
}

if [ ! -e "$tools/complete" ]; then
	[ "$(uname -m)" = x86_64 ] || cannot 'the machine is no x86_64'
	command -v micromamba >/dev/null || cannot 'there is no micromamba'
	rm -rf "$tools" && mkdir -p "${tools%/*}"
	micromamba create -y -q -p "$tools" -c conda-forge {gcc,gxx,gfortran}_linux-64=8.5 sysroot_linux-64=2.28 openssl=1.1.1 \
		python=3.6 libxcrypt ${more_tools:-} >"$tools.log" 2>&1 ||
		cannot "micromamba has failed: $(tail -n 3 "$tools.log" | tr '\n' ' ')"
	touch "$tools/complete"
fi
