#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Machines boot in 1970 or in 2099, and their clocks are set later. Links are still encrypted, the cluster recovers, and
# no lock is lost. LD_PRELOAD gives paxshmd the false time, so this machine's clock is not changed.
set -u

. tests/cluster/rigs/hosts.sh

# shellcheck disable=SC2086
${CC:-cc} -shared -fPIC -o "$work/clock.so" -x c - <<'END' || exit 1
#include <fcntl.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *t)
{
	char ahead[32] = "";
	int rc = syscall(SYS_clock_gettime, clock, t);

	if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE) {
		int fd = open("/etc/clock-ahead", O_RDONLY | O_CLOEXEC);

		if (read(fd, ahead, sizeof(ahead) - 1) > 0)
			t->tv_sec += atoll(ahead);
		close(fd);
	}
	return rc;
}

time_t time(time_t *ret)
{
	struct timespec t;

	clock_gettime(CLOCK_REALTIME, &t);
	return ret ? *ret = t.tv_sec : t.tv_sec;
}

int gettimeofday(struct timeval *ret, void *zone)
{
	struct timespec t;

	clock_gettime(CLOCK_REALTIME, &t);
	*ret = (struct timeval){ t.tv_sec, t.tv_nsec / 1000 };
	return 0;
}
END

set_clock() {
	echo $(($(date -d "$2" +%s) - $(date +%s))) >"$work/$1/etc/clock-new"
	mv "$work/$1/etc/clock-new" "$work/$1/etc/clock-ahead"
}
boot() { start "$1" env LD_PRELOAD="$work/clock.so" ASAN_OPTIONS=verify_asan_link_order=0 paxshmd --config /etc/paxshm/paxshmd.conf --bootstrap; }
all_settled() { for name in $hosts; do on "$name" paxctl status --settled && sealed_links "$name" 2 || return 1; done; }
# shellcheck disable=SC2016
token() { on "$1" paxctl lock -w 30 k -- sh -c 'echo "$PAXSHM_TOKEN"'; }

paxshmd --create-key "$work/key" >/dev/null || exit 1
n=0
for name in apple banana cherry; do
	n=$((n + 1))
	add_host $name 10.0.0.$n
	{ print_sample docs/admin.md 'small config' | grep -v damson && echo 'host_lease_ms = 2000'; } >"$work/$name/etc/paxshm/paxshmd.conf"
	cp -p "$work/key" "$work/$name/etc/paxshm/key"
	set_clock $name now
	boot $name
done
until_true 'the cluster begins' all_settled
before=$(token apple)

# ---- a power cut; all clocks are wrong at boot, and one is set while the voters wait for the old leases ----

# shellcheck disable=SC2086
cut_power $hosts
set_clock apple 1970-01-02
set_clock banana 2099-01-02
set_clock cherry 1970-01-02
for name in $hosts; do
	boot "$name"
done
until_true 'cherry has booted in 1970' grep '^time=1970.*event=link.up' "$work/cherry/log"
set_clock cherry now
until_true 'it comes back by itself' all_settled
grep -q '^time=2099.*event=voter.votes' "$work/banana/log" || fail 'the clock of banana was not wrong'
awk -v second="$(getconf CLK_TCK)" '{ exit $14 + $15 > second }' "/proc/$(cat "$work/apple/keeper")/stat" || fail 'the keeper of apple keeps a core busy'
[ "$(token banana)" -gt "$before" ] || fail 'a token has not risen'

# ---- clocks are set while a program holds a lock ----

hold held on apple paxctl lock held
lease_end() { on apple paxctl status --json | sed -n 's/.*"lease_until_ns": "*\([0-9]*\).*/\1/p'; }
is_renewed() { [ "$(lease_end)" -gt $(($1 + 2000000000)) ]; }
set_clock apple 2099-01-02
set_clock banana 1970-01-02
set_clock cherry 2099-01-02
until_true 'a whole lease has passed' is_renewed "$(lease_end)"
let_go held || fail 'the holder has lost its lock'
grep -E 'event=(declared-down|host-down)' "$work"/*/log && fail 'a host was declared down'
exit $bad
