#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Checks make's plan under a site's modules, whose libraries and compilers are missing in a later job. A program gets a
# run path only for a module's library that it uses, icx links none of Intel's libraries, and conda's BUILD is ignored.
set -u
. tests/common.sh
needs "a build under a site's modules" pkg-config
make_work
unset MAKEFLAGS MAKELEVEL OPENSSL_PREFIX LDFLAGS

# link_of FILE [VARIABLE=VALUE]: prints the command that would link the file.
link_of() { env ${2:+"$2"} make -n BUILD="$work/build" "$work/build/$1" | grep -e "-o $work/build/$1 "; }

# shellcheck disable=SC2016
printf '%s\n' "libdir=$work/module" 'Name: OpenSSL' 'Description: OpenSSL' 'Version: 3' 'Libs: -L${libdir} -lssl' \
	>"$work/openssl.pc"
link_of paxshmd PKG_CONFIG_PATH="$work" | grep -q "rpath,$work/module" || fail 'paxshmd does not find the module'
! link_of paxctl PKG_CONFIG_PATH="$work" | grep "rpath,$work" || fail 'paxctl searches a module that it does not use'
case $(pkg-config --variable=libdir openssl) in
/usr/lib* | /lib*) ! link_of paxshmd | grep rpath || fail "a build with the system's libraries has a run path" ;;
esac

printf '#!/bin/sh\necho "Intel(R) oneAPI DPC++/C++ Compiler"\n' >"$work/icx" && chmod +x "$work/icx"
link_of paxctl CC="$work/icx" | grep -q -e -no-intel-lib || fail "icx links Intel's libraries"

platform=x86_64-conda-linux-gnu
BUILD=$platform CONDA_TOOLCHAIN_BUILD=$platform make -nB lib | grep -q ' build/libpaxshm' ||
	fail "conda's BUILD redirects make"
exit $bad
