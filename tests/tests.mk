# SPDX-License-Identifier: Apache-2.0
#
# Tests, demo, benchmark, fuzzers and lint. The Makefile includes this file; nothing here is needed to build or install.

DEMO_SRC       := $(wildcard tests/demo/*.c)
THREADS_SRC    := $(wildcard tests/threads/*.c)
PROCESS_SRC    := tools/paxcluster/process.c lib/process/children.c
NAMED_SRC      := $(wildcard $(addprefix tests/storm/,named_program.c named_call.c named_judge.c)) $(PROCESS_SRC)
HOSTILE_SRC    := $(wildcard tests/storm/hostile_program.c tests/cluster/raw_session.c) shm/gate/arena.c shm/sys.c $(PROCESS_SRC)
SIM_SRC        := $(filter-out %_test.c,$(wildcard tests/sim/*.c))
SIM_SPACES_SRC := $(wildcard tests/sim/spaces/*.c)
FUZZ_SRC       := $(wildcard tests/fuzz/*_fuzz.c)
TEST_SRC       := $(sort $(shell find tests -name '*_test.c'))
HELPER_SRC     := $(sort $(shell find tests -name '*.c' ! -name '*_test.c' ! -path 'tests/demo/*' ! -path 'tests/threads/*' ! -path 'tests/fuzz/*' ! -path 'tests/rdma/*' ! -path 'tests/sim/spaces/*'))

# A file that defines main() belongs to its program alone; all else may be linked by any test.
main_line := ^int main(
without_main = $(if $(strip $(1)),$(shell grep -L '$(main_line)' $(1)))
SHARED_SRC := $(call without_main,$(LIB_SRC) $(SHM_SRC) $(NET_SRC) $(COMMON_SRC) $(PAXSHMD_SRC) $(PAXCTL_SRC) \
	$(PAXCLUSTER_SRC) $(PAXBENCH_SRC))
# The gate's steps once more, compiled for one test: beside the true ones a test's other helpers could get these.
HOOKED_SRC := $(wildcard tests/model/gate_hooked.c)
# Linked into every suite.
NO_CERTIFICATES := $(BUILD)/tests/no_certificates.o
HELPER_SRC := $(filter-out $(HOOKED_SRC) tests/no_certificates.c,$(call without_main,$(HELPER_SRC)))

DEMO_PROGRAMS := $(BUILD)/demo
SIM := $(BUILD)/sim $(BUILD)/sim-spaces

# Suites that start real agents, or try every interleaving, take their time: `make check` runs them, `make test` does not.
# The storms have verbs of their own.
STORM_SRC  := $(wildcard $(addprefix tests/storm/,storm_test.c starters_test.c spaces_test.c))
KILLS_SRC  := $(wildcard tests/storm/kills_test.c)
SLOW_SRC   := $(filter tests/cluster/% tests/model/%,$(TEST_SRC))
QUICK_SRC  := $(filter-out $(SLOW_SRC) $(STORM_SRC) $(KILLS_SRC),$(TEST_SRC))
tests_of   = $(patsubst %.c,$(BUILD)/%,$(1))
SLOW_SCRIPTS := $(sort $(wildcard tests/model/*_test.sh tests/cluster/*_test.sh tests/python/*_test.sh tests/recipes/*_test.sh tests/jobs/*_test.sh tests/bench/*_test.sh))

.PHONY: demo threads test check check-agents check-computing suites suites-built threads-built fuzz-built cluster gate-step cluster-agents cluster-models storm storm-brief kills rdma rdma-storm rdma-bench storm-long names-long spaces-long cluster-long model-long house sim campaign sim-long fuzz \
	format format-check lint deps

TEST_CFLAGS := $(PAXSHMD_CFLAGS) $(PAXCTL_CFLAGS) $(call packages,--cflags,criterion)
$(call objects,$(TEST_SRC) $(HELPER_SRC) $(HOOKED_SRC)): BASE_CFLAGS += $(TEST_CFLAGS)

# Most of the compiler's time goes into the suites, which run for moments: what they test is optimised, they are not.
$(call objects,$(TEST_SRC)): CFLAGS += -O0 -U_FORTIFY_SOURCE

$(BUILD)/demo: $(call objects,$(DEMO_SRC)) $(BUILD)/libpaxshm.a
	$(call link,$^)

$(BUILD)/threads: $(call objects,$(THREADS_SRC)) $(BUILD)/libpaxshm.a
	$(call link,$^)

$(BUILD)/named_program: $(call objects,$(NAMED_SRC)) $(BUILD)/libpaxshm.a
	$(call link,$^)

$(BUILD)/hostile_program: $(call objects,$(HOSTILE_SRC)) $(BUILD)/libpaxshm.a
	$(call link,$^)

$(BUILD)/gate_stress: $(BUILD)/tests/model/gate_stress.o $(call objects,shm/gate/gate.c shm/gate/gate_offer.c shm/gate/gate_repair.c shm/gate/gate_wait.c shm/sys.c)
	$(call link,$^)

threads-built: all $(BUILD)/threads $(BUILD)/gate_stress

threads: threads-built ## many threads in one session; with SAN=thread, watched for races
	@$(BUILD)/gate_stress
	@$(BUILD)/paxcluster run -n 1 -- sh -c 'PAXSHM_SOCKET=$$PAXSHM_SOCKET_1 $(BUILD)/threads'

demo: ## three agents, eight programs, three kills; what happened, in plain words
	@scripts/deps demo
	@$(MAKE) -s all $(DEMO_PROGRAMS)
	@$(BUILD)/paxcluster run --config host_lease_ms=3000 -- $(BUILD)/demo

# ---- tests ----

# The search for leaks looks at all variables, and each sanitizer's library has megabytes of them for itself: a test that takes
# a moment would be searched for longer than it runs. Linked statically, they are one library. Not every compiler has that.
ifneq ($(findstring address,$(SAN)),)
SAN_STATIC := -static-libasan -static-libubsan
SAN_STATIC := $(if $(shell echo 'int main(void) { return 0; }' | $(CC) $(SAN_FLAGS) $(SAN_STATIC) -x c -o /dev/null - 2>&1 || echo no),,$(SAN_STATIC))
endif

TEST_ARCHIVES := $(BUILD)/all.a $(if $(strip $(HELPER_SRC)),$(BUILD)/helpers.a)

$(BUILD)/all.a: $(call objects,$(SHARED_SRC))
	@mkdir -p $(@D)
	rm -f $@
	$(AR) rcsP $@ $^

$(BUILD)/helpers.a: $(call objects,$(HELPER_SRC))
	rm -f $@
	$(AR) rcsP $@ $^

.SECONDARY: $(call objects,$(TEST_SRC))
$(BUILD)/tests/model/gate_model_test: $(call objects,$(HOOKED_SRC))
$(call tests_of,$(TEST_SRC)): %: %.o $(NO_CERTIFICATES) $(TEST_ARCHIVES)
	$(call link,$(SAN_STATIC) $(filter %.o,$^) -Wl$(comma)--start-group $(TEST_ARCHIVES) -Wl$(comma)--end-group \
		$(PAXSHMD_LIBS) $(PAXCTL_LIBS) $(call packages,--libs,criterion) -lm)

$(BUILD)/sim: $(call objects,$(SIM_SRC) tests/shm/table/table_check.c) $(BUILD)/all.a
	$(call link,$^ $(PAXSHMD_LIBS) $(PAXCTL_LIBS))

$(BUILD)/sim-spaces: $(call objects,$(SIM_SPACES_SRC)) $(BUILD)/all.a
	$(call link,$^ $(PAXSHMD_LIBS))

RUN := BUILD=$(BUILD) tests/run

include tests/examples/examples.mk

house:
	@$(RUN) $(sort $(wildcard tests/house/*.sh))

ONLY ?=
ONLY_TESTS := $(call tests_of,$(filter $(patsubst %,\%/%_test.c,$(ONLY)),$(QUICK_SRC)))
ifeq ($(ONLY),)
test: all $(call tests_of,$(QUICK_SRC)) ## the quick suites, a minute or two; one of them: make test ONLY=agent
	@TEST_JOBS=$(JOBS) $(RUN) $(sort $(wildcard tests/house/*.sh)) $(call tests_of,$(QUICK_SRC))
else
test: $(ONLY_TESTS)
	@TEST_JOBS=$(JOBS) $(RUN) $(or $^,$(error no quick suite is called $(ONLY)))
endif

suites: $(call tests_of,$(QUICK_SRC)) ## the quick suites without the house: make SAN=address,undefined suites
	@TEST_JOBS=$(JOBS) $(RUN) $^

.PHONY: test-toolchain
test-toolchain: ## builds without warnings, runs the quick suites and encrypted clusters: make test-toolchain OPENSSL_PREFIX=folder CC=compiler
	@$(MAKE) -s BUILD=build-toolchain WERROR=1 all suites
	@BUILD=build-toolchain tests/run tests/cluster/tls_test.sh tests/cluster/keys_test.sh
	@echo "test-toolchain: passed with OpenSSL $(or $(OPENSSL_PREFIX),$$($(PKG_CONFIG) --modversion openssl)) and $$($(CC) --version | head -n 1)"

# qemu-user shows what depends on the instruction set, such as an unsigned char. It keeps the memory order of the machine that it runs on.
CROSS_BUILD ?= build-aarch64
SYSROOT     ?= $(CROSS_BUILD)/sysroot
CROSS_LIBS  := $(abspath $(SYSROOT))/usr/lib/aarch64-linux-gnu
.PHONY: test-aarch64
test-aarch64: ## builds for 64-bit Arm, and runs the quick suites under qemu-user; takes ONLY=
	@scripts/deps cross
	@[ -d $(SYSROOT) ] || tests/cross sysroot $(SYSROOT) arm64
	@PKG_CONFIG_SYSROOT_DIR=$(abspath $(SYSROOT)) PKG_CONFIG_LIBDIR=$(CROSS_LIBS)/pkgconfig TEST_TIMEOUT=600 tests/cross run $(SYSROOT) aarch64 \
		$(MAKE) -s BUILD=$(CROSS_BUILD) CC='aarch64-linux-gnu-gcc --sysroot=$(abspath $(SYSROOT))' AR=aarch64-linux-gnu-ar \
		OBJCOPY=aarch64-linux-gnu-objcopy LDFLAGS='-B$(CROSS_LIBS)' $(if $(ONLY),all test,suites-and-cluster)

.PHONY: suites-and-cluster
suites-and-cluster: all
	@$(MAKE) -s suites
	@$(BUILD)/paxcluster run -- sh -c 'PAXSHM_SOCKET=$$PAXSHM_SOCKET_2 $(BUILD)/paxctl lock -w 60 k -- echo "  ok    a cluster of three grants a lock"'

GATE_STEP := $(BUILD)/tests/model/gate_step_test
cluster: all $(DEMO_PROGRAMS) $(call tests_of,$(SLOW_SRC)) ## the suites with real agents, and the model of the gate
	@$(MAKE) -s cluster-agents cluster-models
	@$(MAKE) -s gate-step

# Agents mostly wait, and models compute: so they go side by side. But a process that is led through the gate instruction by instruction
# must not wait for real-time agents: it would wait in more instructions than the test knows.
gate-step:
	@TEST_TIMEOUT=300 $(RUN) $(GATE_STEP)

# They mostly wait, so two go side by side, the longest first.
AGENT_SCRIPTS := $(filter-out tests/model/%,$(SLOW_SCRIPTS))
cluster-agents:
	@TEST_JOBS=2 TEST_TIMEOUT=300 $(RUN) $(filter tests/bench/% tests/jobs/%,$(AGENT_SCRIPTS)) \
		$(call tests_of,$(filter tests/cluster/%,$(SLOW_SRC))) $(filter-out tests/bench/% tests/jobs/%,$(AGENT_SCRIPTS))

# The Promela models run no code of the product, so only a change of a model can make them fail: make check leaves them out.
PROMELA ?= $(filter tests/model/%,$(SLOW_SCRIPTS))
cluster-models: $(filter-out $(GATE_STEP),$(call tests_of,$(filter tests/model/%,$(SLOW_SRC))))
	@TEST_JOBS=2 TEST_TIMEOUT=600 $(RUN) $(PROMELA) $^

# Of each cluster. What happened is shown in any case; a seed gives the same faults in the same order.
STORM_SECONDS ?= 30
STORM_SEED    ?=
STORMS        ?= storm starters spaces
STORM := $(STORMS:%=$(BUILD)/tests/storm/%_test)
STORM_PROGRAMS := $(BUILD)/named_program $(BUILD)/hostile_program
storm: all $(STORM) $(STORM_PROGRAMS) ## real clusters under every kind of fault: make storm STORMS=spaces STORM_SECONDS=60 STORM_SEED=42
	@for suite in $(STORM); do \
		STORM_SECONDS=$(STORM_SECONDS) STORM_SEED=$(STORM_SEED) tests/storm/alone $$suite || exit; \
	done

# These mostly wait, so they go side by side.
BRIEF_STORMS := $(BUILD)/tests/storm/starters_test $(BUILD)/tests/storm/spaces_test
storm-brief: all $(BRIEF_STORMS) $(STORM_PROGRAMS) ## the storms with starters and with spaces, under their own faults alone
	@STORM_BRIEF=1 STORM_SEED=$(STORM_SEED) TEST_JOBS=2 $(RUN) $(BRIEF_STORMS)

VM := CC='$(CC)' BUILD=$(BUILD) tests/rdma/vm.sh
rdma: all ## links by RDMA, with real agents in a virtual machine; skipped where qemu is missing
	@$(VM) faults

rdma-storm: all $(BUILD)/tests/storm/storm_test $(BUILD)/named_program ## the storm in that machine, with links by RDMA
	@STORM_SECONDS=$(STORM_SECONDS) STORM_SEED=$(STORM_SEED) $(VM) storm

rdma-bench: all ## a link's round trip by RDMA in that machine, beside that of ib_send_lat
	@CPUS=1 $(VM) latency
	@CPUS=2 $(VM) latency

# A seed gives the same choice at the same strike; who is hit by it depends on the machine.
KILLS      ?= 2000
KILLS_SEED ?=
KILLS_TEST := $(call tests_of,$(KILLS_SRC))
kills: all $(KILLS_TEST) ## kill -9 of processes at any instruction: make kills KILLS=2000 KILLS_SEED=42
	@KILLS=$(KILLS) KILLS_SEED=$(KILLS_SEED) tests/storm/alone $(KILLS_TEST)

storm-long: ## a hundred thousand kills
	@$(MAKE) -s kills KILLS=100000

names-long: all $(BUILD)/tests/cluster/name_stress_test ## names under 10,000 kills, 1,000 callers and ten minutes of failed starts
	@NAMES_LONG=1 $(BUILD)/tests/cluster/name_stress_test --jobs 4

spaces-long: all $(BUILD)/tests/cluster/space_generations_test ## spaces while voters lose their disks or are replaced
	@SPACES_LONG=1 $(BUILD)/tests/cluster/space_generations_test --jobs 4
	@$(RUN) tests/cluster/spaces_leaders_mixed.sh

SECONDS ?= 0
cluster-long: all $(STORM) $(STORM_PROGRAMS) ## storms with new seeds, until stopped or SECONDS have passed
	@STORM='$(STORM)' tests/storm/long $(SECONDS)

check: ## what a change must pass: house, suites, lint, sanitizers, simulator, fuzzing, real clusters
	@scripts/deps check
	@$(MAKE) -s WERROR=1 all $(DEMO_PROGRAMS) $(call tests_of,$(TEST_SRC)) $(SIM) $(STORM_PROGRAMS)
	@$(MAKE) -s WERROR=1 test
	@$(MAKE) -s WERROR=1 check-agents check-computing
	@$(MAKE) -s gate-step
	@$(MAKE) -s WERROR=1 storm STORMS=storm
	@$(MAKE) -s WERROR=1 storm-brief
	@$(MAKE) -s WERROR= SAN=address,undefined suites
	@$(MAKE) -s WERROR= SAN=thread threads
	@$(MAKE) -s fuzz
	@echo 'check: all passed'

# What mostly waits.
check-agents:
	@$(MAKE) -s cluster-agents
	@$(MAKE) -s kills

# What only computes, and takes what real agents beside it leave.
check-computing:
	@nice -n 19 $(MAKE) -s lint-files LINT_NODES=5000 LINT_TESTS=--checks=-clang-analyzer-* \
		LINT_DEFINES="-D__GNUC__ -D__$$(uname -m)__"
	@nice -n 19 $(MAKE) -s campaign SIM_SEEDS=300 SIM_SECONDS=300 SIM_LEAST=200
	@nice -n 19 $(MAKE) -s cluster-models PROMELA=
	@nice -n 19 $(MAKE) -s WERROR= SAN=thread threads-built
	@nice -n 19 $(MAKE) -s WERROR= SAN=address,undefined suites-built
	@nice -n 19 $(MAKE) -s fuzz-built

model-long: $(BUILD)/tests/model/gate_model_test $(BUILD)/tests/model/share_model_test ## the gate's models, with what takes minutes and gigabytes
	@MODEL_LONG=1 $< --verbose
	@MODEL_LONG=1 $(word 2,$^) --verbose
	@MODEL_LONG=1 tests/model/spin_test.sh

suites-built: $(call tests_of,$(QUICK_SRC))

SEED ?= 1
SIM_SEEDS ?= 200
SIM_SPACES_SEEDS ?= 1000
sim: $(SIM) ## one simulated cluster, with its trace: make sim SEED=42
	$(BUILD)/sim --seed $(SEED) --trace

campaign: $(SIM) ## many simulated clusters: make campaign SIM_SEEDS=5000
	$(BUILD)/sim-spaces --seeds $(SIM_SPACES_SEEDS)
	$(if $(SIM),$(BUILD)/sim --seeds $(SIM_SEEDS) $(if $(SIM_SECONDS),--seconds $(SIM_SECONDS)) $(if $(SIM_LEAST),--least $(SIM_LEAST)))

sim-long: $(SIM) ## simulated clusters nobody has seen, until stopped
	$(BUILD)/sim --from 0 --seconds 0

include tests/mutants/mutants.mk

# The decoders under libFuzzer: they, and what they need, are compiled once more, by clang.
FUZZ_BUILD   ?= build-fuzz
FUZZ_SECONDS ?= 10
FUZZERS := $(patsubst tests/fuzz/%.c,$(FUZZ_BUILD)/%,$(FUZZ_SRC))
FUZZ_CFLAGS := -std=gnu11 -iquote . -Wall -Wextra -Wno-unknown-warning-option -fno-strict-aliasing -pthread -O1 -g \
	-fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=undefined
FUZZ_OBJ := $(patsubst %.c,$(FUZZ_BUILD)/%.o,lib/base/print.c tests/shm/table/table_check.c $(SHM_SRC) $(NET_SRC) $(COMMON_SRC) \
	$(call sources,$(addprefix tools/paxshmd/,common config disk agent/core)) \
	$(wildcard $(addprefix tools/paxshmd/io/,peers/*_frame.c peers/voter_address.c spaces/space_frame.c spaces/*ledger*.c)))

$(FUZZ_BUILD)/%.o: %.c
	@mkdir -p $(@D)
	$(CLANG) $(FUZZ_CFLAGS) -MMD -MP -c $< -o $@

$(FUZZ_BUILD)/all.a: $(FUZZ_OBJ)
	rm -f $@
	$(AR) rcsP $@ $^

.SECONDARY: $(patsubst %.c,$(FUZZ_BUILD)/%.o,$(FUZZ_SRC))
$(FUZZERS): $(FUZZ_BUILD)/%: $(FUZZ_BUILD)/tests/fuzz/%.o $(FUZZ_BUILD)/all.a
	$(CLANG) -fsanitize=fuzzer,address,undefined -pthread -o $@ $^ $(PAXSHMD_LIBS)

-include $(shell find $(FUZZ_BUILD) -name '*.d' 2>/dev/null)

fuzz-built: $(FUZZERS)

fuzz: $(addsuffix .run,$(FUZZERS)) ## each decoder for FUZZ_SECONDS

.PHONY: $(addsuffix .run,$(FUZZERS))
$(addsuffix .run,$(FUZZERS)): %.run: %
	@name=$(notdir $*); found=$(FUZZ_BUILD)/corpus/$$name; seeds=tests/fuzz/corpus/$${name%_fuzz}; \
	mkdir -p $$found; [ -d $$seeds ] || seeds=; \
	$* -max_total_time=$(FUZZ_SECONDS) -artifact_prefix=$(FUZZ_BUILD)/ -print_final_stats=1 \
		$$found $$seeds >$(FUZZ_BUILD)/$$name.log 2>&1 || { tail -n 60 $(FUZZ_BUILD)/$$name.log; exit 1; }; \
	printf '  ok    fuzz %-20s %s inputs in $(FUZZ_SECONDS) s\n' $$name \
		"$$(sed -n 's/^stat::number_of_executed_units: *//p' $(FUZZ_BUILD)/$$name.log)"

include tests/jobs/jobs.mk
include tests/cluster/serve.mk
include tests/cluster/deadlock.mk
include tests/cluster/containers.mk
include tests/scale/scale.mk
include tests/bench/spaces.mk

# ---- measuring ----

BENCH_FLAGS ?= --cluster 3 --pin

.PHONY: bench
bench: all ## every path beside its physical limit; writes docs/measured
	$(BUILD)/paxbench all $(BENCH_FLAGS) --save docs/measured

# ---- format and lint ----

ALL_C := $(sort $(shell find lib shm net tools bench tests -name '*.[ch]'))

FORMATTED := $(wildcard lib/cxx/*.hpp) tests/cxx/mutex.cpp $(wildcard docs/examples/*.c)
CHECKED_C := $(filter-out $(shell sed '/^\#/d' tests/house/unlinted),$(ALL_C))

format: ## clang-format over all sources but those in tests/house/unlinted
	clang-format -i $(CHECKED_C) $(FORMATTED)

format-check:
	clang-format --dry-run -Werror $(CHECKED_C) $(FORMATTED)

# Each file is checked again when it, or a header that it includes, has changed. LINT_NODES: how far the analyser follows
# the paths through a function. Tests are long and simple: make check leaves the analyser out for them. The tests in
# tests/house/unlinted are older than this check. cppcheck reads each file once for each processor that a header knows, unless
# LINT_DEFINES selects one, as make check does.
LINT_NODES ?= 225000
LINTED := $(patsubst %.c,$(BUILD)/%.lint-$(LINT_NODES),$(filter %.c,$(CHECKED_C)))

lint: ## clang-tidy and cppcheck, for what has changed since the last time
	@scripts/deps lint
	@$(MAKE) -sk $(if $(findstring -j,$(MAKEFLAGS)),,-j$(JOBS)) lint-files

.PHONY: lint-files
MPI_LINTED := $(filter %/mpi_ranks.lint-$(LINT_NODES),$(LINTED))
lint-files: $(filter-out $(MPI_LINTED),$(LINTED))
ifneq ($(filter lint-files,$(MAKECMDGOALS)),)
LINT_CFLAGS := -std=gnu11 -iquote . $(TEST_CFLAGS)
ifneq ($(call exists,ompi-c),)
lint-files: $(MPI_LINTED)
else
$(info not tried: lint of the MPI programs (pkg-config finds no Open MPI: scripts/deps recipes))
endif
$(MPI_LINTED): LINT_CFLAGS += -Ilib $(call packages,--cflags,ompi-c)
-include $(shell find $(BUILD) -name '*.lint-*-d' 2>/dev/null)
endif
$(filter $(BUILD)/tests/%,$(LINTED)): LINT_NODES := 5000
$(filter $(BUILD)/tests/%,$(LINTED)): LINT_CHECKS = $(LINT_TESTS)
$(LINTED): $(BUILD)/%.lint-$(LINT_NODES): %.c .clang-tidy
	@mkdir -p $(@D)
	@$(CC) -MM -MP -MT $@ -MF $@-d $(LINT_CFLAGS) $<
	@clang-tidy --quiet --warnings-as-errors='*' $(LINT_CHECKS) $< -- $(LINT_CFLAGS) -Xclang -analyzer-config -Xclang max-nodes=$(LINT_NODES) 2>/dev/null
	@cppcheck --quiet --std=c11 -I . --enable=warning,portability --inline-suppr --suppress=missingIncludeSystem --suppress=uninitvar \
		--suppress=legacyUninitvar --suppress=ctuuninitvar $(LINT_DEFINES) --library=tests/house/criterion.cfg --error-exitcode=1 $<
	@touch $@

deps: ## get missing packages for everything
	scripts/deps check
