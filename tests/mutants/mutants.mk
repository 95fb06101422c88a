# SPDX-License-Identifier: Apache-2.0
#
# Builds a copy of the product with every hook of tests/mutants/edits, and runs the tests that must find the mutants.

MUTATED         := $(BUILD)/mutated
MUTATED_SRC     := $(LIB_SRC) $(SHM_SRC) $(NET_SRC) $(COMMON_SRC) $(PAXSHMD_SRC) $(PAXCTL_SRC)
MUTATED_HEADERS := $(addprefix $(MUTATED)/,$(shell find lib shm net tools -name '*.h' ! -path 'lib/python/*'))

$(MUTATED_HEADERS) $(MUTATED_SRC:%=$(MUTATED)/%): $(MUTATED)/%: % tests/mutants/apply $(wildcard tests/mutants/edits/*)
	@mkdir -p $(@D)
	@tests/mutants/apply $< >$@.new && mv $@.new $@

# The gate's models include the source of its steps, and switch its mutants on by themselves, in every build.
MODEL_OBJ := $(call objects,$(HOOKED_SRC) $(wildcard tests/model/gate_world*.c tests/model/share_model_test.c))
$(MODEL_OBJ): BASE_CFLAGS := -iquote $(MUTATED) $(BASE_CFLAGS) $(TEST_CFLAGS) -Wno-misleading-indentation
$(MODEL_OBJ): | $(addprefix $(MUTATED)/,$(wildcard shm/*.h shm/gate/*.[ch]))

# With MUTANTS=1 everything is built from the copy, and PAXSHM_MUTANT selects a mutant when a test starts.
ifneq ($(MUTANTS),)
$(BUILD)/flags: | $(MUTATED_HEADERS)
$(call objects,$(MUTATED_SRC)): $(BUILD)/%.o: $(MUTATED)/%.c $(BUILD)/flags
	$(compile)
$(PROGRAMS) $(STORM_PROGRAMS) $(SIM): $(call objects,tests/mutants/mutant.c)
$(call tests_of,$(STORM_SRC)): | $(BUILD)/paxshmd $(BUILD)/paxctl $(STORM_PROGRAMS)
endif

MUTANT_BUILD ?= build-mutant
MAKE_MUTANTS  = $(MAKE) -s BUILD=$(MUTANT_BUILD) MUTANTS=1 WERROR=
FINDERS = $(sort $(shell awk -F '|' -v only=' $(ONLY) ' '/^[A-Z]/ && (only == "  " || index(only, " " $$1 " ")) { print $$2 }' \
	tests/mutants/list | cut -d : -f 1))

.PHONY: mutants
mutants: ## test: runs the mutation tests: ONLY="APPLY_TWICE NO_REPROPOSAL"
	$(if $(FINDERS),,$(error tests/mutants/list has no $(ONLY)))
	+@$(MAKE_MUTANTS) $(addprefix $(MUTANT_BUILD)/,$(filter-out %.sh,$(FINDERS))) \
		$(if $(filter %.sh tests/cluster/%,$(FINDERS)),tools)
	@BUILD=$(MUTANT_BUILD) TEST_JOBS=$(JOBS) tests/mutants/run $(ONLY)
