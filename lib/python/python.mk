# SPDX-License-Identifier: Apache-2.0
#
# The Python package. The Makefile includes this file; plain `make` needs no Python.

PYTHON ?= python3
# The folder of Python.h. Any Python from 3.6 on will do, because the extension uses only the stable ABI.
PYTHON_CFLAGS = -isystem $(shell $(PYTHON) -c 'import sysconfig; print(sysconfig.get_path("include"))')

PYTHON_SRC     := $(wildcard lib/python/extension/*.c)
PYTHON_OBJ     := $(call objects,$(PYTHON_SRC))
PYTHON_PACKAGE := $(BUILD)/python/paxshm
PYTHON_FILES   := $(patsubst lib/python/paxshm/%,$(PYTHON_PACKAGE)/%,$(wildcard $(addprefix lib/python/paxshm/*.,py pyi typed)))

.PHONY: python python-headers wheel

python: $(PYTHON_PACKAGE)/_paxshm.abi3.so $(PYTHON_FILES) ## the Python package, for PYTHONPATH=build/python

python-headers:
	@echo '#include <Python.h>' | $(CC) $(PYTHON_CFLAGS) -E - >/dev/null 2>&1 || { echo '$(PYTHON) is missing or has no Python.h:' \
		'install python3-dev or python3-devel, or choose another Python with PYTHON=program.' >&2; exit 1; }

$(PYTHON_OBJ): BASE_CFLAGS += $(PYTHON_CFLAGS) -fno-plt
$(PYTHON_OBJ): | python-headers

# Linked with the library's objects and not its archive, which hides the uncontended path.
$(PYTHON_PACKAGE)/_paxshm.abi3.so: $(PYTHON_OBJ) $(LIB_OBJ) lib/python/extension/exports.map
	@mkdir -p $(@D)
	$(CC) -shared $(BASE_LDFLAGS) $(LDFLAGS) -Wl,--version-script=$(filter %.map,$^) -o $@ $(filter %.o,$^)

$(PYTHON_FILES): $(PYTHON_PACKAGE)/%: lib/python/paxshm/%
	@mkdir -p $(@D)
	cp $< $@
