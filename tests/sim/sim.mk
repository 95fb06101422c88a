# SPDX-License-Identifier: Apache-2.0
#
# The simulators: README.md and spaces/README.md.

SIM_SRC        := $(filter-out %_test.c,$(wildcard tests/sim/*.c))
SIM_SPACES_SRC := $(wildcard tests/sim/spaces/*.c)
SIM := $(BUILD)/sim $(BUILD)/sim-spaces

$(BUILD)/sim: $(call objects,$(SIM_SRC) tests/shm/table/table_check.c) $(BUILD)/all.a
	$(call link,$^ $(PAXSHMD_LIBS) $(PAXCTL_LIBS))

$(BUILD)/sim-spaces: $(call objects,$(SIM_SPACES_SRC)) $(BUILD)/all.a
	$(call link,$^ $(PAXSHMD_LIBS))

.PHONY: sim campaign sim-long
SEED ?= 1
SIM_SEEDS ?= 200
SIM_SPACES_SEEDS ?= 1000
sim: $(SIM) ## first: traces one simulated cluster: SEED=42
	$(BUILD)/sim --seed $(SEED) --trace

campaign: $(SIM) ## part: many simulated clusters: SIM_SEEDS=5000
	$(BUILD)/sim-spaces --seeds $(SIM_SPACES_SEEDS)
	$(BUILD)/sim --seeds $(SIM_SEEDS)

sim-long: $(SIM) ## endless: simulated clusters with new seeds
	$(BUILD)/sim --from 0 --seconds 0
