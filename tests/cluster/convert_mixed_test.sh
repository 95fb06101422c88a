#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Conversions and permits are refused beside a host of release 0.1.0, whichever host leads, and work once that host is
# upgraded. The library of that release then takes a semaphore for a shared lock.
set -u

. tests/cluster/old_release.sh
. tests/cluster/hosts.sh
. tests/cluster/mixed_cluster.sh

cat >"$work/convert.c" <<'END'
#include <stdio.h>
#include "paxshm.h"

int main(void)
{
	paxshm_session *s;

	if (paxshm_open(&s, NULL) || paxshm_lock(s, "k"))
		return 1;
	puts(paxshm_strerror(paxshm_convert(s, "k", PAXSHM_PR)));
	int rc = paxshm_unlock(s, "k");

	paxshm_close(s);
	return rc != 0;
}
END
${CC:-cc} -I lib "$work/convert.c" "$BUILD/libpaxshm.a" -pthread -o "$work/bin/convert" || exit 1

# answers HOST TEXT
answers() {
	said=$(on "$1" convert) || fail "$1 could not acquire and release the lock"
	case $said in *"$2"*) ;; *) fail "a conversion on $1 says '$said', not '$2'" ;; esac
	said=$(on "$1" paxctl lock -j 2 gpu true 2>&1) && fail "$1 got a permit"
	case $said in *"$2"*) ;; *) fail "a semaphore on $1 says '$said', not '$2'" ;; esac
}

start_mixed apple

answers apple "this host's paxshmd is too old"
for leader in apple banana; do
	until_true "$leader leads" on cherry paxctl leader move $leader
	answers banana 'another host is too old'
	answers cherry 'another host is too old'
done
for name in banana cherry; do
	until_true "$name names the old host" grep 'event=level.missing host=1 ' "$work/$name/log"
done

upgrade apple
# shellcheck disable=SC2317
converts() { [ "$(on "$1" convert)" = success ]; }
for name in $hosts; do
	until_true "$name converts" converts "$name"
done
said=$(on apple paxctl lock -j 2 gpu paxctl lock -j 2 gpu sh -c \
	"$old/build/paxctl ls --json && ! $old/build/paxctl lock -n -s gpu true && ! $old/build/paxctl lock -n gpu true" 2>&1) ||
	fail "the old paxctl beside two permits: $said"
echo "$said" | grep -q '"mode": *"shared"' || fail "the old paxctl shows: $said"
grep -E 'event=(peer.bad|undecodable)' "$work"/*/log && fail 'a host could not read another one'
exit $bad
