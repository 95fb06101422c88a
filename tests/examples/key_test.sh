#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# A key is its bytes: one key that is not ASCII is the same lock in the shell, C, C++, Fortran and Python. Also
# docs/examples/first.c, the only example that needs no further package.
# shellcheck disable=SC2086
. tests/examples/installed.sh
key='Größe/结果 🔒.h5'

status first.c 0 "${CC:-gcc}" -Wall -Wextra -Wpedantic -Werror "$top/docs/examples/first.c" -o first $flags
waits_for_lock results.txt ./first
grep -qx 'hello from process [0-9]*' results.txt || fail "first.c wrote: $(cat results.txt)"

cat >key.c <<END
#include <paxshm.h>
int main(void) { paxshm_session *s; return paxshm_open(&s, 0) || paxshm_lock(s, "$key") || paxshm_unlock(s, "$key"); }
END
status C 0 "${CC:-gcc}" key.c -o key-c $flags
waits_for_lock "$key" ./key-c

cat >key.cpp <<END
#include <paxshm.hpp>
int main() { paxshm::mutex m("$key"); std::lock_guard hold(m); }
END
if has 'the key in C++' "${CXX:-g++}"; then
	status C++ 0 "${CXX:-g++}" -std=c++17 -pthread key.cpp -o key-cxx $flags
	waits_for_lock "$key" ./key-cxx
fi

cat >key.f90 <<END
use paxshm
type(paxshm_session) :: s
character(300) :: padded = '$key'
call paxshm_open(s)
call paxshm_lock(s, padded)
call paxshm_unlock(s, padded)
end
END
if has 'the key in Fortran' "${FC:-gfortran}"; then
	status Fortran 0 "${FC:-gfortran}" key.f90 -o key-fortran $(pkg-config --cflags --libs paxshm-fortran)
	waits_for_lock "$key" ./key-fortran
fi

cat >key.py <<END
import pathlib, sys, paxshm
with paxshm.Lock({"str": "$key", "path": pathlib.Path("$key")}[sys.argv[1]]):
    pass
END
if has_python 'the key in Python'; then
	for kind in str path; do waits_for_lock "$key" env LC_ALL=C.UTF-8 "$PYTHON" key.py $kind; done
fi
exit $bad
