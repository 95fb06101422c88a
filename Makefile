# SPDX-License-Identifier: Apache-2.0
#
# paxshm. `make help` lists the verbs.
#
# Sources are found by folder: a new file needs no line here. Objects lie under $(BUILD), which
# each kind of build has for itself. Plain `make` needs libconfuse, libsystemd, OpenSSL and jansson, and wants liburing;
# Criterion and clang are needed only by the targets of tests/tests.mk (scripts/deps).

comma := ,
MAKEFLAGS += --no-builtin-rules
.SUFFIXES:
.DEFAULT_GOAL := all

VERSION  := $(shell sed -n 's/^\#define PAXSHM_VERSION_[A-Z]* //p' lib/paxshm.h | paste -sd .)
SOVERSION := 0

PREFIX     ?= /usr/local
BINDIR     ?= $(PREFIX)/bin
SBINDIR    ?= $(PREFIX)/sbin
LIBDIR     ?= $(PREFIX)/lib
INCLUDEDIR ?= $(PREFIX)/include
MANDIR     ?= $(PREFIX)/share/man
DOCDIR     ?= $(PREFIX)/share/doc/paxshm
UNITDIR    ?= $(PREFIX)/lib/systemd/system
COMPLETIONDIR ?= $(PREFIX)/share/bash-completion/completions

SAN ?=
ifeq ($(SAN),)
BUILD ?= build
else ifneq ($(findstring thread,$(SAN)),)
BUILD ?= build-tsan
else
BUILD ?= build-asan
endif

ifeq ($(origin CC),default)
CC := gcc
endif
CLANG      ?= clang
OBJCOPY    ?= objcopy
PKG_CONFIG ?= pkg-config
INSTALL    ?= install
JOBS       ?= $(shell nproc 2>/dev/null || echo 2)

# All cores are used, unless -j says otherwise. Of several goals, as in `make clean all`, each waits for the one before it.
# One job of `make check` mostly waits.
ifeq ($(MAKELEVEL)$(word 2,$(MAKECMDGOALS)),0)
MAKEFLAGS += -j$(if $(filter check,$(MAKECMDGOALS)),$(shell expr $(JOBS) + 1),$(JOBS))
endif

CFLAGS  ?= $(if $(SAN),-O1,-O2) -g
LDFLAGS ?=

# Shared memory is looked at as structures and as words: no optimisation may assume otherwise.
BASE_CFLAGS := -std=gnu11 -iquote . -Wall -Wextra -fPIC -fvisibility=hidden -fno-strict-aliasing -pthread
ifneq ($(WERROR),)
BASE_CFLAGS += -Werror
endif
BASE_LDFLAGS := -pthread -Wl,-z,relro,-z,now
ifeq ($(SAN),)
BASE_CFLAGS += -fstack-protector-strong -fstack-clash-protection -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2
else
SAN_FLAGS := -fsanitize=$(SAN) -fno-omit-frame-pointer
ifneq ($(findstring undefined,$(SAN)),)
SAN_FLAGS += -fno-sanitize-recover=undefined
endif
# gcc warns at each fence that ThreadSanitizer does not model it.
ifneq ($(findstring thread,$(SAN)),)
BASE_CFLAGS += -Wno-unknown-warning-option -Wno-tsan
endif
BASE_CFLAGS += $(SAN_FLAGS)
BASE_LDFLAGS += $(SAN_FLAGS)
endif

# An OpenSSL other than the system's, as a module or `make install` provides it. Programs find it again by their run path.
OPENSSL_PREFIX ?=
ifneq ($(OPENSSL_PREFIX),)
OPENSSL_PC := $(firstword $(wildcard $(addprefix $(abspath $(OPENSSL_PREFIX))/,lib64/pkgconfig/openssl.pc lib/pkgconfig/openssl.pc)))
ifeq ($(OPENSSL_PC),)
$(error OPENSSL_PREFIX=$(OPENSSL_PREFIX) has no lib/pkgconfig/openssl.pc or lib64/pkgconfig/openssl.pc)
endif
override PKG_CONFIG := PKG_CONFIG_PATH='$(dir $(OPENSSL_PC))$(if $(PKG_CONFIG_PATH),:$(PKG_CONFIG_PATH))' $(PKG_CONFIG)
OPENSSL_RPATH := -Wl,-rpath,$(shell $(PKG_CONFIG) --variable=libdir openssl)
endif

