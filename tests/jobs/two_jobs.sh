#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# Submits each sample of README.md, and prepare.sh of docs/jobs.md, twice at once and with no variable of paxshm. The
# first job stops between its read and its write until the second one waits. Then it continues, is cancelled, or loses
# its node. Each job has two workers. This also runs on real NFS: make nfs NFS=3 INSIDE=tests/jobs/two_jobs.sh
# shellcheck disable=SC2016,SC2086,SC2088,SC2317
set -u
. tests/jobs/expect.sh
[ -d "$BUILD/python" ] || skip 'two jobs of the samples (make python has not run)'
under_slurm 'two jobs of the samples'
. tests/recipes/shown.sh

cd "$NODES_HOME" || exit 1
[ -d .local ] || MAKEFLAGS='' make -s -C "$top" BUILD="$BUILD" install-files PREFIX="$PWD/.local" || exit 1
page=docs/install.md recipe settings
scontrol update PartitionName=all OverSubscribe=FORCE:8 || exit 1 # the four samples run side by side
patience=300 flags=/run/nodes/job
declare -A file_of=([shell]=lines.txt [c]=results.txt [python]=count.txt [once]=data/unpacked)

# Runs a command line as the user, who must own "out": with NFS 4.2, cat makes the server copy into that file.
typed() {
	chown nobody out
	as-user timeout $patience bash -ec ". ~/settings; export PYTHONPATH=~/hook:~/.local/lib/paxshm/python; $1"
}
after_failure() { grep . ./*.out; }

# ---- the samples, each of which calls "inside" before it writes ----

# On node3, which runs the first job, this waits for as long as the test has locked the gate.
program inside <<END
echo "\$1 \$(uname -n)" >>$flags/entered
[ "\$(uname -n)" != node3 ] || exec flock --shared $flags/gate true
END
program append <<<'lines=$(cat "$1" 2>/dev/null | wc -l) && ~/inside shell && echo "$lines" >>"$1"'
program unpack <<<'~/inside once && mkdir -p "$1" && echo content >>"$1/file"'
program analyse <<<'cp "$1/file" "analysed.$SLURM_JOB_ID.$SLURM_PROCID"'
mkdir hook && cat >hook/sitecustomize.py <<'END'
import pathlib, subprocess
write = pathlib.Path.write_text
pathlib.Path.write_text = lambda *args: subprocess.check_call("~/inside python", shell=True) or write(*args)
END
cat >hook/fclose.c <<'END'
#include <stdio.h>
#include <stdlib.h>
int __real_fclose(FILE *f);
int __wrap_fclose(FILE *f) { return system("~/inside c") ? EOF : __real_fclose(f); }
END
for sample in first.c 'run first.c' count.py 'job script' array; do page=README.md recipe "$sample"; done
page=docs/jobs.md recipe prepare.sh
program count.sh <'job script'
exits 0 typed "$(grep '^cc ' 'run first.c') hook/fclose.c -Wl,--wrap=fclose"

# submit NAME OPTION...: submits all four samples. The options override those of a sample.
submit() {
	local options="--quiet --mem-per-cpu=100 --job-name=$*"
	exits 0 typed "$(sed 's/results.txt/lines.txt/g' ~nobody/array) $options --array=1-2
		$(sed -n 's/ *#.*//; /^sbatch /p' ~nobody/'run first.c') $options
		sbatch $options ~/count.sh
		sbatch $options ~/prepare.sh"
}

# ---- the two jobs ----

has_entered() { sleep 0.5 && [ "$(wc -l <$flags/entered)" -ge "$1" ]; }
has_waiter() { sleep 1 && typed "paxctl why --file $1" | grep -q '^  waits .*node[12]'; }
has_finished() { sleep 1 && [ -z "$(squeue --noheader --name="$1")" ]; }

before_case() {
	cp "$NODES_HOME"/{append,unpack,analyse,first,count.py} .
	install -m 666 /dev/null $flags/entered
	exec 9>$flags/gate && flock 9
	submit first --nodes=1 --ntasks-per-node=2 --nodelist=node3
	await has_entered 4
	submit second --nodes=2 --ntasks-per-node=1 --exclude=node3
	for sample in "${!file_of[@]}"; do
		grep -q "^$sample node[12]" $flags/entered || await has_waiter "${file_of[$sample]}"
	done
	[ "$(sort $flags/entered | xargs)" = 'c node3 once node3 python node3 shell node3' ] ||
		fail "not one holder for each sample: $(cat $flags/entered)"
}

# has_data_of WORKERS: reads under the locks, because this node also has a cache.
has_data_of() {
	await has_finished second
	exits 0 typed 'paxctl lock --file lines.txt -- xargs -a lines.txt
		paxctl lock --file results.txt -- grep -cx "hello from process [0-9]*" results.txt
		paxctl lock --file count.txt -- cat count.txt
		paxctl lock --file data/unpacked -- sh -c "ls data/unpacked && cat data/file"
		paxctl lock --file . -- sh -c "cat analysed.* | grep -cx content"'
	prints_only "$(seq -s ' ' 0 $(($1 - 1)) && printf '%s\n' "$1" "$1" data/unpacked content "$1")"
}

test_both_finish() {
	flock --unlock 9
	await has_finished first
	has_data_of 4
}

test_one_is_cancelled() {
	scancel --name=first
	has_data_of 2
	await has_finished first
}

# This case must come last. The network returns at its end, so that the dead node's NFS client can unmount.
test_one_loses_its_node() {
	lose-node 3
	has_data_of 2
	ip link set to3.77 up
}

run_cases
