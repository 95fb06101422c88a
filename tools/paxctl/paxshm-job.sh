#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# A Slurm batch script sources this file to restart itself under `paxctl job --end-all`: see "A script with several
# steps" in failures.md. Anywhere else it does nothing. It works in bash, dash, ksh and zsh.

# Only zsh sets $0 to the name of a sourced file.
if [ "${ZSH_VERSION-}${0##*/}" = paxshm-job.sh ]; then
	echo 'paxshm-job.sh: write a dot before it: . paxshm-job.sh' >&2
	exit 64
fi

# In the restarted script, a relative cd above the line has run twice.
# shellcheck disable=SC3013 # All four shells have -ef.
if [ -n "${PAXSHM_RESTART_PWD-}" ] && [ "${PAXSHM_JOB-}" = "${SLURM_JOB_ID-}" ] &&
	! [ . -ef "$PAXSHM_RESTART_PWD" ]; then
	echo "paxshm-job.sh: warning: the lines above it have run twice, and now lead to $PWD; put it before the cd" >&2
fi
unset PAXSHM_RESTART_PWD

# Only the process that Slurm has started has this pid, so neither a subshell nor the restarted script goes on.
# shellcheck disable=SC3013 # All four shells have -ef.
[ /proc/self -ef "/proc/${SLURM_TASK_PID-}" ] || return 0
[ "${PAXSHM_JOB-}" != "${SLURM_JOB_ID-}" ] || return 0

# ksh93 runs a subshell in the script's own process.
case ${KSH_VERSION-} in Version*) eval '[ "${.sh.subshell}" = 0 ]' || return 0 ;; esac

# The script must be in a pool, or paxctl would give it private locks. PAXSHM_SOCKET takes precedence over the pool,
# unless the script has inherited it from the job or program that submitted it.
[ -n "$(printenv PAXSHM_POOL)" ] || return 0
[ -z "${PAXSHM_SOCKET-}" ] || [ -n "${PAXSHM_JOB-}${PAXSHM_JOIN-}" ] || return 0

# Without cgroups, Slurm sends SIGTERM to every program, and --end-all would cut their checkpoints short. In version 1
# of cgroups, only proctrack/cgroup uses the freezer. In version 2, all plugins share one hierarchy.
grep -Eq '(freezer[^:]*|^0:):.*/step_batch(/|$)' /proc/$$/cgroup || return 0

# An interactive shell, or one that reads its commands from standard input, cannot read them again. zsh hides
# the flag s from a sourced file.
case $- in *[is]*) return 0 ;; esac
[ -z "${ZSH_VERSION-}" ] || [ -n "${ZSH_SCRIPT-}" ] || return 0

export PAXSHM_RESTART_PWD="$PWD" # also tells paxctl that this is a restart

# The kernel still has the interpreter, its options and the original arguments. sed quotes each of them.
eval "exec paxctl job --end-all -- $(sed -z "s/'/'\\\\''/g; s/^/'/; s/\$/' /" /proc/$$/cmdline | tr -d '\0')"
