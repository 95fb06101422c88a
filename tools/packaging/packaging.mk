# SPDX-License-Identifier: Apache-2.0
#
# The tarball, the packages, and what CMake and Lmod read. The Makefile includes this file; docs/install.md describes it.

.PHONY: dist deb rpm install-packaging uninstall-packaging install-account

# ---- part of make install ----

CMAKEDIR  ?= $(LIBDIR)/cmake/paxshm
MODULEDIR ?= $(PREFIX)/share/modulefiles

from_cmakedir = $(shell realpath -m --relative-to='$(CMAKEDIR)' '$(1)')

# $(call install_filled,TEMPLATE,FILE)
define install_filled
$(MKDIR) $(dir $(2))
sed -e 's|@VERSION@|$(VERSION)|' -e 's|@SOVERSION@|$(SOVERSION)|' -e 's|@PREFIX@|$(PREFIX)|' -e 's|@BINDIR@|$(BINDIR)|' \
	-e 's|@LIBDIR@|$(LIBDIR)|' -e 's|@INCLUDEDIR@|$(INCLUDEDIR)|' -e 's|@MANDIR@|$(MANDIR)|' \
	-e 's|@TO_LIBDIR@|$(call from_cmakedir,$(LIBDIR))|' -e 's|@TO_INCLUDEDIR@|$(call from_cmakedir,$(INCLUDEDIR))|' \
	-e 's|@TO_FMODDIR@|$(call from_cmakedir,$(or $(FMODDIR),$(LIBDIR)))|' $(1) >$(2)
chmod 644 $(2)
endef

install-files: install-packaging
install-packaging:
	$(call install_filled,tools/packaging/cmake/paxshm-config.cmake.in,$(DESTDIR)$(CMAKEDIR)/paxshm-config.cmake)
	$(call install_filled,tools/packaging/cmake/paxshm-config-version.cmake.in,$(DESTDIR)$(CMAKEDIR)/paxshm-config-version.cmake)
ifneq ($(PREFIX),/usr)
	$(call install_filled,tools/packaging/module.lua.in,$(DESTDIR)$(MODULEDIR)/paxshm/$(VERSION).lua)
endif

uninstall: uninstall-packaging
uninstall-packaging:
	rm -f $(DESTDIR)$(CMAKEDIR)/paxshm-config.cmake $(DESTDIR)$(CMAKEDIR)/paxshm-config-version.cmake \
		$(DESTDIR)$(MODULEDIR)/paxshm/$(VERSION).lua

fill_protocol = -e 's|@PROTOCOL@|$(shell sed -n 's/^.define PROTOCOL \([0-9]*\).*/\1/p' lib/base/protocol.h)|'

# For packages, which also create the account: the unit runs paxshmd as that account instead of root.
install-account: install-files
	sed -i '/^\[Service\]$$/r tools/packaging/service/account.conf' $(DESTDIR)$(UNITDIR)/paxshmd.service
	sed -i $(fill_protocol) $(DESTDIR)$(UNITDIR)/paxshmd.service
	$(INSTALL) -D -m 644 tools/packaging/service/sysusers.conf $(DESTDIR)$(PREFIX)/lib/sysusers.d/paxshmd.conf

# ---- the tarball, and what is built from it ----

DIST    := $(BUILD)/dist
RELEASE := paxshm-$(VERSION)
TARBALL := $(DIST)/$(RELEASE).tar.gz

# An unpacked tarball has no .git, and all its files have the time of the commit: it makes the same tarball again.
ifneq ($(wildcard .git),)
dist_files := git ls-files -z
dist_time   = $(or $(SOURCE_DATE_EPOCH),$(shell git log -1 --format=%ct))
else
dist_files := find . \( -path './build' -o -path './build-*' -o -name __pycache__ \) -prune -o ! -type d -printf '%P\0'
dist_time   = $(or $(SOURCE_DATE_EPOCH),$(shell stat -c %Y LICENSE))
endif