# ---- what there is ----

# Synchronous cancelling and multishot receive came with liburing 2.3. Without it paxshmd waits with epoll.
LIBURING := $(shell $(PKG_CONFIG) --exists 'liburing >= 2.3' 2>/dev/null && echo liburing)

# RDMA: the headers are enough. paxshmd opens libibverbs itself, where a device is.
VERBS := $(shell $(PKG_CONFIG) --exists 'libibverbs >= 1.11' 2>/dev/null && echo verbs)

sources = $(wildcard $(foreach folder,$(1),$(folder)/*.c $(folder)/*/*.c $(folder)/*/*/*.c))
NOT_BUILT := net/loop/loop_uring$(if $(LIBURING),_none).c \
	$(if $(VERBS),net/rdma/verbs_none.c,$(filter-out %_none.c,$(wildcard net/rdma/verbs_*.c)))

LIB_SRC        := $(call sources,lib)
SHM_SRC        := $(call sources,shm)
NET_SRC        := $(filter-out $(NOT_BUILT),$(call sources,net))
PAXSHMD_SRC    := $(filter-out %_none.c,$(call sources,tools/paxshmd))
PAXCTL_SRC     := $(call sources,tools/paxctl)
PAXCLUSTER_SRC := $(call sources,tools/paxcluster)
PAXBENCH_SRC   := $(call sources,bench)

objects = $(patsubst %.c,$(BUILD)/%.o,$(1))
PROGRAMS  := $(addprefix $(BUILD)/,paxshmd paxctl paxcluster paxbench)
LIBRARIES := $(BUILD)/libpaxshm.so.$(VERSION) $(BUILD)/libpaxshm.a

NET_PACKAGES     := $(LIBURING) openssl
PAXSHMD_PACKAGES := $(NET_PACKAGES) libconfuse libsystemd
PAXCTL_PACKAGES  := jansson
BUILD_PACKAGES   := $(PAXSHMD_PACKAGES) $(PAXCTL_PACKAGES)
packages = $(shell $(PKG_CONFIG) $(1) $(2) 2>/dev/null)

.PHONY: all lib tools install install-files uninstall clean help

all: lib tools ## the library and the tools, into build/
lib: $(LIBRARIES)
tools: $(PROGRAMS)

# ---- compiling ----

# Rewritten only when it says something new: other flags compile everything again.
FLAGS := $(CC) $(BASE_CFLAGS) $(CFLAGS) $(CPPFLAGS) / $(BASE_LDFLAGS) $(LDFLAGS) $(OPENSSL_RPATH)
$(BUILD)/flags: force
	@mkdir -p $(@D)
	@echo '$(FLAGS)' | cmp -s - $@ || echo '$(FLAGS)' >$@
.PHONY: force

$(BUILD)/packages: $(BUILD)/flags
	@$(PKG_CONFIG) --exists --print-errors $(BUILD_PACKAGES) || \
		{ echo 'Libraries are missing: scripts/deps build' >&2; exit 1; }
	@$(if $(LIBURING),:,echo 'No liburing 2.3 or newer: this paxshmd will wait with epoll instead of io_uring, which costs more system calls.' >&2)
	@touch $@

$(BUILD)/%.o: %.c $(BUILD)/flags | $(BUILD)/packages
	@mkdir -p $(@D)
	$(CC) $(BASE_CFLAGS) $(CPPFLAGS) $(CFLAGS) -MMD -MP -c $< -o $@

