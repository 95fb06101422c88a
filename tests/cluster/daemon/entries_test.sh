#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# paxshmd --check warns of `space` entries that do not do what they seem to. The accounts exist only in a namespace.
set -u
. tests/jobs/expect.sh
[ "$(id -u)" = 0 ] || skip 'entries for accounts (not root)'
in_namespaces 'entries for accounts' --mount
cd "$work" && chmod 755 . || exit 1

accounts() { cat "/etc/$1" - >"$1" && chmod 644 "$1" && mount --bind "$1" "/etc/$1" || exit 1; }
accounts passwd <<'END'
mallory:x:43007:100::/:/bin/sh
20231234:x:43008:100::/:/bin/sh
CAMPUS\tom:x:43009:100::/:/bin/sh
paxshm:x:43010:100::/:/bin/sh
END
accounts group <<'END'
4711:x:43020:
CAMPUS\physics:x:43021:
END
"$BUILD/paxshmd" --create-key key >/dev/null && chown paxshm key || exit 1

check() { # check STATUS ENTRY
	printf 'cluster = site default_space = shared\nkey = "%s/key"\nspaces = 5\nhost a { id = 1 address = 127.0.0.1:7411 }\n%s\n' "$work" "$2" >conf
	exits "$1" "$BUILD/paxshmd" --config "$work/conf" --host a --check
}
warns() { check 0 "$1" && prints "^warning: .*conf:5: .*$2"; }
is_clear() { check 0 "$1" && prints "$2" && ! grep '^warning: .*\(conf\|key\)' out || fail "$1 gets a warning"; }

warns 'space "mallory" { closed = yes }' 'write "user-mallory"'
warns 'space "43007" { closed = yes }' 'write "user-43007"'
warns 'space "User-43007" { closed = yes }' 'begins with "user-"'
warns 'space "user_43007" { closed = yes }' 'begins with "user-"'
warns 'space "user-20231234" { closed = yes }' 'write "user-name:20231234"'
warns 'space "course" { gid = 4711 }' 'write gid = "name:4711"'
is_clear 'space "former-group" { closed = yes }' closed
is_clear 'space "user-43007" { closed = yes }' closed
is_clear 'space "user-name:20231234" { sessions = 9 }' 'user 43008'
is_clear 'space "course" { gid = "name:4711" }' '\(43020\)'
is_clear 'space "user-CAMPUS\tom" { sessions = 9 }' 'user 43009'
is_clear 'space "user-CAMPUS\\tom" { sessions = 9 }' 'user 43009'
is_clear 'space "physics" { gid = "CAMPUS\physics" }' '\(43021\)'

long=$(printf 'x%.0s' $(seq 70))
check 1 "space \"user-$long\" { sessions = 9 }" && prints 'write "user-UID"'
check 1 "space \"course\" { gid = $long }" && prints 'write the number'

chown root key
check 0 '' && prints "^warning: the service cannot read $work/key"
chmod 600 conf
check 0 '' && prints "^warning: the service cannot read $work/conf"
exit $bad
