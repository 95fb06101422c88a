# SPDX-License-Identifier: Apache-2.0
# Helpers that start a Prometheus, and a node_exporter and the metrics timer for each host.
# shellcheck shell=sh disable=SC2154

. tests/common.sh
PATH=$PATH:$BUILD/prometheus/usr/bin # where `make prometheus` unpacks Debian's packages
exporter=$(command -v prometheus-node-exporter || echo node_exporter)
needs 'alerts and the board' prometheus promtool "$exporter" python3

. tests/cluster/rigs/hosts.sh
ip link set lo up # the test has its own network namespace, so fixed ports are free
export PYTHONDONTWRITEBYTECODE=1

ask() { python3 "$top/tests/monitoring/ask.py" "$@"; }
board() { python3 "$top/tests/monitoring/board.py" "$@"; }

# start_prometheus RULES: starts the exporters, and a Prometheus that labels each with its host's name.
start_prometheus() {
	port=9100 targets=
	for name in $hosts; do
		port=$((port + 1))
		mkdir "$work/$name/text"
		"$exporter" --web.listen-address=127.0.0.1:$port --collector.disable-defaults --collector.textfile \
			--collector.textfile.directory="$work/$name/text" 2>"$work/$name/exporter.log" &
		echo $! >"$work/$name/exporter"
		targets="$targets{ targets: ['127.0.0.1:$port'], labels: { instance: $name } },"
	done
	# The interval also limits the duration of a scrape, so it must suffice on a busy machine.
	cat >"$work/prometheus.yml" <<-END
		global: { scrape_interval: 2s, evaluation_interval: 1s }
		rule_files: [$1]
		scrape_configs: [{ job_name: node, static_configs: [$targets] }]
	END
	prometheus --config.file="$work/prometheus.yml" --storage.tsdb.path="$work/data" \
		--web.listen-address=127.0.0.1:9090 2>"$work/prometheus.log" &
}

# Simulates the systemd timer: runs the unit's command twice a second on each host that has no file `paused`.
start_timers() {
	command=$(sed -n 's|^ExecStart=@BINDIR@/||p' "$top/tools/monitoring/paxshm-metrics.service.in")
	for name in $hosts; do
		while sleep 0.5; do
			[ -e "$work/$name/paused" ] ||
				on "$name" env PAXSHM_METRICS_FILE="$work/$name/text/paxshm.prom" sh -c "$command"
		done 2>/dev/null &
	done
}