$(call objects,$(PAXSHMD_SRC) $(NET_SRC)): BASE_CFLAGS += $(call packages,--cflags,$(PAXSHMD_PACKAGES))
$(call objects,$(PAXCTL_SRC) $(PAXBENCH_SRC)): BASE_CFLAGS += $(call packages,--cflags,$(PAXCTL_PACKAGES))

-include $(shell find $(BUILD) -type f -name '*.d' 2>/dev/null)

# ---- libpaxshm: needs libc alone, shows the names in its map and no others ----

# A warm lock asks libc for the time: straight, not by a jump.
$(call objects,$(LIB_SRC) $(SHM_SRC)): BASE_CFLAGS += -fno-plt

LIB_OBJ := $(call objects,$(LIB_SRC) $(SHM_SRC))

$(BUILD)/libpaxshm.so.$(VERSION): $(LIB_OBJ) lib/libpaxshm.map
	$(CC) -shared $(BASE_LDFLAGS) $(LDFLAGS) -Wl,-soname,libpaxshm.so.$(SOVERSION) \
		-Wl,--version-script=lib/libpaxshm.map $(if $(SAN),,-Wl,-z,defs) -o $@ $(LIB_OBJ)
	ln -sf $(@F) $(BUILD)/libpaxshm.so.$(SOVERSION)
	ln -sf $(@F) $(BUILD)/libpaxshm.so

# One relocatable object, so that the hidden names can be made local: no clash with a program's own.
$(BUILD)/libpaxshm.a: $(LIB_OBJ)
	$(CC) -nostdlib -r -o $(BUILD)/libpaxshm.o $(LIB_OBJ)
	$(OBJCOPY) --localize-hidden $(BUILD)/libpaxshm.o
	rm -f $@
	$(AR) rcs $@ $(BUILD)/libpaxshm.o

# ---- tools ----

# Before glibc 2.34 dlopen() was in a library of its own.
link = $(CC) $(BASE_LDFLAGS) $(LDFLAGS) $(OPENSSL_RPATH) -pie -o $@ $(1) -Wl,--as-needed -ldl

$(BUILD)/paxshmd: $(call objects,$(PAXSHMD_SRC) $(NET_SRC) $(SHM_SRC)) $(BUILD)/libpaxshm.a
	$(call link,$^ $(call packages,--libs,$(PAXSHMD_PACKAGES)))

$(BUILD)/paxctl: $(call objects,$(PAXCTL_SRC)) $(BUILD)/libpaxshm.a
	$(call link,$^ $(call packages,--libs,$(PAXCTL_PACKAGES)))

$(BUILD)/paxcluster: $(call objects,$(PAXCLUSTER_SRC)) $(BUILD)/libpaxshm.a
	$(call link,$^)

$(BUILD)/paxbench: $(call objects,$(PAXBENCH_SRC) $(NET_SRC)) $(BUILD)/libpaxshm.a
	$(call link,$^ $(call packages,--libs,$(PAXCTL_PACKAGES) $(NET_PACKAGES)) -lm)

# ---- installing ----

