#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Values and counters are refused beside a host of release 0.1.0, and work once it is upgraded. The library of 0.1.0
# lists and acquires a lock that has a value.
set -u

. tests/cluster/old_release.sh
. tests/cluster/hosts.sh
. tests/cluster/mixed_cluster.sh

cat >"$work/value.c" <<'END'
#include <stdio.h>
#include "paxshm.h"

/* Without an argument it draws a number, with one it sets the counter to 7. */
int main(int argc, char **argv)
{
	paxshm_session *s;
	paxshm_lock_handle *l;
	int64_t number = 0;

	if (paxshm_open(&s, NULL) || paxshm_lock_ref(s, "k", 1, &l) || (argc > 1 && paxshm_lock_acquire(l, NULL, NULL)))
		return 1;
	int rc = argc > 1 ? paxshm_lock_set_value(l, "7", 1) : paxshm_count(s, "k", 1, 1, 0, &number);

	printf("%s %d\n", paxshm_strerror(rc), (int)number);
	paxshm_close(s);
	return 0;
}
END
${CC:-cc} -I lib "$work/value.c" "$BUILD/libpaxshm.a" -pthread -o "$work/bin/value" || exit 1

# answers HOST TEXT [set]
answers() {
	said=$(on "$1" value ${3:+"$3"}) || fail "$1 could not acquire the lock"
	case $said in *"$2"*) ;; *) fail "value ${3:-} on $1 says '$said', not '$2'" ;; esac
}

start_mixed apple

answers apple "this host's paxshmd is too old"
answers apple "this host's paxshmd is too old" set
for leader in apple banana; do
	until_true "$leader leads" on cherry paxctl leader move $leader
	for name in banana cherry; do
		answers $name 'another host is too old'
		answers $name 'another host is too old' set
	done
done

upgrade apple
sets() { [ "$(on "$1" value set)" = 'success 0' ]; }
until_true 'apple sets the value' sets apple
answers banana 'success 7'

# The row has no holder now.
on banana "$old/build/paxctl" ls --json >"$work/listed" || fail 'paxctl ls of 0.1.0 fails'
grep -q '"key": *"k"' "$work/listed" || fail "paxctl ls of 0.1.0 says: $(cat "$work/listed")"
on banana "$old/build/paxctl" lock -n k -c true || fail 'paxctl lock of 0.1.0 does not get the lock'
answers cherry 'success 8'
grep -E 'event=(peer.bad|undecodable)' "$work"/*/log && fail 'a host could not read another one'
exit $bad
