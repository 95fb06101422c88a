#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Tests a pool from Apptainer, Snakemake and cwltool under Slurm. Each must share the pool, or be refused with the
# remedy. The commands of docs/howto.md run as printed. An Apptainer from conda-forge works if it is first in PATH.
# shellcheck disable=SC2016,SC2034,SC2317
set -u

. tests/jobs/expect.sh
if [ -z "${NODES_HOME:-}" ]; then
	needs 'workflow tools' apptainer singularity snakemake cwltool bindfs
	APPTAINER=$(dirname "$(command -v apptainer)")
	export APPTAINER
	under_slurm 'workflow tools' -k "${APPTAINER%/bin}"
fi
. tests/recipes/shown.sh
page=docs/howto.md

cd "$NODES_HOME" || exit 1
install -D -t .local/bin /run/nodes/bin/{paxctl,paxshmd}
rm /run/nodes/bin/{paxctl,paxshmd}
rm -r .paxshm # the first container must create the pool
mkdir project && cd project || exit 1
# Build the container image as a directory, because the user would need /dev/fuse to mount an image file.
echo 'Bootstrap: scratch' >../definition
PATH=$APPTAINER:$PATH apptainer --silent build --sandbox image.sif ../definition || exit 1
mkdir -p image.sif/usr && cp /etc/{passwd,group,ld.so.cache} image.sif/etc
for directory in bin sbin lib lib64; do ln -s "usr/$directory" "image.sif/$directory"; done
recipe contained.sh
recipe options
cat >Snakefile <<'END'
rule probe:
    output: "probed"
    container: "image.sif"
    shell: "paxctl lock -n held -- true || echo $? >{output}"
END
cat >tool.cwl <<'END'
cwlVersion: v1.0
class: CommandLineTool
baseCommand: [sh, -c, 'paxctl lock -n held -- true; echo $?']
inputs: []
outputs: {status: stdout}
stdout: status
END
chown -R nobody "$NODES_HOME"
# Mount FUSE over the home to make it look like a shared file system, because a job creates no pool on its tmpfs.
for n in 1 2 3; do
	on-node $n bindfs -o attr_timeout=0,entry_timeout=0,negative_timeout=0 "$NODES_HOME" "$NODES_HOME" || exit 1
done

# Runs a command line as the user. The container image gets its programs from the host's /usr.
typed() {
	as-user env PATH="$NODES_HOME/.local/bin:$APPTAINER:/usr/bin" APPTAINER_BIND=/usr:/usr:ro timeout 300 bash -ec "$1"
}
in_job() {
	echo "$1" >script
	typed 'srun -Q bash script'
}
has_one_pool() { [ "$(find "$NODES_HOME" -name 'log.voter' | wc -l)" = 1 ] || fail "pools: $(find "$NODES_HOME" -name log.voter)"; }

typed 'echo 0 >count'
exits 0 typed 'sbatch --wait contained.sh || { cat slurm-*.out; false; }'
[ "$(cat count)" = 3 ] || fail "count: $(cat count slurm-*.out)"

# A cancelled task releases its lock before its lease of 30 s ends, and the next holder is told that it did not finish.
sed "s/sh -c .*/sh -c 'touch begun; exec sleep 600'/" contained.sh >endless.sh
job=$(typed 'sbatch --parsable --array=1 endless.sh')
await test -e begun
scancel "$job"
exits 0 in_job "PAXSHM_POOL=mine paxctl lock -w 20 --file count -- printenv PAXSHM_OWNER_DIED"

typed 'PAXSHM_POOL=mine srun -Q paxctl lock held -- sh -c "touch holds; until [ -e go ]; do sleep 0.1; done"' &
await test -e holds

paxctl=$NODES_HOME/.local/bin/paxctl
exits 1 in_job "PAXSHM_POOL=mine apptainer exec image.sif $paxctl lock -n held -- true"
for options in --containall --no-home '--cleanenv --home $PWD' '--containall --workdir $PWD'; do
	for pool in mine '$HOME/.paxshm/mine'; do
		exits 69 in_job "apptainer exec $options --bind \$HOME/.local --env PAXSHM_POOL=$pool image.sif \
			env -u SLURM_JOB_ID $paxctl lock -n held -- true"
		prints 'absolute path on a shared file system, create that directory, and bind it'
	done
done

exits 0 in_job "$(sed 's|PAXSHM_POOL=[^ ]*|PAXSHM_POOL=mine|; s|\$PAXSHM_POOL,||' options)"
[ "$(cat probed status | xargs)" = '69 69' ] || fail "a word is not refused: $(cat probed status out)"
prints 'this container has no .*; set PAXSHM_POOL to an absolute path'
rm -f probed status
exits 0 in_job "$(cat options)"
[ "$(cat probed status | xargs)" = '1 1' ] || fail "the tools do not find the lock held: $(cat probed status out)"

touch go
wait $! || fail 'the holder has failed'
has_one_pool
echo "tried: $("$APPTAINER/apptainer" --version), Snakemake $(snakemake --version), $(cwltool --version)"
exit $bad
