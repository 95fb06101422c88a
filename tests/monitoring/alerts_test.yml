# SPDX-License-Identifier: Apache-2.0
#
# For `promtool test rules`. Each alert is silent at first, and fires when its fault has lasted. One sample a minute.
rule_files: [../../tools/monitoring/alerts.yml]
tests:
  - name: no quorum is one alert, although an outdated file still says 1
    interval: 1m
    input_series:
      - { series: 'paxshm_quorum{paxshm_cluster="c",instance="a"}', values: 1x4 0x20 }
      - { series: 'paxshm_quorum{paxshm_cluster="c",instance="b"}', values: 1x4 0x20 }
      - { series: 'paxshm_quorum{paxshm_cluster="c",instance="old"}', values: 1x25 }
      - { series: 'paxshm_suspended{paxshm_cluster="c",instance="a"}', values: 0x4 1x20 }
      - { series: 'paxshm_serving{paxshm_cluster="c",instance="b"}', values: 1x4 0x20 }
      - { series: 'paxshm_suspended{paxshm_cluster="c",instance="b"}', values: 0x25 }
    alert_rule_test:
      - { eval_time: 5m, alertname: PaxshmNoQuorum }
      - eval_time: 6m
        alertname: PaxshmNoQuorum
        exp_alerts:
          - exp_labels: { paxshm_cluster: c, severity: critical }
            exp_annotations:
              summary: "Most hosts of c have no quorum, and get no locks."
      - { eval_time: 15m, alertname: PaxshmHostSuspended }
      - { eval_time: 15m, alertname: PaxshmHostNotServing }

  - name: one host is cut off
    interval: 1m
    input_series:
      - { series: 'paxshm_quorum{paxshm_cluster="c",instance="a"}', values: 1x4 0x20 }
      - { series: 'paxshm_quorum{paxshm_cluster="c",instance="b"}', values: 1x25 }
      - { series: 'paxshm_quorum{paxshm_cluster="c",instance="d"}', values: 1x25 }
      - { series: 'paxshm_suspended{paxshm_cluster="c",instance="a"}', values: 0x4 1x20 }
      - { series: 'paxshm_serving{paxshm_cluster="c",instance="a"}', values: 1x4 0x20 }
    alert_rule_test:
      - { eval_time: 6m, alertname: PaxshmHostSuspended }
      - eval_time: 7m
        alertname: PaxshmHostSuspended
        exp_alerts:
          - exp_labels: { paxshm_cluster: c, instance: a, severity: warning }
            exp_annotations:
              summary: "a is cut off from the leader. Its programs lose their locks."
      - { eval_time: 15m, alertname: PaxshmNoQuorum }
      - { eval_time: 15m, alertname: PaxshmHostNotServing }

  - name: one host never joins
    interval: 1m
    input_series:
      - { series: 'paxshm_quorum{paxshm_cluster="c",instance="a"}', values: 0x25 }
      - { series: 'paxshm_quorum{paxshm_cluster="c",instance="b"}', values: 1x25 }
      - { series: 'paxshm_suspended{paxshm_cluster="c",instance="a"}', values: 0x25 }
      - { series: 'paxshm_serving{paxshm_cluster="c",instance="a"}', values: 0x25 }
    alert_rule_test:
      - { eval_time: 4m, alertname: PaxshmHostNotServing }
      - eval_time: 5m
        alertname: PaxshmHostNotServing
        exp_alerts:
          - exp_labels: { paxshm_cluster: c, instance: a, severity: warning }
            exp_annotations:
              summary: "a gets no locks. Run paxctl status there for the cause."

  - name: a second cluster of the same name; a host that has not joined is none
    interval: 1m
    input_series:
      - { series: 'paxshm_info{paxshm_cluster="c",instance="a",history="1f"}', values: 1x25 }
      - { series: 'paxshm_info{paxshm_cluster="c",instance="b",history=""}', values: 1x25 }
      - { series: 'paxshm_info{paxshm_cluster="c",instance="d",history="2e"}', values: _x5 1x20 }
    alert_rule_test:
      - { eval_time: 4m, alertname: PaxshmTwoClusters }
      - eval_time: 8m
        alertname: PaxshmTwoClusters
        exp_alerts:
          - exp_labels: { paxshm_cluster: c, severity: critical }
            exp_annotations:
              summary: "2 clusters are called c, and can grant the same lock."

  - name: a voter is missing when most hosts miss it
    interval: 1m
    input_series:
      - { series: 'paxshm_voters{paxshm_cluster="c",instance="a"}', values: 3x25 }
      - { series: 'paxshm_voters{paxshm_cluster="c",instance="b"}', values: 3x25 }
      - { series: 'paxshm_voters{paxshm_cluster="c",instance="d"}', values: 3x25 }
      - { series: 'paxshm_voters_connected{paxshm_cluster="c",instance="a"}', values: 0x25 }
      - { series: 'paxshm_voters_connected{paxshm_cluster="c",instance="b"}', values: 3x9 2x15 }
      - { series: 'paxshm_voters_connected{paxshm_cluster="c",instance="d"}', values: 3x9 2x15 }
    alert_rule_test:
      - { eval_time: 14m, alertname: PaxshmVoterMissing }
      - eval_time: 15m
        alertname: PaxshmVoterMissing
        exp_alerts:
          - exp_labels: { paxshm_cluster: c, severity: warning }
            exp_annotations:
              summary: "Most hosts of c cannot reach a voter. Do not reboot another voter."

  - name: a voter has no vote, and no era file
    interval: 1m
    input_series:
      - { series: 'paxshm_vote_lost{paxshm_cluster="c",instance="a"}', values: 0x4 1x20 }
      - { series: 'paxshm_era_file_on_disk{paxshm_cluster="c",instance="a"}', values: 1x4 0x20 }
    alert_rule_test:
      - { eval_time: 9m, alertname: PaxshmVoterWithoutVote }
      - eval_time: 10m
        alertname: PaxshmVoterWithoutVote
        exp_alerts:
          - exp_labels: { paxshm_cluster: c, instance: a, severity: warning }
            exp_annotations:
              summary: "The voter a has no vote until all voters are connected."
      - { eval_time: 14m, alertname: PaxshmEraFileNotOnDisk }
      - eval_time: 15m
        alertname: PaxshmEraFileNotOnDisk
        exp_alerts:
          - exp_labels: { paxshm_cluster: c, instance: a, severity: warning }
            exp_annotations:
              summary: "The voter a cannot write its state to a disk. Do not reboot another voter."

  - name: a configuration that is not in effect is reported after an hour
    interval: 1m
    input_series:
      - { series: 'paxshm_config_in_force{paxshm_cluster="c",instance="a"}', values: 1x4 0x90 }
    alert_rule_test:
      - { eval_time: 64m, alertname: PaxshmConfigNotInForce }
      - eval_time: 65m
        alertname: PaxshmConfigNotInForce
        exp_alerts:
          - exp_labels: { paxshm_cluster: c, instance: a, severity: warning }
            exp_annotations:
              summary: "The configuration or the key on a is not in effect."

  - name: a new era, unlike a host that catches up, is reported for an hour
    interval: 1m
    input_series:
      - { series: 'paxshm_era{paxshm_cluster="c",instance="a"}', values: 1x89 2x90 }
      - { series: 'paxshm_era{paxshm_cluster="c",instance="b"}', values: 0x69 1x19 2x90 }
    alert_rule_test:
      - { eval_time: 80m, alertname: PaxshmNewEra }
      - eval_time: 90m
        alertname: PaxshmNewEra
        exp_alerts:
          - exp_labels: { paxshm_cluster: c, severity: warning }
            exp_annotations:
              summary: "c lost all its locks within the last hour."
      - { eval_time: 151m, alertname: PaxshmNewEra }

  - name: idle locks do not count as a full table
    interval: 1m
    input_series:
      - { series: 'paxshm_table_capacity{paxshm_cluster="c",instance="a",table="locks"}', values: 800x25 }
      - { series: 'paxshm_table_entries{paxshm_cluster="c",instance="a",table="locks"}', values: 700x9 750x15 }
    alert_rule_test:
      - { eval_time: 14m, alertname: PaxshmTableNearlyFull }
      - eval_time: 15m
        alertname: PaxshmTableNearlyFull
        exp_alerts:
          - exp_labels: { paxshm_cluster: c, table: locks, severity: warning }
            exp_annotations:
              summary: "The table locks of c is over 90 % full."

  - name: the agent is down
    interval: 1m
    input_series:
      - { series: 'paxshm_up{paxshm_cluster="c",instance="a"}', values: 1x4 0x20 }
    alert_rule_test:
      - { eval_time: 6m, alertname: PaxshmAgentDown }
      - eval_time: 7m
        alertname: PaxshmAgentDown
        exp_alerts:
          - exp_labels: { paxshm_cluster: c, instance: a, severity: warning }
            exp_annotations:
              summary: "paxshmd on a does not answer."

  - name: the file is not replaced any more, then no file is left
    interval: 1m
    input_series:
      - { series: 'paxshm_metrics_time_seconds{paxshm_cluster="c",instance="a"}', values: 0+60x5 300x10 }
      - { series: 'paxshm_up{paxshm_cluster="c",instance="a"}', values: 1x15 stale }
    alert_rule_test:
      - { eval_time: 10m, alertname: PaxshmMetricsOld }
      - eval_time: 11m
        alertname: PaxshmMetricsOld
        exp_alerts:
          - exp_labels: { paxshm_cluster: c, instance: a, severity: warning }
            exp_annotations:
              summary: "The metrics file of a is old. Check paxshm-metrics.timer and the clock."
      - { eval_time: 25m, alertname: PaxshmMetricsAbsent }
      - eval_time: 26m
        alertname: PaxshmMetricsAbsent
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: "No host reports metrics of paxshm. Check the directory of node_exporter's textfile collector."

  - name: spaces that hang, lack a voter and fill up
    interval: 1m
    input_series:
      - { series: 'paxshm_space_up{paxshm_cluster="c",instance="a",space="user-1"}', values: 1x4 0x20 }
      - { series: 'paxshm_space_up{paxshm_cluster="c",instance="a",space="user-2"}', values: 1x4 0x20 }
      - { series: 'paxshm_space_settled{paxshm_cluster="c",instance="b",space="user-1"}', values: 1x4 0x20 }
      - { series: 'paxshm_space_settled{paxshm_cluster="c",instance="b",space="user-3"}', values: 1x25 }
      - { series: 'paxshm_space_table_use_ratio{paxshm_cluster="c",instance="b",space="user-3"}', values: 0.8x4 1x20 }
      - { series: 'paxshm_vote_lost{paxshm_cluster="c",instance="d"}', values: 0x19 1x5 }
    alert_rule_test:
      - { eval_time: 6m, alertname: PaxshmSpaceAgentDown }
      - { eval_time: 9m, alertname: PaxshmSpaceNotSettled }
      - { eval_time: 9m, alertname: PaxshmSpaceNearlyFull }
      - eval_time: 7m
        alertname: PaxshmSpaceAgentDown
        exp_alerts:
          - exp_labels: { paxshm_cluster: c, instance: a, severity: warning }
            exp_annotations:
              summary: "The agents of 2 spaces on a do not answer."
      - eval_time: 10m
        alertname: PaxshmSpaceNotSettled
        exp_alerts:
          - exp_labels: { paxshm_cluster: c, severity: warning }
            exp_annotations:
              summary: "1 spaces of c are not settled. Do not reboot a voter."
      - eval_time: 10m
        alertname: PaxshmSpaceNearlyFull
        exp_alerts:
          - exp_labels: { paxshm_cluster: c, space: user-3, severity: info }
            exp_annotations:
              summary: "A table of the space user-3 of c is over 90 % full."
      - { eval_time: 21m, alertname: PaxshmSpaceNotSettled }

  - name: a space that loses its locks is reported for an hour, although an outdated file has the old era
    interval: 1m
    input_series:
      - { series: 'paxshm_space_era{paxshm_cluster="c",instance="a",space="user-1"}', values: 0x89 1x110 }
      - { series: 'paxshm_space_generation{paxshm_cluster="c",instance="a",space="user-1"}', values: 1x200 }
      - { series: 'paxshm_space_serving{paxshm_cluster="c",instance="a",space="user-1"}', values: 1x200 }
      - { series: 'paxshm_space_era{paxshm_cluster="c",instance="old",space="user-1"}', values: 0x200 }
      - { series: 'paxshm_space_generation{paxshm_cluster="c",instance="old",space="user-1"}', values: 1x200 }
      - { series: 'paxshm_space_serving{paxshm_cluster="c",instance="old",space="user-1"}', values: 1x200 }
    alert_rule_test:
      - { eval_time: 94m, alertname: PaxshmSpaceNewEra }
      - eval_time: 95m
        alertname: PaxshmSpaceNewEra
        exp_alerts:
          - exp_labels: { paxshm_cluster: c, space: user-1, severity: warning }
            exp_annotations:
              summary: "The space user-1 of c lost all locks within the last hour."
      - eval_time: 149m
        alertname: PaxshmSpaceNewEra
        exp_alerts:
          - exp_labels: { paxshm_cluster: c, space: user-1, severity: warning }
            exp_annotations:
              summary: "The space user-1 of c lost all locks within the last hour."
      - { eval_time: 151m, alertname: PaxshmSpaceNewEra }

  - name: a space loses its locks in its first hour
    interval: 1m
    input_series:
      - { series: 'paxshm_space_era{paxshm_cluster="c",instance="a",space="user-1"}', values: _x70 0x9 1x20 }
      - { series: 'paxshm_space_generation{paxshm_cluster="c",instance="a",space="user-1"}', values: _x70 1x30 }
      - { series: 'paxshm_space_serving{paxshm_cluster="c",instance="a",space="user-1"}', values: _x70 1x30 }
    alert_rule_test:
      - { eval_time: 84m, alertname: PaxshmSpaceNewEra }
      - eval_time: 85m
        alertname: PaxshmSpaceNewEra
        exp_alerts:
          - exp_labels: { paxshm_cluster: c, space: user-1, severity: warning }
            exp_annotations:
              summary: "The space user-1 of c lost all locks within the last hour."

  - name: a space returns in a new era after hours
    interval: 1m
    input_series:
      - { series: 'paxshm_space_era{paxshm_cluster="c",instance="a",space="user-1"}', values: 0x9 stale _x180 1x20 }
      - series: 'paxshm_space_generation{paxshm_cluster="c",instance="a",space="user-1"}'
        values: 1x9 stale _x180 1x20
      - { series: 'paxshm_space_serving{paxshm_cluster="c",instance="a",space="user-1"}', values: 1x9 stale _x180 1x20 }
    alert_rule_test:
      - eval_time: 200m
        alertname: PaxshmSpaceNewEra
        exp_alerts:
          - exp_labels: { paxshm_cluster: c, space: user-1, severity: warning }
            exp_annotations:
              summary: "The space user-1 of c lost all locks within the last hour."

  - name: a space loses its locks some hours after a resize
    interval: 1m
    input_series:
      - { series: 'paxshm_space_era{paxshm_cluster="c",instance="a",space="user-1"}', values: 0x9 1x179 2x20 }
      - { series: 'paxshm_space_generation{paxshm_cluster="c",instance="a",space="user-1"}', values: 1x9 2x200 }
      - { series: 'paxshm_space_serving{paxshm_cluster="c",instance="a",space="user-1"}', values: 1x210 }
    alert_rule_test:
      - eval_time: 200m
        alertname: PaxshmSpaceNewEra
        exp_alerts:
          - exp_labels: { paxshm_cluster: c, space: user-1, severity: warning }
            exp_annotations:
              summary: "The space user-1 of c lost all locks within the last hour."

  - name: a space appears, on a host that is still catching up at first
    interval: 1m
    input_series:
      - { series: 'paxshm_space_era{paxshm_cluster="c",instance="a",space="user-1"}', values: _x70 0x9 4x120 }
      - { series: 'paxshm_space_generation{paxshm_cluster="c",instance="a",space="user-1"}', values: _x70 3x130 }
      - { series: 'paxshm_space_serving{paxshm_cluster="c",instance="a",space="user-1"}', values: _x70 0x9 1x120 }
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertname="PaxshmSpaceNewEra",alertstate="firing"}[4h])
        eval_time: 200m
        exp_samples: []

  - name: an idle space returns on an observer
    interval: 1m
    input_series:
      - { series: 'paxshm_space_era{paxshm_cluster="c",instance="a",space="user-1"}', values: 2x200 }
      - { series: 'paxshm_space_generation{paxshm_cluster="c",instance="a",space="user-1"}', values: 1x200 }
      - { series: 'paxshm_space_serving{paxshm_cluster="c",instance="a",space="user-1"}', values: 1x200 }
      - series: 'paxshm_space_era{paxshm_cluster="c",instance="node",space="user-1"}'
        values: 2x9 stale _x70 0x9 2x110
      - series: 'paxshm_space_generation{paxshm_cluster="c",instance="node",space="user-1"}'
        values: 1x9 stale _x70 1x120
      - series: 'paxshm_space_serving{paxshm_cluster="c",instance="node",space="user-1"}'
        values: 1x9 stale _x70 0x9 1x110
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertname="PaxshmSpaceNewEra",alertstate="firing"}[4h])
        eval_time: 200m
        exp_samples: []

  - name: a space is founded again, at once or hours after its removal
    interval: 1m
    input_series:
      - { series: 'paxshm_space_era{paxshm_cluster="c",instance="a",space="user-1"}', values: 0x69 1x130 }
      - { series: 'paxshm_space_generation{paxshm_cluster="c",instance="a",space="user-1"}', values: 1x69 3x130 }
      - { series: 'paxshm_space_serving{paxshm_cluster="c",instance="a",space="user-1"}', values: 1x200 }
      - { series: 'paxshm_space_era{paxshm_cluster="c",instance="a",space="user-2"}', values: 0x9 stale _x100 1x90 }
      - series: 'paxshm_space_generation{paxshm_cluster="c",instance="a",space="user-2"}'
        values: 1x9 stale _x100 3x90
      - { series: 'paxshm_space_serving{paxshm_cluster="c",instance="a",space="user-2"}', values: 1x9 stale _x100 1x90 }
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertname="PaxshmSpaceNewEra",alertstate="firing"}[4h])
        eval_time: 200m
        exp_samples: []

  - name: a space is resized, and one of the two numbers is read a moment earlier
    interval: 1m
    input_series:
      - { series: 'paxshm_space_era{paxshm_cluster="c",instance="a",space="user-1"}', values: 0x69 1x130 }
      - { series: 'paxshm_space_generation{paxshm_cluster="c",instance="a",space="user-1"}', values: 1x70 2x129 }
      - { series: 'paxshm_space_serving{paxshm_cluster="c",instance="a",space="user-1"}', values: 1x200 }
      - { series: 'paxshm_space_era{paxshm_cluster="c",instance="a",space="user-2"}', values: 0x70 1x129 }
      - { series: 'paxshm_space_generation{paxshm_cluster="c",instance="a",space="user-2"}', values: 1x69 2x130 }
      - { series: 'paxshm_space_serving{paxshm_cluster="c",instance="a",space="user-2"}', values: 1x200 }
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertname="PaxshmSpaceNewEra",alertstate="firing"}[4h])
        eval_time: 200m
        exp_samples: []

  - name: the new era of a whole site is one alert
    interval: 1m
    input_series:
      - { series: 'paxshm_era{paxshm_cluster="c",instance="a"}', values: 0x69 1x130 }
      - { series: 'paxshm_space_era{paxshm_cluster="c",instance="a",space="user-1"}', values: 0x71 1x128 }
      - { series: 'paxshm_space_generation{paxshm_cluster="c",instance="a",space="user-1"}', values: 1x200 }
      - { series: 'paxshm_space_serving{paxshm_cluster="c",instance="a",space="user-1"}', values: 1x200 }
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertname="PaxshmSpaceNewEra",alertstate="firing"}[4h])
        eval_time: 200m
        exp_samples: []

  - name: the site returns in a new era after a power cut of hours
    interval: 1m
    input_series:
      - { series: 'paxshm_era{paxshm_cluster="c",instance="a"}', values: 0x9 stale _x180 1x20 }
    alert_rule_test:
      - eval_time: 200m
        alertname: PaxshmNewEra
        exp_alerts:
          - exp_labels: { paxshm_cluster: c, severity: warning }
            exp_annotations:
              summary: "c lost all its locks within the last hour."

  - name: the spaces of a voter count against the limit, and not those of all hosts; then the limit is raised
    interval: 1m
    input_series:
      - { series: 'paxshm_spaces_max{paxshm_cluster="c",instance="a"}', values: 2x19 3x10 }
      - { series: 'paxshm_spaces_max{paxshm_cluster="c",instance="node"}', values: 2x19 3x10 }
      - { series: 'paxshm_space_up{paxshm_cluster="c",instance="a",space="user-1"}', values: 1x30 }
      - { series: 'paxshm_space_up{paxshm_cluster="c",instance="node",space="user-1"}', values: 1x30 }
      - { series: 'paxshm_space_up{paxshm_cluster="c",instance="a",space="user-2"}', values: _x10 0x20 }
    alert_rule_test:
      - { eval_time: 9m, alertname: PaxshmSpacesRunningOut }
      - { eval_time: 14m, alertname: PaxshmSpacesRunningOut }
      - eval_time: 15m
        alertname: PaxshmSpacesRunningOut
        exp_alerts:
          - exp_labels: { paxshm_cluster: c, severity: warning }
            exp_annotations:
              summary: "c uses 100% of the spaces that it can have."
      - { eval_time: 20m, alertname: PaxshmSpacesRunningOut }
