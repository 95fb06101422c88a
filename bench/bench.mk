# SPDX-License-Identifier: Apache-2.0
#
# The targets that run benchmarks; README.md describes them. These measurements have no target here:
#
#   paxctl job --join POOL -- paxbench quorum local    new and warm locks in a pool
#   FSYNC_MS=5 bench/pool-slurm                        bursts of tasks in a pool with a slow file server
#   paxbench takeover --cluster 3                      the time until a lost host's permanent name runs again
#   DEADLOCKS_SECONDS=300 build/tests/cluster/locks/deadlock_test    the time to report a deadlock
#
# tests/cluster/README.md names the tests that print the longest acquire during a restart or a change of voters.
# This command measures the time to the next grant when a cluster with a job's leader lease loses its leader:
#
#   paxcluster run --config leader_lease_ms=2000 --config heartbeat_ms=200 -- bash -c '
#       leader=$(paxcluster leader "$PAXCLUSTER_DIR")
#       other=PAXSHM_SOCKET_$((leader % 3 + 1))
#       export PAXSHM_SOCKET=${!other}
#       paxctl lock before -- true
#       paxcluster kill --keeper "$PAXCLUSTER_DIR" $leader
#       time paxctl lock after -- true'

BENCH_FLAGS ?= --cluster 3 --pin

.PHONY: bench
bench: all ## measure: benchmarks each operation against a baseline; writes docs/measured
	$(BUILD)/paxbench all $(BENCH_FLAGS) --save $(BUILD)/measured
	cp $(BUILD)/measured/paxbench.csv docs/measured

# paxbench creates a space for each account, so it gets a hundred accounts in a mount namespace.
.PHONY: spaces-bench
spaces-bench: all ## measure: what a space costs; needs up to 6 GB
	@{ echo 'root:x:0:0::/:'; seq 2001 2099 | sed 's|.*|user&:x:&:&::/:|'; } >$(BUILD)/spaces-passwd
	@unshare $$([ "$$(id -u)" = 0 ] || echo -r) -m sh -c \
		'mount --bind $(BUILD)/spaces-passwd /etc/passwd && exec $(BUILD)/paxbench spaces $(BENCH_FLAGS)'

.PHONY: jobs-bench
jobs-bench: all ## measure: start time, memory and noise of paxctl job; needs root
	@BUILD=$(BUILD) bench/job 3
	@BUILD=$(BUILD) bench/job 64 3
	@BUILD=$(BUILD) bench/pool

.PHONY: each-bench
each-bench: all ## measure: paxctl each beside GNU parallel, its system calls and its growth; ONLY=speed selects
	@BUILD=$(BUILD) '$(PYTHON)' -B bench/each.py $(ONLY)

# The probes of bench/features. table.py leaves out a language whose probe is missing.
PROBES := $(BUILD)/features
has_program = $(and $(1),$(shell command -v $(firstword $(1)) 2>/dev/null))
PROBE_LIBS = -L$(BUILD) -Wl,-rpath,$(abspath $(BUILD)) -lpaxshm -pthread $(SAN_FLAGS)

$(PROBES)/c: bench/features/probe.c $(LIBRARIES)
	@mkdir -p $(@D)
	$(CC) $(BASE_CFLAGS) $(CFLAGS) -o $@ $< $(PROBE_LIBS)

$(PROBES)/cxx: bench/features/probe.cpp $(wildcard lib/cxx/*.hpp) $(PROBES)/c
	$(CXX) -std=c++17 -O2 -Ilib -Ilib/cxx -o $@ $< $(PROBE_LIBS)

$(PROBES)/fortran: bench/features/probe.f90 $(BUILD)/fortran/libpaxshm_fortran.a $(PROBES)/c
	$(FC) $(FFLAGS) -I$(BUILD)/fortran -o $@ $< $(word 2,$^) $(PROBE_LIBS)

$(PROBES)/slow_nfs.so: bench/features/slow_nfs.c $(PROBES)/c
	$(CC) -shared -fPIC $(CFLAGS) -o $@ $< -ldl

.PHONY: probes features-bench
probes: $(BUILD)/paxctl $(BUILD)/paxshmd $(PROBES)/slow_nfs.so python-if-possible
	@$(MAKE) -s $(PROBES)/c $(if $(call has_program,$(CXX)),$(PROBES)/cxx) $(if $(call has_program,$(FC)),$(PROBES)/fortran)

features-bench: probes ## measure: each feature in each language; ONLY="once C" selects, or else it writes docs/measured
	@BUILD=$(BUILD) '$(PYTHON)' -B bench/features/table.py $(or $(ONLY),--save docs/measured/features.csv)
