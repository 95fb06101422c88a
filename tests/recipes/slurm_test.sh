#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The Slurm job of docs/names.md on a cluster of two nodes, with Slurm's own daemons: four ranks find the job's
# server.
. tests/recipes/recipe.sh

needs 'a Slurm job' python3 bash munged slurmctld slurmd srun sbatch
[ -O / ] || skip 'a Slurm job (munged trusts no folders of root, unless root starts it)'
install "$top/docs/examples/counter.py" counter
for file in count rank train.job; do recipe $file; done

# Each node uses the agent of one host. Slurm exports to a task the variables that this prologue prints.
cat >prologue <<END
#!/bin/sh
case \$SLURMD_NODENAME in
one) echo "export PAXSHM_SOCKET=$PAXSHM_SOCKET_1" ;;
two) echo "export PAXSHM_SOCKET=$PAXSHM_SOCKET_2" ;;
esac
END
chmod +x prologue

user=$(id -un)
cat >slurm.conf <<END
ClusterName=recipes
SlurmctldHost=localhost
SlurmUser=$user
SlurmdUser=$user
AuthType=auth/munge
AuthInfo=socket=$work/munge
StateSaveLocation=$work/state
SlurmdSpoolDir=$work/spool.%n
SlurmctldPidFile=$work/slurmctld.pid
SlurmdPidFile=$work/slurmd.%n.pid
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
TaskProlog=$work/prologue
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU_Memory
SchedulerType=sched/builtin
ReturnToService=2
SlurmdParameters=config_overrides
NodeName=one NodeHostname=localhost Port=7001 CPUs=4 RealMemory=1000
NodeName=two NodeHostname=localhost Port=7002 CPUs=4 RealMemory=1000
PartitionName=all Nodes=ALL Default=YES
END
export SLURM_CONF="$work/slurm.conf"
mkdir state
chmod 711 . .. # munged wants every user to reach its socket
head -c 1024 /dev/urandom >key
chmod 400 key

daemons=
run() { # run LOG DAEMON...
	"$@" >"$1.log" 2>&1 &
	daemons="$! $daemons"
}
run munged -F --key-file="$work/key" --socket="$work/munge" --pid-file="$work/munged.pid" --seed-file="$work/seed"
until_true 'munged serves' test -S munge
run slurmctld -D
run slurmd -D -N one
run slurmd -D -N two
status 'two nodes are idle' 0 timeout 60 sh -c 'until [ "$(sinfo -h -N -t idle | wc -l)" = 2 ]; do sleep 0.1; done'

# The ranks' step starts first, and gets all of the job's memory.
mkdir late && cat >late/srun <<END && chmod +x late/srun
#!/bin/sh
case "\$*" in *counter*) until squeue -hs -o %j | grep -qx rank; do sleep 0.1; done ;; esac
exec $(command -v srun) "\$@"
END
status 'the job' 0 env PATH="$PWD/late:$PATH" timeout 100 sbatch --wait --output=job.out train.job
[ "$(sort -n job.out | tail -n 1)" = 4 ] || fail "four ranks added 1: $(cat job.out)"

for daemon in $daemons; do
	kill "$daemon"
	wait "$daemon"
done
[ $bad = 0 ] || tail -n 30 ./*.log
exit $bad
