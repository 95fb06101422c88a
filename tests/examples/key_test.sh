#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests that one non-ASCII key names the same lock in the shell, C, C++, Fortran and Python, and that the key of a file
# does too. It also runs docs/examples/first.c, the only example that needs no further package.
# shellcheck disable=SC2086
. tests/examples/installed.sh
CXX=${CXX:-g++} FC=${FC:-gfortran}
key='Größe/结果 🔒.h5'
# A dangling symbolic link, whose target is too long to be used as a key unchanged.
ln -s "$(printf %0200d 0)/$key" link

status first.c 0 ${CC:-gcc} -Wall -Wextra -Wpedantic -Werror "$top/docs/examples/first.c" -o first $flags
waits_for_lock "$(pwd -P)/results.txt" ./first
grep -qx 'hello from process [0-9]*' results.txt || fail "first.c wrote: $(cat results.txt)"

cat >key.c <<END
#include <paxshm.h>
int main(int argc, char **argv) {
	char key[PAXSHM_FILE_KEY_BYTES] = "$key";
	paxshm_session *s;
	if (argc > 1 && paxshm_file_key(argv[1], key) < 0) return 1;
	return paxshm_open(&s, 0) || paxshm_lock(s, key) || paxshm_unlock(s, key);
}
END
status C 0 ${CC:-gcc} key.c -o key-c $flags
waits_for_lock "$key" ./key-c
waits_for_lock --file link ./key-c link

cat >key.cpp <<END
#include <paxshm.hpp>
int main(int argc, char **argv) { paxshm::mutex m(argc > 1 ? paxshm::file_key(argv[1]) : "$key"); std::lock_guard hold(m); }
END
if has_programs 'the key in C++' "${CXX%% *}"; then
	status C++ 0 $CXX -std=c++17 -pthread key.cpp -o key-cxx $flags
	waits_for_lock "$key" ./key-cxx
	waits_for_lock --file link ./key-cxx link
fi

cat >key.f90 <<END
use paxshm
type(paxshm_session) :: s
character(300) :: padded = '$key'
character(:), allocatable :: key
call paxshm_file_key('link  ', key)
if (command_argument_count() > 0) padded = key
call paxshm_open(s)
call paxshm_lock(s, padded)
call paxshm_unlock(s, padded)
end
END
if has_programs 'the key in Fortran' "${FC%% *}"; then
	status Fortran 0 $FC key.f90 -o key-fortran $(pkg-config --cflags --libs paxshm-fortran)
	waits_for_lock "$key" ./key-fortran
	waits_for_lock --file link ./key-fortran link
fi

cat >key.py <<END
import pathlib, sys, paxshm
with paxshm.Lock({"str": "$key", "path": pathlib.Path("/$key"), "file": paxshm.file_key("link")}[sys.argv[1]]):
    pass
END
if has_python 'the key in Python'; then
	waits_for_lock "$key" env LC_ALL=C.UTF-8 "$PYTHON" key.py str
	waits_for_lock "/$key" env LC_ALL=C.UTF-8 "$PYTHON" key.py path
	waits_for_lock --file link "$PYTHON" key.py file
fi
exit $bad
