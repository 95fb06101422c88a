#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Runs the commands of docs/admin.md as printed, on its three voters and the first of its thousand nodes. It provokes
# each fault of Troubleshooting, and must see each line that the page quotes, and each of admin_messages.txt, on whose
# advice the page relies; "…" stands for any text.
set -u

. tests/cluster/rigs/hosts.sh

config=/etc/paxshm/paxshmd.conf
page=docs/admin.md

# type HOST SAMPLE: runs that sample of docs/admin.md on the host.
type() {
	print_sample $page "$2" >"$work/typed"
	[ -s "$work/typed" ] && on "$1" timeout 60 sh -e "$work/typed" >"$work/said" 2>&1 || fail "$2: $(cat "$work/said")"
}

# see HOST COMMAND…: runs the command, and collects its output for the comparison with docs/admin.md.
see() { on "$@" >>"$work/seen" 2>&1; }
shows() { on "$1" paxctl status | tee -a "$work/seen" | grep -q "$2"; }
times_out() { on vote2 paxctl lock -w 0.2 site-check -- true 2>&1 | tee -a "$work/seen" | grep -q 'held by pid'; }
logs() { until_true "the log of node0001 says: $1" grep -q "$1" "$work/node0001/log"; }
restart_node() { on node0001 systemctl restart paxshmd; }
cut_off_node() { ip link set node0001 nomaster; }
connect_node() { ip link set node0001 master bridge; }

for n in 1 2 3; do
	add_host vote$n 10.0.0.$n
done
add_host node0001 10.0.1.1

# ---- install and configure ----

type vote1 'site key'
cp -p "$work/vote1/etc/paxshm/key" "$work/key"
print_sample $page 'site config' >"$work/vote1$config"
on vote1 paxshmd --config $config --check >"$work/said" 2>&1 || fail "the configuration: $(head "$work/said")"
grep -q '^host node1000: id 1010, 10.0.4.250:7411, observer' "$work/said" || fail 'the configuration lacks node1000'

# Use small limits and a short lease, so that the faults occur quickly.
sed 's/^locks = .*/locks = 8/; s/^spaces = .*/spaces = 2/' "$work/vote1$config" >"$work/conf"
printf '%s\n' 'sessions = 12' 'host_lease_ms = 3000' 'space "user-alice" { locks = 4 }' \
	'space "user-gone" { closed = yes }' >>"$work/conf"
for name in $hosts; do
	on "$name" ip route add 10.0.0.0/16 dev eth0
	mkdir "$work/$name/etc/default"
	printf '%s:x:%s:100::/:/bin/sh\n' alice 61001 bob 1234 carol 61003 | cat - /etc/passwd >"$work/$name/etc/passwd"
	cp -p "$work/key" "$work/$name/etc/paxshm/key"
	cp "$work/conf" "$work/$name$config"
done

chmod 644 "$work/vote1/etc/paxshm/key"
see vote1 paxshmd --config $config
chmod 400 "$work/vote1/etc/paxshm/key"
see vote1 paxshmd --config $config --host login1
echo '127.0.1.1 node0001' >"$work/node0001/etc/hosts"
sed '/^host "node/,/^}/c host node0001 { id = 11  role = observer }' "$work/conf" >"$work/by-name"
see node0001 paxshmd --config "$work/by-name"
see node0001 paxctl status

# ---- start, at first without --bootstrap ----

for name in vote1 vote2 vote3; do
	type $name 'start service'
done
until_true 'no voter votes' shows vote1 '0 of 3 voters vote'
on vote1 systemctl stop paxshmd
type vote1 'allow bootstrap'
type vote1 'start service'
until_true 'the cluster begins' on vote1 paxctl status --settled
type vote1 'forbid bootstrap'

# ---- the node cannot join ----

cut_off_node
type node0001 'start service'
logs 'vote1.*does not answer'
see node0001 paxctl lock -w 0.1 results -- true
rm "$work/node0001/etc/paxshm/key" && see node0001 paxshmd --create-key
connect_node
restart_node
logs 'vote1.*the same key file'
cp -p "$work/key" "$work/node0001/etc/paxshm/key"
sed -i 's/^locks = .*/locks = 16/' "$work/node0001$config"
restart_node
logs 'vote1.*the same configuration'
cp "$work/conf" "$work/node0001$config"
restart_node
until_true 'the node joins' on node0001 paxctl status --settled

# ---- verify ----

type vote2 'verify'
grep -q '^health  *OK' "$work/said" && grep -qxF 'observers DOWN node[0002-1000]' "$work/said" ||
	fail "the verification says: $(head -n 3 "$work/said")"
print_sample $page 'hold' >"$work/hold"
see node0001 sh "$work/hold" &
holder=$!
until_true 'the node holds the lock' on vote2 sh -c 'paxctl holder site-check | grep node0001'
type vote2 'holder'
grep -q node0001 "$work/said" || fail "the holder is: $(cat "$work/said")"

# ---- an agent is older than the installed program ----

runs_release() {
	type vote3 'running release'
	[ "$(cat "$work/said")" = "$1" ] || fail "the agent is $1, but the page's command says: $(cat "$work/said")"
}
installed=$(paxshmd --version)
earlier=$(echo "$installed" | tr 1-9 0)
LC_ALL=C sed "s/$installed/$earlier/" "$BUILD/paxshmd" >"$work/bin/paxshmd" && chmod +x "$work/bin/paxshmd"
on vote3 systemctl restart paxshmd
ln -sf "$BUILD/paxshmd" "$work/bin/paxshmd"
runs_release "$earlier"
on vote3 systemctl restart paxshmd
runs_release "$installed"
until_true 'the upgraded voter votes' on vote3 paxctl status --settled

