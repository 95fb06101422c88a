# SPDX-License-Identifier: Apache-2.0
#
# Builds `paxbench peers`. Only the headers of the client libraries are needed: paxbench loads them at run time.

header.hiredis    := hiredis/hiredis.h
header.libnghttp2 := nghttp2/nghttp2.h
PEERS_FOUND  := $(call exists,hiredis) $(call exists,libnghttp2)
PEERS_CFLAGS := $(if $(filter hiredis,$(PEERS_FOUND)),-DHAVE_HIREDIS) $(if $(filter libnghttp2,$(PEERS_FOUND)),-DHAVE_LIBNGHTTP2) \
	$(if $(strip $(PEERS_FOUND)),$(call packages,--cflags,$(PEERS_FOUND)))
PEERS_CLIENTS := $(BUILD)/bench/peers/redis $(BUILD)/bench/peers/grpc

# Records the compiler flags, and changes only when they do. So installing a client library later causes a rebuild.
$(BUILD)/bench/peers/flags: force
	@mkdir -p $(@D)
	@echo '$(PEERS_CFLAGS)' | cmp -s - $@ || echo '$(PEERS_CFLAGS)' >$@

$(PEERS_CLIENTS:=.o): $(BUILD)/bench/peers/flags
$(PEERS_CLIENTS:=.o): BASE_CFLAGS += $(PEERS_CFLAGS)
$(PEERS_CLIENTS:=.lint-$(LINT_NODES)): LINT_CFLAGS += $(PEERS_CFLAGS)

# mpi.o embeds the source of these files and of their headers.
$(BUILD)/bench/peers/mpi.o: bench/peers/mpi_ranks.c bench/peers/program.c bench/harness/histogram.c

BENCH_PEERS_FLAGS ?= --seconds 1.5 --pin

.PHONY: bench-peers
bench-peers: all ## measure: compares paxshm with Redis, etcd, MPI and flock; writes docs/measured/peers
	$(BUILD)/paxbench peers $(BENCH_PEERS_FLAGS) --save $(BUILD)/measured-peers
	cp $(BUILD)/measured-peers/paxbench.csv docs/measured/peers
	bench/excerpt docs/measured/peers/paxbench.csv >$(BUILD)/measured-peers/excerpt.md
	@scripts/fill-in docs/performance.md $(BUILD)/measured-peers/excerpt.md
	bench/picture docs/measured/peers/paxbench.csv >docs/measured/speed.svg
