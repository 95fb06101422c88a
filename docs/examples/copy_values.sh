#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Creates the pool "larger", and copies the values and counters of the current pool into it. Run it only while no job
# uses that pool. It needs jq, and reports each key or value that is not one line of text. It overwrites the files "keys"
# and "value". Compare both pools before you delete one.

timeout 10 paxctl serve larger --locks 65536
paxctl ls --json | jq -r '.locks[] | select(.value_bytes > 0).key' >keys
while IFS= read -r key; do
	paxctl value -- "$key" >value &&
		PAXSHM_POOL=larger paxctl value -- "$key" "$(cat value)" &&
		PAXSHM_POOL=larger paxctl value -- "$key" | cmp -s - value ||
		echo "not copied: $key"
done <keys