MAN_PAGES := $(wildcard docs/*.[1-8])

# What was installed may be moved as a whole: paxshm.pc names its folders as seen from its own. Not so in /usr, which nobody
# moves, and which pkg-config leaves out of a compiler's flags only when it is named plainly.
PC_PREFIX = $(if $(filter /usr,$(PREFIX)),/usr,$${pcfiledir}/$(shell realpath -m --relative-to='$(LIBDIR)/pkgconfig' '$(PREFIX)'))
below_prefix = $(patsubst $(PREFIX)/%,$${prefix}/%,$(1))

install: all ## PREFIX=/usr/local DESTDIR=: library, header, pkg-config, manual pages, tools, unit, completion
	@$(MAKE) -s install-files
	@if [ -z '$(DESTDIR)' ] && [ "$$(id -u)" = 0 ]; then PATH="$$PATH:/usr/sbin:/sbin" ldconfig || true; fi

install-files: # what is built, as it is
	$(INSTALL) -d $(DESTDIR)$(BINDIR) $(DESTDIR)$(SBINDIR) $(DESTDIR)$(LIBDIR)/pkgconfig $(DESTDIR)$(INCLUDEDIR) $(DESTDIR)$(UNITDIR)
	$(INSTALL) -m 755 $(BUILD)/libpaxshm.so.$(VERSION) $(DESTDIR)$(LIBDIR)
	ln -sf libpaxshm.so.$(VERSION) $(DESTDIR)$(LIBDIR)/libpaxshm.so.$(SOVERSION)
	ln -sf libpaxshm.so.$(VERSION) $(DESTDIR)$(LIBDIR)/libpaxshm.so
	$(INSTALL) -m 644 $(BUILD)/libpaxshm.a $(DESTDIR)$(LIBDIR)
	sed -e 's|@PREFIX@|$(PC_PREFIX)|' -e 's|@LIBDIR@|$(call below_prefix,$(LIBDIR))|' \
		-e 's|@INCLUDEDIR@|$(call below_prefix,$(INCLUDEDIR))|' -e 's|@VERSION@|$(VERSION)|' lib/paxshm.pc.in >$(DESTDIR)$(LIBDIR)/pkgconfig/paxshm.pc
	chmod 644 $(DESTDIR)$(LIBDIR)/pkgconfig/paxshm.pc
	$(INSTALL) -m 644 lib/paxshm.h $(DESTDIR)$(INCLUDEDIR)
	$(INSTALL) -m 755 $(filter-out %/paxshmd,$(PROGRAMS)) $(DESTDIR)$(BINDIR)
	$(INSTALL) -m 755 $(BUILD)/paxshmd $(DESTDIR)$(SBINDIR)
	sed 's|@SBINDIR@|$(SBINDIR)|' tools/paxshmd/paxshmd.service.in >$(DESTDIR)$(UNITDIR)/paxshmd.service
	chmod 644 $(DESTDIR)$(UNITDIR)/paxshmd.service
	$(INSTALL) -D -m 644 docs/paxshmd.conf.example $(DESTDIR)$(DOCDIR)/paxshmd.conf.example
	$(INSTALL) -D -m 644 tools/paxctl/completion.bash $(DESTDIR)$(COMPLETIONDIR)/paxctl
	for page in $(MAN_PAGES); do \
		$(INSTALL) -D -m 644 $$page $(DESTDIR)$(MANDIR)/man$${page##*.}/$${page##*/} || exit 1; done

uninstall: ## takes away what install put there
	rm -f $(DESTDIR)$(LIBDIR)/libpaxshm.so* $(DESTDIR)$(LIBDIR)/libpaxshm.a $(DESTDIR)$(LIBDIR)/pkgconfig/paxshm.pc \
		$(DESTDIR)$(INCLUDEDIR)/paxshm.h $(patsubst $(BUILD)/%,$(DESTDIR)$(BINDIR)/%,$(filter-out %/paxshmd,$(PROGRAMS))) \
		$(DESTDIR)$(SBINDIR)/paxshmd $(DESTDIR)$(UNITDIR)/paxshmd.service \
		$(DESTDIR)$(DOCDIR)/paxshmd.conf.example $(DESTDIR)$(COMPLETIONDIR)/paxctl
	for page in $(MAN_PAGES); do rm -f $(DESTDIR)$(MANDIR)/man$${page##*.}/$${page##*/}; done

# ---- the rest ----

include tests/tests.mk

clean: ## takes away every build folder
	rm -rf build build-asan build-tsan build-fuzz build-mutant build-rdma build-toolchain build-aarch64

help: ## this list
	@awk -F '[:#]+ *' '/^[a-z0-9-]+:.*## / { sub(/:.*## /, "#"); split($$0, f, "#"); printf "  make %-12s %s\n", f[1], f[2] }' Makefile tests/tests.mk
	@echo 'Settings: SAN=address,undefined | SAN=thread, WERROR=1, BUILD=folder, PREFIX=, DESTDIR=, OPENSSL_PREFIX=, SEED='