# $(call fill_recipe,TEMPLATE,FILE). A recipe names the tarball's checksum, so it cannot be in the tarball.
fill_recipe = sed -e 's|@VERSION@|$(VERSION)|' -e "s|@SHA256@|$$(cut -c 1-64 $(TARBALL).sha256)|" \
	-e "s|@DATE@|$$(date -uR -d @$(dist_time))|" -e "s|@DAY@|$$(LC_ALL=C date -u -d @$(dist_time) '+%a %b %d %Y')|" \
	-e '/^@ADVISE@$$/{r tools/packaging/service/advise.sh' -e 'd}' \
	-e '/^@RESTART@$$/{r tools/packaging/service/restart.sh' -e 'd}' $(1) | sed $(fill_protocol) >$(2)

dist: ## package: the tarball, and recipes for RPM, Spack and EasyBuild
	@mkdir -p $(DIST)/spack/paxshm
	@$(dist_files) >$(DIST)/files && LC_ALL=C sort -z -o $(DIST)/files $(DIST)/files
	@tar -c -f $(TARBALL:.gz=) --null -T $(DIST)/files --format=gnu --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX,a-s \
		--mtime=@$(dist_time) --hard-dereference --transform='s|^|$(RELEASE)/|S'
	@gzip -fn $(TARBALL:.gz=) && rm $(DIST)/files
	@cd $(DIST) && sha256sum $(RELEASE).tar.gz >$(RELEASE).tar.gz.sha256
	@$(call fill_recipe,tools/packaging/paxshm.spec.in,$(DIST)/paxshm.spec)
	@$(call fill_recipe,tools/packaging/spack.py.in,$(DIST)/spack/paxshm/package.py)
	@$(call fill_recipe,tools/packaging/easybuild.eb.in,$(DIST)/$(RELEASE).eb)
	@echo $(TARBALL)

# A package is built with the distribution's flags, not with those of this make. It is built with this make's compiler,
# because the distribution may have no GCC 16.
PACKAGE_ENV := env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL -u BUILD -u CFLAGS -u WERROR -u SAN -u PGO -u WITH -u WITHOUT -u PREFIX -u DESTDIR \
	CC='$(CC)'
DEB_BUILD   := $(BUILD)/deb
RPM_BUILD   := $(abspath $(BUILD))/rpm

deb: dist ## package: for Debian and Ubuntu
	$(check_compiler)
	@scripts/deps deb
	rm -rf $(DEB_BUILD) && mkdir -p $(DEB_BUILD) && tar -x -f $(TARBALL) -C $(DEB_BUILD)
	cp -r $(DEB_BUILD)/$(RELEASE)/tools/packaging/debian $(DEB_BUILD)/$(RELEASE)
	@$(call fill_recipe,tools/packaging/debian/changelog.in,$(DEB_BUILD)/$(RELEASE)/debian/changelog)
	@$(call fill_recipe,tools/packaging/debian/paxshmd.postinst.in,$(DEB_BUILD)/$(RELEASE)/debian/paxshmd.postinst)
	cd $(DEB_BUILD)/$(RELEASE) && $(PACKAGE_ENV) dpkg-buildpackage --build=binary --no-sign --no-pre-clean --jobs=$(JOBS) \
		--build-profiles=pkg.paxshm.own-compiler
	cp $(DEB_BUILD)/*.deb $(DIST)

# Where rpm does not manage the system, it knows none of the installed packages.
rpm: dist ## package: for RHEL 8 and 9
	$(check_compiler)
	@scripts/deps rpm
	rm -rf $(RPM_BUILD)
	$(PACKAGE_ENV) rpmbuild -ba --without toolset $(if $(wildcard /etc/debian_version),--nodeps --define '_dbpath $(RPM_BUILD)/db') \
		--define '_topdir $(RPM_BUILD)' --define '_sourcedir $(abspath $(DIST))' $(DIST)/paxshm.spec
	cp $(RPM_BUILD)/RPMS/*/*.rpm $(RPM_BUILD)/SRPMS/*.rpm $(DIST)
