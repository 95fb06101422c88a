# SPDX-License-Identifier: Apache-2.0
#
# The C++ interface is one header, so installing it needs no C++ compiler.

.PHONY: install-cxx uninstall-cxx
install-files: install-cxx
uninstall: uninstall-cxx

install-cxx:
	$(INSTALL) -D -m 644 lib/cxx/paxshm.hpp $(DESTDIR)$(INCLUDEDIR)/paxshm.hpp

uninstall-cxx:
	rm -f $(DESTDIR)$(INCLUDEDIR)/paxshm.hpp
