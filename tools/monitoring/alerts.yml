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
          summary: "The voter {{ $labels.instance }} cannot write its state to a disk. Do not reboot another voter."

      - alert: PaxshmConfigNotInForce
        expr: paxshm_config_in_force == 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The configuration or the key on {{ $labels.instance }} is not in effect."

      - record: cluster:paxshm_era:max
        expr: max by (paxshm_cluster) (paxshm_era)

      # It looks back for a day, because the power cut may have stopped Prometheus, too.
      - alert: PaxshmNewEra
        expr: cluster:paxshm_era:max > max_over_time(cluster:paxshm_era:max[1d] offset 1h)
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.paxshm_cluster }} lost all its locks within the last hour."

      # Idle locks alone fill the lock table to seven eighths. Hosts evict them above that.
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

      # A host on which a space is starting reports an earlier era, or none.
      - record: space:paxshm_space_era:max
        expr: max by (paxshm_cluster, space) (paxshm_space_era and paxshm_space_serving == 1)
      - record: space:paxshm_space_generation:max
        expr: max by (paxshm_cluster, space) (paxshm_space_generation and paxshm_space_serving == 1)

      # Compares with the state of an hour ago; for a younger space, with its first one. An era that comes with a new
      # generation is the administrator's own doing. When the whole site has lost its locks, PaxshmNewEra says so once.
      - alert: PaxshmSpaceNewEra
        expr: >-
          space:paxshm_space_era:max > (
            max_over_time(space:paxshm_space_era:max[1d] offset 1h)
            or min_over_time(space:paxshm_space_era:max[1h]))
          unless space:paxshm_space_generation:max > (
            max_over_time(space:paxshm_space_generation:max[1d] offset 1h)
            or min_over_time(space:paxshm_space_generation:max[1h]))
          unless on (paxshm_cluster) cluster:paxshm_era:max > max_over_time(cluster:paxshm_era:max[1d] offset 1h)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The space {{ $labels.space }} of {{ $labels.paxshm_cluster }} lost all locks within the last hour."

      # Each voter runs all spaces that count against the limit.
      - alert: PaxshmSpacesRunningOut
        expr: >-
          max by (paxshm_cluster) (count without (space) (paxshm_space_up) / paxshm_spaces_max) >= 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.paxshm_cluster }} uses {{ $value | humanizePercentage }} of the spaces that it can have."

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
