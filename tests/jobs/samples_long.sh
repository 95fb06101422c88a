#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# Submits the job scripts of README.md and the guides as printed, on three Slurm nodes, and cancels each while it holds
# its locks. With `exec`, the pool's lease outlasts every wait, so a lock that becomes free was released. Other scripts
# cost a lease. Each case prints the seconds from scancel to the next holder. TRACKING=-2 selects cgroups of version 2.
# shellcheck disable=SC2016,SC2317
set -u
. tests/jobs/expect.sh
under_slurm 'scancel of the samples' "${TRACKING:--c}" -o KillWait=120
. tests/recipes/shown.sh
cd "$NODES_HOME" || exit 1

typed() { as-user env PAXSHM_POOL="$PWD/pool" PAXSHM_QUIET=1 timeout "$patience" bash -ec "PATH=\$PWD:\$PATH; $*"; }
have_begun() { [ "$(wc -l <begun)" -ge "$1" ]; }
after_failure() { typed "paxctl ls -w"; tail -n 5 slurm-*.out; }

before_case() {
	local lease=600
	case $test_case in middle | cache | snakemake) lease=10 ;; esac
	as-user sh -c 'echo $$ >server && exec paxctl serve --lease $0 "$PWD/pool"' $lease 2>server.log &
	await grep serving server.log
}

after_case() {
	await queue_is_empty
	kill "$(cat server)"
	wait
}

# endless PROGRAM: creates a mock of the program that runs until it is killed.
endless() { program "$1" <<<'echo >>begun; exec sleep 600'; }

# cancels COUNT SUBMISSION KEY...: cancels the job when COUNT mocks run. Each KEY, with its options, must come free.
cancels() {
	local count=$1 submission=$2 began key next=''
	shift 2
	rm -f begun
	typed "$submission" >submitted 2>&1 &
	await have_begun "$count"
	for key; do
		is_taken "$key before scancel" typed "paxctl ${verb:-lock} -n $key"
		next+="paxctl ${verb:-lock} $key -- "
	done
	began=$(date +%s%3N)
	scancel --partition=all
	exits 0 typed "$next date +%s%3N"
	[ $bad != 0 ] || awk -v began="$began" -v name="$test_case" \
		'END { printf "%s: the next holder came after %.1f s\n", name, ($1 - began) / 1000 }' out
	await queue_is_empty
}

cancels_name() { verb=run cancels 1 "$2" "$1"; } # cancels_name NAME SUBMISSION

# cancels_script PAGE SCRIPT MOCK COUNT KEY...
cancels_script() {
	page=docs/$1 recipe "$2"
	endless "$3"
	cancels "$4" "sbatch ${options:-} $2" "${@:5}"
}

# A waiter that is cancelled just as its turn comes costs a lease, so these arrays of `exec paxctl` have one task.
test_readme() {
	endless append
	cancels 1 "$(print_sample README.md array | sed s/1-500/1/)" '--file results.txt'
}

test_readme_each() {
	endless align
	echo s1 >samples.txt
	cancels 1 "$(print_sample README.md each | sed 's/1-500/1/; s#out/#out.d/#')" '--file out.d/s1.bam'
}

test_tutorial_array() {
	as-user touch tasks.txt
	page=docs/jobs.md recipe array.sh
	endless wc
	cancels 1 'sbatch --array=1 array.sh' '--file tasks.txt'
}

test_tutorial_prepare() {
	cancels_script jobs.md prepare.sh unpack 1 '--file data/unpacked'
}

test_count() { cancels_script howto.md count.sh cat 1 '--file count'; }

test_guarded() {
	page=docs/howto.md recipe guarded.sh
	endless update
	cancels 1 "sbatch --wrap '$(grep -o 'exec paxctl[^`]*guarded.sh' "$top/docs/howto.md")'" '--file table'
}

test_middle() { cancels_script howto.md middle.sh cat 1 '--file total'; }

test_cache() {
	endless sort
	cp "$top/docs/examples/cache.sh" .
	cancels 1 'sbatch cache.sh' '--file words.sorted'
}

test_index() {
	touch ref.fa
	options=--array=1 cancels_script howto.md index.sh build 1 '--file ref.fa' '--file ref.idx'
}

test_each() {
	seq 0 99 >items.txt
	cancels_script howto.md each.sh piece 6 '--file done/'{0..5}
}

test_throttle() { cancels_script howto.md throttle.sh checkpoint 4 writers; }

test_gpus() { cancels_script howto.md gpus.sh solver 6 gpus.node{1..3}; }

test_mpi() {
	has_programs 'scancel of mpi.sh' mpirun || return
	page=docs/howto.md recipe mpi.sh
	endless work
	program rank <<<'exec paxctl lock k -- ./work'
	cancels 1 'OMPI_MCA_hwloc_base_binding_policy=none sbatch mpi.sh' k
}

test_conda() { cancels_script howto.md environment.sh conda 1 '--file ~/packages'; }

test_snakemake() { cancels_script howto.md workflow.sh snakemake 1 '--file .snakemake'; }

test_names_array() {
	[ -d "$BUILD/python" ] || { not_tried 'scancel of compute.py (make python has not run)' && return; }
	page=docs/names.md recipe compute.py
	echo 'import time; print(file=open("begun", "a"), flush=True); time.sleep(600)' >writer.py
	cancels_name "$PWD/results.db" "export PYTHONPATH=$BUILD/python PYTHONDONTWRITEBYTECODE=1
		$(print_sample docs/names.md array)"
}

test_service() {
	page=docs/howto.md recipe service.sh
	endless hostname
	cancels_name monitor 'sbatch service.sh'
}

# scancel also signals the agents, which makes paxctl exec fail. So the script can end before paxctl job passes its own
# SIGTERM on. Here paxctl job is stopped until then.
test_service_whose_agents_are_cancelled_first() {
	page=docs/howto.md recipe service.sh
	endless hostname
	job=$(typed 'sbatch --parsable service.sh')
	await have_begun 1
	is_taken 'monitor before scancel' typed 'paxctl run -n monitor'
	scancel --batch --signal=STOP "$job"
	scancel --signal=TERM "$job.0"
	await grep -q 'the starter has ended' "slurm-$job.out"
	scancel --batch --signal=TERM "$job"
	scancel --batch --signal=CONT "$job"
	exits 0 typed 'paxctl run monitor -- true'
}

test_train() {
	page=docs/names.md recipe train.job
	endless counter
	program rank <<<'exec sleep 600'
	sed -i 's/\.$SLURM_JOB_ID//' train.job
	cancels_name parameters 'sbatch train.job'
}

run_cases