# ---- faults of a running cluster ----

until_true 'a waiter is told of the holder' times_out
see node0001 unshare -pf --mount-proc paxctl status
cut_off_node
on node0001 paxctl spaces remove user-alice >"$work/said" 2>&1
[ $? = 75 ] && grep -q 'no quorum' "$work/said" || fail "a removal without a majority: $(cat "$work/said")"
wait $holder
until_true 'the lock of the node is free' on vote2 paxctl lock -n site-check -- true
connect_node
logs event=declared-down

cp "$work/vote2$config" "$work/applied"
sed -i 's/^sessions = 12/sessions = 13/' "$work/vote2$config"
on vote2 systemctl reload paxshmd
until_true 'the refused reload is shown' shows vote2 '^config .*refused'
cp "$work/applied" "$work/vote2$config" && on vote2 systemctl reload paxshmd

# Nested `paxctl lock` commands first use up the sessions, and then the locks.
# shellcheck disable=SC2046
see vote2 $(yes 'paxctl lock -w 30 -s shared --' | head -n 12) paxctl lock -w 0.2 -s shared -- true
# shellcheck disable=SC2046
see vote2 $(seq -f 'paxctl lock -w 30 key%.0f --' 9) true

on vote3 systemctl stop paxshmd
until_true 'a voter is missed' shows vote1 'WARNING.*not connected'
shows vote1 '^voters  *DOWN vote3$' || fail 'the status does not name the missing voter'

# ---- spaces, while that voter is away ----

# token HOST USER: prints the token of a lock in that user's space, which root may enter.
token() { on "$1" paxctl --space "user-$2" lock -w 20 /scratch/results/of/the/last/campaign/that/has/been/run/on/this/site -- printenv PAXSHM_TOKEN; }
places() { on "$1" paxctl spaces | awk '$1 ~ /^user-/ && $4 ~ /yes|closed/ { printf "%s %s ", $3, $4 }'; }
has_places() { [ "$(places "$1")" = "$2" ]; }

first=$(token node0001 alice) && token vote2 bob >/dev/null || fail 'new users get no lock while a voter is away'
see vote2 paxctl --space user-carol lock -w 20 results -- true
on vote2 paxctl --space user-alice value runs 7 || fail 'alice stores no value'
# shellcheck disable=SC2046
see vote2 env PAXSHM_SPACE=user-alice $(seq -f 'paxctl lock -w 30 key%.0f --' 5) true
print_sample $page 'resize' >"$work/typed"
on node0001 sh "$work/typed" >"$work/said" 2>&1 && fail 'a space with a value is resized without --force'
grep -q 'counters that are lost: 1' "$work/said" || fail "resize says: $(cat "$work/said")"
type node0001 'force resize'

type node0001 'remove space'
token vote2 carol >/dev/null || fail 'the place of bob is not free'
for name in $hosts; do
	print_sample $page 'close space' >>"$work/$name$config"
	[ "$name" = vote3 ] || on "$name" systemctl reload paxshmd
done
until_true 'the space of bob is closed' has_places vote2 'alice yes carol yes bob closed '
see vote2 paxctl --space user-bob lock results -- true
echo 'gone:x:61009:100::/:/bin/sh' >>"$work/vote2/etc/passwd" # the account reappears, as after an LDAP outage

on vote3 systemctl start paxshmd
until_true 'the voter learns what it has missed' has_places vote3 'alice yes carol yes bob closed '
[ "$(token vote3 alice)" -gt "$first" ] || fail 'the tokens of alice do not rise'
on vote3 paxctl --space user-alice spaces | grep -q '/65536 ' || fail 'alice has no more room'
until_true 'a name is resolved without a reload' has_places vote2 'alice yes carol yes bob closed gone closed '

# ---- two voters are reinstalled together ----

for name in vote2 vote3; do on $name sh -c 'systemctl stop paxshmd && rm -r /var/lib/paxshm /run/paxshm'; done
until_true 'the status does not refer to itself' shows vote1 "^cause .*cannot reach a majority of the cluster's voters$"
for name in vote2 vote3; do on $name systemctl start paxshmd; done
for name in $hosts; do
	until_true "$name names the cause" shows "$name" '^cause .*have lost their state'
done
until_true 'so does a space that does not exist' on vote1 sh -c 'paxctl --space user-7 status | grep "^cause .*lost their state"'

# ---- each expected line must have been printed ----

cat "$work/node0001/log" >>"$work/seen"
sed -n '/^## Troubleshooting/,$p' "$top/$page" | fenced_lines >"$work/quoted"
[ -s "$work/quoted" ] || fail 'the page quotes nothing'
cat "$top/tests/cluster/tools/admin_messages.txt" >>"$work/quoted"
while read -r line; do
	pattern=$(printf '%s\n' "$line" | sed 's/[][\\.*^$]/\\&/g; s/ \{0,1\}… \{0,1\}/.*/g')
	grep -q -- "$pattern\$" "$work/seen" || fail "nobody has printed: $line"
done <"$work/quoted"
for alert in $(sed -n 's/.*- alert: //p' tools/monitoring/alerts.yml); do
	grep -qw "$alert" $page || fail "the page does not say what to do about $alert"
done
[ $bad = 0 ] || sort -u "$work/seen"
exit $bad
