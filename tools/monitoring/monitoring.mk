# SPDX-License-Identifier: Apache-2.0
#
# Alert rules, the Grafana board, and the timer that writes the metrics for node_exporter. The Makefile includes this file.

MONITORINGDIR ?= $(PREFIX)/share/paxshm/monitoring

.PHONY: install-monitoring uninstall-monitoring prometheus
install-files: install-monitoring
uninstall: uninstall-monitoring

install-monitoring:
	$(MKDIR) $(DESTDIR)$(MONITORINGDIR) $(DESTDIR)$(UNITDIR)
	$(INSTALL) -m 644 tools/monitoring/alerts.yml tools/monitoring/grafana.json $(DESTDIR)$(MONITORINGDIR)
	$(INSTALL) -m 644 tools/monitoring/paxshm-metrics.timer $(DESTDIR)$(UNITDIR)
	sed 's|@BINDIR@|$(BINDIR)|' tools/monitoring/paxshm-metrics.service.in >$(DESTDIR)$(UNITDIR)/paxshm-metrics.service
	chmod 644 $(DESTDIR)$(UNITDIR)/paxshm-metrics.service

uninstall-monitoring:
	rm -f $(addprefix $(DESTDIR)$(MONITORINGDIR)/,alerts.yml grafana.json) \
		$(addprefix $(DESTDIR)$(UNITDIR)/paxshm-metrics.,service timer)

# Debian's packages are unpacked, not installed: installing them would start two servers on this machine.
# If the download fails, the tests that need them are skipped.
PROMETHEUS := $(BUILD)/prometheus
$(PROMETHEUS):
	rm -rf $@.new && mkdir -p $@.new
	-cd $@.new && apt-get -qq download prometheus prometheus-node-exporter && \
		for package in *.deb; do dpkg -x $$package . && rm $$package || exit 1; done && mv $(abspath $@.new $@)

prometheus: $(if $(shell ! command -v promtool >/dev/null && command -v apt-get),$(PROMETHEUS))
