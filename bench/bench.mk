# SPDX-License-Identifier: Apache-2.0
#
# The targets that run benchmarks; README.md describes them.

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
