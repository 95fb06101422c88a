# SPDX-License-Identifier: Apache-2.0
#
# The C++ interface is only headers, so installing it needs no C++ compiler.

CXX_HEADERS := paxshm.hpp paxshm_session.hpp paxshm_semaphore.hpp paxshm_each.hpp

.PHONY: install-cxx uninstall-cxx
install-files: install-cxx
uninstall: uninstall-cxx

install-cxx:
	$(INSTALL) -D -m 644 -t $(DESTDIR)$(INCLUDEDIR) $(addprefix lib/cxx/,$(CXX_HEADERS))

uninstall-cxx:
	rm -f $(addprefix $(DESTDIR)$(INCLUDEDIR)/,$(CXX_HEADERS))
