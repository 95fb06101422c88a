# SPDX-License-Identifier: Apache-2.0
#
# Prometheus alert rules for the metrics of paxctl-metrics(1). docs/admin.md says what to do about each.
#
# Rules about a cluster go by the majority of its hosts, so that the outdated file of one host does not hide a fault.
# Rules about a host are silent while the whole cluster has no quorum.
groups:
  - name: paxshm
    rules:
      - alert: PaxshmNoQuorum
        expr: avg by (paxshm_cluster) (paxshm_quorum) < 0.5
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Most hosts of {{ $labels.paxshm_cluster }} have no quorum, and get no locks."

      - alert: PaxshmTwoClusters
        expr: count by (paxshm_cluster) (count by (paxshm_cluster, history) (paxshm_info{history!=""})) > 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} clusters are called {{ $labels.paxshm_cluster }}, and can grant the same lock."

      - alert: PaxshmVoterMissing
        expr: quantile by (paxshm_cluster) (0.5, paxshm_voters - paxshm_voters_connected) >= 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Most hosts of {{ $labels.paxshm_cluster }} cannot reach a voter. Do not reboot another voter."

      - alert: PaxshmVoterWithoutVote
        expr: paxshm_vote_lost == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The voter {{ $labels.instance }} has no vote until all voters are connected."

      - alert: PaxshmEraFileNotOnDisk
        expr: paxshm_era_file_on_disk == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The voter {{ $labels.instance }} has no era file on a disk, which recovery from a power cut needs."

      - alert: PaxshmNewEra
        expr: max by (paxshm_cluster) (paxshm_era) > max by (paxshm_cluster) (paxshm_era offset 1h)
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.paxshm_cluster }} lost all its locks within the last hour."

      # Idle locks alone fill the lock table to seven eighths. Hosts give them back above that.
      - alert: PaxshmTableNearlyFull
        expr: max by (paxshm_cluster, table) (paxshm_table_entries / paxshm_table_capacity) > 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The table {{ $labels.table }} of {{ $labels.paxshm_cluster }} is over 90 % full."

      - alert: PaxshmAgentDown
        expr: paxshm_up == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "paxshmd on {{ $labels.instance }} does not answer."

      - alert: PaxshmHostSuspended
        expr: paxshm_suspended == 1 unless on (paxshm_cluster) avg by (paxshm_cluster) (paxshm_quorum) < 0.5
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is cut off from the leader. Its programs lose their locks."

      - alert: PaxshmHostNotServing
        expr: >-
          paxshm_serving == 0 and paxshm_suspended == 0
          unless on (paxshm_cluster) avg by (paxshm_cluster) (paxshm_quorum) < 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} gets no locks. Run paxctl status there for the cause."

      # One alert for a host, because hundreds of spaces may have the same fault.
      - alert: PaxshmSpaceAgentDown
        expr: count without (space) (paxshm_space_up == 0)
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The agents of {{ $value }} spaces on {{ $labels.instance }} do not answer."

      # It is silent while a voter of the site is missing or has no vote: then no space can settle.
      - alert: PaxshmSpaceNotSettled
        expr: >-
          count by (paxshm_cluster) (avg by (paxshm_cluster, space) (paxshm_space_settled) <= 0.5)
          unless on (paxshm_cluster) quantile by (paxshm_cluster) (0.5, paxshm_voters - paxshm_voters_connected) >= 1
          unless on (paxshm_cluster) paxshm_vote_lost == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} spaces of {{ $labels.paxshm_cluster }} are not settled. Do not reboot a voter."

      - alert: PaxshmSpaceNearlyFull
        expr: max by (paxshm_cluster, space) (paxshm_space_table_use_ratio) > 0.9
        for: 5m
        labels: { severity: info }
        annotations:
          summary: "A table of the space {{ $labels.space }} of {{ $labels.paxshm_cluster }} is over 90 % full."

      - alert: PaxshmMetricsOld
        expr: time() - paxshm_metrics_time_seconds > 300
        labels: { severity: warning }
        annotations:
          summary: "The metrics file of {{ $labels.instance }} is old. Check paxshm-metrics.timer and the clock."

      - alert: PaxshmMetricsAbsent
        expr: absent(paxshm_up)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "No host reports metrics of paxshm. Check the directory of node_exporter's textfile collector."
